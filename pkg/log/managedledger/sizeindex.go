package managedledger

import (
	"slices"
	"sort"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

const (
	sizeStride   = 1 << 20 // bytes between two new marks
	maxSizeMarks = 128     // about 1 KiB in the topic's key
	// saveSizesAfter is how many new bytes are worth a put of the list. It bounds what has to be read after a crash.
	saveSizesAfter = 256 << 20
	// maxStretchForStats is the largest that is read only to show a size.
	maxStretchForStats = 8 << 20
)

// sizeIndex gives exact sizes to whatever deletes or admits by size. Each mark's value is the size of its ledger up to and
// including its entry. Marks and the sizes of whole ledgers decide most questions; for the others it reads the entries between
// two marks. A ledger that was open in a crash is read once from its last mark on. It runs on the topic's executor.
type sizeIndex struct {
	m *ManagedLedger

	marks   ledgerlist.Marks
	unsaved int64          // bytes
	queue   []sizeQuestion // the first is being answered
}

// sizeQuestion is asked again after each read, because the log may have changed meanwhile.
type sizeQuestion struct {
	try    func(s sharedlog.Snapshot) (missing stretch, answered bool)
	failed func(error)
}

// stretch is the entries of one ledger after from and up to to. The value of either may be unknownSize.
type stretch struct {
	from, to ledgerlist.Mark
	// stopAt, if not 0, ends the reading at the first entry whose mark has at least that value.
	stopAt int64
}

// add records the size of the current ledger up to its newest entry.
func (x *sizeIndex) add(newest ledgerlist.Mark) {
	var marked int64
	if n := len(x.marks); n > 0 && x.marks[n-1].At.Ledger == newest.At.Ledger {
		marked = x.marks[n-1].Value
	}
	if newest.Value-marked < sizeStride {
		return
	}
	x.learn(newest)
	x.unsaved += newest.Value - marked
	if x.unsaved >= saveSizesAfter && x.m.state == stateOpen {
		x.unsaved = 0
		x.m.list.refresh()
	}
}

// learn adds marks. It thins before it adds any, so that the question that waits for them finds them all.
func (x *sizeIndex) learn(ks ...ledgerlist.Mark) {
	s := x.m.shared.Snapshot()
	x.marks = x.marks.Since(s.First()).Thin(maxSizeMarks, func(k ledgerlist.Mark) int64 {
		return max(0, s.BytesFrom(min(s.Find(k.At.Ledger), len(s.Segments)-1))-k.Value)
	})
	for _, k := range ks {
		if i := x.marks.Find(k.At); k.At.Entry >= 0 && (i == len(x.marks) || x.marks[i].At != k.At) {
			x.marks = slices.Insert(x.marks, i, k)
		}
	}
}

// marksOf returns the marks of segment i, with one before its first entry and one at its last.
func (x *sizeIndex) marksOf(s sharedlog.Snapshot, i int) ledgerlist.Marks {
	id := s.Segments[i].Ref.ID
	start, end := ledgerlist.Mark{
		At: ledger.Position{Ledger: id, Entry: ledger.NoEntry},
	}, ledgerlist.Mark{At: s.LastOf(i), Value: s.ExactBytes(i)}
	return slices.Concat(ledgerlist.Marks{start}, x.marks[x.marks.Find(start.At):x.marks.Find(end.At)], ledgerlist.Marks{end})
}

// rest returns the stretch from the last mark of segment i to its end.
func (x *sizeIndex) rest(s sharedlog.Snapshot, i int) stretch {
	ms := x.marksOf(s, i)
	return stretch{from: ms[len(ms)-2], to: ms[len(ms)-1]}
}

// atLeast returns a size that the entries after p have at least, and that exceeds limit if they do. If it takes a read to tell,
// it returns what to read.
func (x *sizeIndex) atLeast(s sharedlog.Snapshot, p ledger.Position, limit int64) (bytes int64, missing stretch, answered bool) {
	if !p.Less(s.Last()) {
		return 0, stretch{}, true
	}
	p = s.Next(p).Preceding()
	first := s.Find(p.Ledger)
	for i := len(s.Segments) - 1; i >= first; i-- {
		if bytes > limit {
			return bytes, stretch{}, true
		}
		if s.ExactBytes(i) == sharedlog.UnknownSize {
			return bytes, x.rest(s, i), false
		}
		bytes += s.ExactBytes(i)
	}
	ms := x.marksOf(s, first)
	i := ms.Find(p)
	least := bytes - ms[i].Value
	if ms[i].At == p || least > limit || bytes-ms[i-1].Value <= limit {
		return least, stretch{}, true
	}
	return least, stretch{from: ms[i-1], to: ms[i]}.shorterSide(p), false
}

// shorterSide returns the part of a stretch to read for a mark at p.
func (r stretch) shorterSide(p ledger.Position) stretch {
	unknown := ledgerlist.Mark{At: p, Value: sharedlog.UnknownSize}
	if p.Entry-r.from.At.Entry < r.to.At.Entry-p.Entry {
		return stretch{from: r.from, to: unknown}
	}
	return stretch{from: unknown, to: r.to}
}

// cut returns the first position that leaves at most so many bytes after it, or what to read to find it.
func (x *sizeIndex) cut(s sharedlog.Snapshot, bytes int64) (_ ledger.Position, missing stretch, answered bool) {
	for i := len(s.Segments) - 1; i >= 0; i-- {
		size := s.ExactBytes(i)
		if size == sharedlog.UnknownSize {
			return ledger.Position{}, x.rest(s, i), false
		}
		if size > bytes {
			ms, excess := x.marksOf(s, i), size-bytes
			n := sort.Search(len(ms), func(n int) bool { return ms[n].Value >= excess })
			return ms[n].At, stretch{ms[n-1], ms[n], excess}, ms[n].At == ms[n-1].At.Following()
		}
		bytes -= size
	}
	return s.First().Preceding(), stretch{}, true
}

func (x *sizeIndex) ask(q sizeQuestion) {
	x.queue = append(x.queue, q)
	if len(x.queue) == 1 {
		x.answer(nil)
	}
}

// answer works through the queue until it has to read. err fails the first question.
func (x *sizeIndex) answer(err error) {
	for ; len(x.queue) > 0; x.queue, err = x.queue[1:], nil {
		if x.m.state != stateOpen {
			err = logerror.ErrClosed
		}
		if err != nil {
			x.queue[0].failed(err)
		} else if missing, answered := x.queue[0].try(x.m.shared.Snapshot()); !answered {
			x.read(missing)
			return
		}
	}
}

// read measures a stretch, and goes on answering.
func (x *sizeIndex) read(r stretch) {
	m, backwards := x.m, r.from.Value == sharedlog.UnknownSize
	previous, last, marked := r.from, ledgerlist.Mark{At: r.from.At, Value: max(0, r.from.Value)}, r.from.Value
	m.Scan(m.env.Executor, r.from.At.Following(), func(e ledger.Entry) bool {
		if e.Position != last.At.Following() || m.state != stateOpen { // trimmed or closed meanwhile
			return false
		}
		previous, last = last, ledgerlist.Mark{At: e.Position, Value: last.Value + int64(len(e.Payload.Data))}
		if !backwards && last.Value-marked >= sizeStride {
			x.learn(last)
			marked = last.Value
		}
		return last.At != r.to.At && (r.stopAt == 0 || last.Value < r.stopAt)
	}, func(err error) {
		switch s := m.shared.Snapshot(); {
		case err != nil || m.state != stateOpen || !s.Exists(r.to.At):
		case backwards:
			x.learn(ledgerlist.Mark{At: r.from.At, Value: r.to.Value - last.Value})
		case r.stopAt != 0:
			x.learn(previous, last)
		case last.At == s.LastOf(s.Find(last.At.Ledger)) && s.ExactBytes(s.Find(last.At.Ledger)) == sharedlog.UnknownSize:
			m.setLedgerSize(last.At.Ledger, max(1, last.Value))
		default:
			x.learn(last)
		}
		x.answer(err)
	})
}

// setLedgerSize records the size of a ledger that was open in a crash.
func (m *ManagedLedger) setLedgerSize(id ledger.ID, bytes int64) {
	m.shared.ChangeClosed(id, func(seg *sharedlog.Segment) { seg.Bytes, seg.Estimate = bytes, 0 })
	m.list.change(func(info *ledgerlist.Info) {
		if i, ok := slices.BinarySearchFunc(info.Ledgers, id, ledgerlist.CompareID); ok {
			info.Ledgers[i].Bytes = bytes
		}
	}, m.trimmer.trim)
}

// BytesAtLeast gives done a size that the entries after p have at least. Unless there is an error, it exceeds limit if they
// do. done runs on the executor, perhaps inline.
func (m *ManagedLedger) BytesAtLeast(p ledger.Position, limit int64, done func(int64, error)) {
	m.assertCurrent()
	var bytes int64
	m.exact.ask(sizeQuestion{
		try: func(s sharedlog.Snapshot) (missing stretch, answered bool) {
			if bytes, missing, answered = m.exact.atLeast(s, p, limit); answered {
				done(bytes, nil)
			}
			return missing, answered
		},
		failed: func(err error) { done(bytes, err) },
	})
}

// marksAround returns the marks before and at or after p, which is the position before an entry. It returns false if p has a mark
// itself, or if the size of its ledger is not known.
func (x *sizeIndex) marksAround(s sharedlog.Snapshot, p ledger.Position) (r stretch, inexact bool) {
	ms := x.marksOf(s, s.Find(p.Ledger))
	i := ms.Find(p)
	if ms[i].At == p || ms[i].Value == sharedlog.UnknownSize {
		return stretch{from: ms[i], to: ms[i]}, false
	}
	return stretch{from: ms[i-1], to: ms[i]}, true
}

// BytesFrom returns the size of the log from an entry on, which must exist. It takes entries to be alike only between two marks,
// and so is more exact than BytesAfter.
func (m *ManagedLedger) BytesFrom(entry ledger.Position) int64 {
	m.assertCurrent()
	s, p := m.shared.Snapshot(), entry.Preceding()
	r, inexact := m.exact.marksAround(s, p)
	passed := r.from.Value
	switch {
	case passed == sharedlog.UnknownSize:
		return s.BytesAfter(p)
	case inexact:
		passed += int64(float64(r.to.Value-passed) * float64(p.Entry-r.from.At.Entry) / float64(r.to.At.Entry-r.from.At.Entry))
	}
	return s.BytesFrom(s.Find(p.Ledger)) - passed
}

// MeasureFrom makes BytesFrom exact for an entry, if that could otherwise be wrong by a tenth and it takes only a short read. done
// runs on the executor, perhaps inline.
func (m *ManagedLedger) MeasureFrom(entry ledger.Position, done func()) {
	m.assertCurrent()
	p := entry.Preceding()
	m.exact.ask(sizeQuestion{
		try: func(s sharedlog.Snapshot) (stretch, bool) {
			if s.Exists(entry) {
				r, inexact := m.exact.marksAround(s, p)
				if doubt := r.to.Value - r.from.Value; inexact && doubt <= maxStretchForStats && doubt > m.BytesFrom(entry)/10 {
					return r.shorterSide(p), false
				}
			}
			done()
			return stretch{}, true
		},
		failed: func(error) { done() },
	})
}

// PositionForBacklogSize gives done the first position that leaves at most so many bytes after it. Entries that are added
// meanwhile do not count. done runs on the executor, perhaps inline.
func (m *ManagedLedger) PositionForBacklogSize(bytes int64, done func(ledger.Position, error)) {
	m.assertCurrent()
	end := m.shared.Snapshot().EndMark()
	m.exact.ask(sizeQuestion{
		try: func(s sharedlog.Snapshot) (stretch, bool) {
			p, missing, answered := m.exact.cut(s, bytes+s.BytesSince(end))
			if answered {
				done(p, nil)
			}
			return missing, answered
		},
		failed: func(err error) { done(ledger.Position{}, err) },
	})
}

// measureForRetention calls done when retention by size knows all the sizes that matter to it, or cannot learn them now.
func (m *ManagedLedger) measureForRetention(done func()) {
	if m.opts.RetentionBytes <= 0 || m.opts.RetentionTime == 0 {
		done()
		return
	}
	m.BytesAtLeast(m.shared.Snapshot().LastOf(0), m.opts.RetentionBytes-1, func(_ int64, err error) {
		if err != nil && m.state == stateOpen {
			m.log.Warn("cannot measure a ledger; retention counts it as empty for now", "err", err)
		}
		done()
	})
}
