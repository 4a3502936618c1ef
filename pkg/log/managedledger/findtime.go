package managedledger

import (
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// TimeQuery asks for the first entry whose time is Time or later. Times are not negative, and need not ascend.
type TimeQuery struct {
	Time int64
	// Compacted says that the entries count too which are trimmed from the log, and which the compacted ledger still has.
	Compacted bool
	TimeOf    func(payload []byte) int64 // must agree with Op.Time
}

// FindTime gives done the entry, or the position after the log's last one. The time index saves reads and never changes the
// result. done runs on the executor, perhaps inline.
func (m *ManagedLedger) FindTime(q TimeQuery, done func(ledger.Position, error)) {
	m.assertCurrent()
	m.times.sealTail(0)
	f := &timeSearch{TimeQuery: q, m: m, last: m.LastConfirmed(), done: done}
	f.searchFrom(m.First())
}

type timeSearch struct {
	TimeQuery
	m    *ManagedLedger
	last ledger.Position
	done func(ledger.Position, error)
}

// bisect narrows the range from first to last to at most least entries. It continues after a probe whose time is before
// early, and otherwise before it.
func (f *timeSearch) bisect(first, last ledger.Position, early, least int64, then func(first ledger.Position)) {
	log := f.m.shared.Snapshot()
	low, high := log.Rank(first.Preceding()), log.Rank(last)
	if high-low <= least {
		then(first)
		return
	}
	probe := log.Nth(low + (high-low)/2 + 1)
	f.scan(probe, func(e ledger.Entry) bool {
		switch {
		case e.Position != probe: // trimmed meanwhile
		case f.TimeOf(e.Payload.Data) < early:
			first = probe.Following()
		default:
			last = probe.Preceding()
		}
		return false
	}, func() { f.bisect(first, last, early, least, then) })
}

// searchFrom skips the spans from p on that are too early, and searches the next span or gap.
func (f *timeSearch) searchFrom(p ledger.Position) {
	const fewEntries = 64
	x, log := &f.m.times, f.m.shared.Snapshot()
	p = log.Ceil(p)
	spans := x.spans[x.from(p):]
	for len(spans) > 0 && !p.Less(spans[0].first) && spans[0].latest < f.Time {
		p, spans = log.Next(spans[0].last), spans[1:]
	}
	switch {
	case f.last.Less(p):
		f.searchCompacted(p)
	case len(spans) == 0:
		f.read(p, f.last)
	case p.Less(spans[0].first):
		f.read(p, spans[0].first.Preceding())
	default:
		s := spans[0]
		f.bisect(p, s.last, f.Time-s.disorder, fewEntries, func(p ledger.Position) { f.read(p, s.last) })
	}
}

// read looks at each entry from first to last, and offers their times to the index.
func (f *timeSearch) read(first, last ledger.Position) {
	var seen timeSpan
	n, found := 0, false
	f.scan(first, func(e ledger.Entry) bool {
		if last.Less(e.Position) {
			return false
		}
		n++
		if n > spanEntries {
			f.m.times.addSpan(seen)
			seen, n = timeSpan{}, 1
		}
		seen.add(e.Position, f.TimeOf(e.Payload.Data))
		found = seen.latest >= f.Time
		return !found && e.Position != last
	}, func() {
		f.m.times.addSpan(seen)
		if found {
			f.searchCompacted(seen.last)
			return
		}
		f.searchFrom(last.Following())
	})
}

// searchCompacted ends the search with inLog, unless an earlier entry is left only in the compacted ledger. It comes last, so that
// it also sees what was trimmed while the log was searched.
func (f *timeSearch) searchCompacted(inLog ledger.Position) {
	c, from, before := f.m.Compacted(), ledger.Earliest, ledger.MinPosition(inLog, f.m.First())
	if c == nil || !f.Compacted {
		f.done(inLog, nil)
		return
	}
	for _, mark := range ledgerlist.DecodeMarks(c.Times) {
		if mark.Value < f.Time {
			from = mark.At.Following()
		}
	}
	if c.Entries == 0 || c.Last.Less(from) || !ledger.MaxPosition(from, c.First).Less(before) {
		f.done(inLog, nil)
		return
	}
	f.m.shared.SearchCompacted(c, from, 0, c.Entries-1, func(index int64, err error) {
		f.m.env.Executor.PostFunc(func() {
			if !f.failedInCompacted(c, inLog, err) {
				f.readCompacted(c, index, before, inLog)
			}
		})
	})
}

// readCompacted looks at the entries of the compacted ledger from an index on, as far as they lie before a position.
func (f *timeSearch) readCompacted(c *ledgerlist.Compacted, index int64, before, inLog ledger.Position) {
	limits := ledger.Limits{Entries: int(min(1000, c.Entries-index)), Bytes: 1 << 20}
	f.m.shared.ReadCompacted(c, index, limits, func(kept []sharedlog.CompactedEntry, err error) {
		f.m.env.Executor.PostFunc(func() {
			found, passed := inLog, index+int64(len(kept)) == c.Entries
			for _, k := range kept {
				if !k.Position.Less(before) {
					passed = true
				} else if found == inLog && f.TimeOf(k.Payload.Data) >= f.Time {
					found = k.Position
				}
				k.Payload.Release()
			}
			switch {
			case f.failedInCompacted(c, inLog, err):
			case passed || found != inLog:
				f.done(found, nil)
			default:
				f.readCompacted(c, index+int64(len(kept)), before, inLog)
			}
		})
	})
}

// failedInCompacted ends the search after an error, or begins its last part again if the compacted ledger has been replaced.
func (f *timeSearch) failedInCompacted(c *ledgerlist.Compacted, inLog ledger.Position, err error) bool {
	switch {
	case f.m.state != stateOpen:
		f.done(ledger.Position{}, logerror.ErrClosed)
	case err == nil:
		return false
	case f.m.Compacted() != c:
		f.searchCompacted(inLog)
	default:
		f.done(ledger.Position{}, err)
	}
	return true
}

// scan ends the search if a read fails or the managed ledger closes.
func (f *timeSearch) scan(from ledger.Position, visit func(ledger.Entry) bool, then func()) {
	m := f.m
	m.Scan(m.env.Executor, from, func(e ledger.Entry) bool { return m.state == stateOpen && visit(e) }, func(err error) {
		switch {
		case m.state != stateOpen:
			f.done(ledger.Position{}, logerror.ErrClosed)
		case err != nil:
			f.done(ledger.Position{}, err)
		default:
			then()
		}
	})
}
