package offsetlog

import (
	"fmt"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
)

// maxEntries bounds one read, whatever the size of its entries.
const maxEntries = 8192

// request is one attempt to answer a call. It ends with a call of failed, or with a successful step that starts no other.
type request struct {
	log    *Log
	run    func(*request)
	failed func(error)
	inLog  bool // it is only about the log, without the compacted ledger
	// onlyStart says that it reads no entry, and so need not search the compacted ledger.
	onlyStart bool
	// anySource says that it reads every record that any Source has.
	anySource bool
	unnoticed bool // see StartUnnoticed

	tail  Tail
	view  managedledger.View // has every entry of tail, and perhaps newer ones
	first int64              // no entry of the view before this one has offsets
	start int64
}

// begin finds the start and the end of the log, and then calls run.
func (l *Log) begin(run func(*request), failed func(error)) {
	(&request{log: l, run: run, failed: failed}).begin()
}

// begin starts the request with a new view, at first and whenever its view is outdated.
func (r *request) begin() {
	l := r.log
	if !r.inLog && !r.unnoticed { // the topic asks those questions itself
		l.used.Store(true)
	}
	tail, closed := l.state()
	if closed {
		r.failed(ErrClosed)
		return
	}
	r.tail, r.view, r.first = tail, l.managed.View(), 0
	if l.earlier != nil {
		r.view.Number(l.earlier)
	}
	source := Source(l.source.Load())
	if r.anySource {
		source = LogFirst
	}
	switch {
	case r.inLog || source == LogOnly:
		r.view = r.view.Uncompacted()
	case r.view.Compacted != nil && source == LogFirst && (!r.onlyStart || !r.view.Compacted.HasOffsets):
		r.preferLog()
		return
	}
	r.findStart()
}

// preferLog makes the view take from the compacted ledger only what the log no longer has.
func (r *request) preferLog() {
	count := trimmedCount{compacted: r.view.Compacted.ID, firstInLog: r.view.FirstInLog().Ledger}
	if known := r.log.trimmed.Load(); known != nil && known.compacted == count.compacted && known.firstInLog == count.firstInLog {
		r.view = r.view.PreferLog(known.entries)
		r.findStart()
		return
	}
	r.view.CountTrimmed(func(entries int64, err error) {
		r.log.exec.PostFunc(func() {
			if err != nil {
				r.readFailed(err)
				return
			}
			count.entries = entries
			r.log.trimmed.Store(&count)
			r.view = r.view.PreferLog(entries)
			r.findStart()
		})
	})
}

func (r *request) findStart() {
	l := r.log
	if c := r.view.Compacted; c != nil && c.HasOffsets {
		r.startAt(c.StartOffset)
		return
	}
	from := ledger.Position{Ledger: l.firstLedger}
	if c := r.view.Compacted; c != nil && !c.Horizon.Less(from) { // it was made when the log was empty
		from = following(c.Horizon)
	}
	r.first, _ = r.view.Find(from)
	at := r.view.Position(r.first)
	switch oldest := l.oldest.Load(); {
	case oldest != nil && oldest.at == at:
		r.startAt(oldest.offset)
	case r.first == r.view.Len():
		r.startAt(r.tail.End)
	default:
		r.readOldest(at)
	}
}

// readOldest does not ask an object store, since every request needs the start, also one for the newest records.
func (r *request) readOldest(at ledger.Position) {
	found := func(offset int64) {
		r.log.oldest.Store(&oldestEntry{at, offset})
		r.startAt(offset)
	}
	if copied := r.view.CopyOf(at); copied != nil && at.Entry == 0 && r.view.InLog(r.first) {
		if _, numbered := r.numbered(r.first); numbered {
			least, _ := r.log.earlier.Bounds(at) // a page begins with each ledger
			found(least.Next - 1)
			return
		}
		if copied.HasOffset {
			found(copied.FirstOffset)
			return
		}
	}
	r.probe(r.first, func(info kafkabatch.Info) { found(info.First) })
}

func (r *request) startAt(offset int64) {
	r.start = max(r.log.gaps.Lowest(offset), r.log.deleted.Load()) // a reader in a gap before the first record has missed nothing
	r.tail.End, r.tail.Stable = max(r.tail.End, r.start), max(r.tail.Stable, r.start)
	r.run(r)
}

// read gives then at least one entry, from number i on. then releases them.
func (r *request) read(i int64, limits ledger.Limits, then func([]ledger.Entry)) {
	if entries := r.view.Cached(i, limits); len(entries) > 0 {
		then(entries)
		return
	}
	r.readStored(i, limits, then)
}

// readStored is read past the cache.
func (r *request) readStored(i int64, limits ledger.Limits, then func([]ledger.Entry)) {
	r.view.Fetch(i, limits, func(entries []ledger.Entry, err error) {
		r.log.exec.PostFunc(func() {
			if err != nil {
				ledger.ReleaseEntries(entries)
				r.readFailed(err)
				return
			}
			then(entries)
		})
	})
}

func (r *request) readFailed(err error) {
	if _, closed := r.log.state(); closed || r.view.Outdated() {
		r.begin()
		return
	}
	r.failed(err)
}

// numbered returns the position of entry i if that does not carry its offsets, and has some all the same.
func (r *request) numbered(i int64) (ledger.Position, bool) {
	if r.log.earlier == nil || !r.view.InLog(i) {
		return ledger.Position{}, false
	}
	at := r.view.Position(i)
	return at, r.log.earlier.Has(at)
}

// probe gives then the offsets of entry i. An entry from before the topic had offsets has the zero Info.
func (r *request) probe(i int64, then func(kafkabatch.Info)) {
	r.read(i, ledger.Limits{Entries: 1, Bytes: 1}, func(entries []ledger.Entry) {
		at := entries[0].Position
		info, ok := kafkabatch.InfoOf(entries[0].Payload.Data)
		ledger.ReleaseEntries(entries)
		switch {
		case at.Ledger < r.log.firstLedger:
			then(kafkabatch.Info{})
		case ok:
			then(info)
		default:
			r.failed(fmt.Errorf("%w: entry %s has no offsets", logerror.ErrCorrupt, at))
		}
	})
}

// bisect gives then the first entry from number low on that precedes is false for, or the view's length. precedes may look only
// at Next and LatestTime.
func (r *request) bisect(low int64, precedes func(kafkabatch.Info) bool, then func(i int64)) {
	var narrow func(low, high int64)
	narrow = func(low, high int64) {
		if low >= high {
			then(high)
			return
		}
		middle := low + (high-low)/2
		decide := func(info kafkabatch.Info) {
			if precedes(info) {
				narrow(middle+1, high)
			} else {
				narrow(low, middle)
			}
		}
		if at, ok := r.numbered(middle); ok { // the bounds of its page often decide, which saves reading all of that
			least, most := r.log.earlier.Bounds(at)
			info := kafkabatch.Info{Next: least.Next, LatestTime: least.LatestTime}
			if precedes(info) == precedes(kafkabatch.Info{Next: most.Next, LatestTime: most.LatestTime}) {
				decide(info)
				return
			}
		}
		r.probe(middle, decide)
	}
	narrow(max(low, r.first), r.view.Len())
}
