package offsetlog

import (
	"fmt"

	"geminga/pkg/messaging/kafkabatch"
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/storage/ledger"
)

// maxEntries bounds one read, whatever the size of its entries.
const maxEntries = 8192

// request is one attempt to answer a call. It ends with a call of failed, or with a successful step that starts no other.
type request struct {
	log    *Log
	run    func(*request)
	failed func(error)

	tail  Tail
	view  managedledger.View // has every entry of tail, and perhaps newer ones
	first int64              // no entry of the view before this one has offsets
	start int64
}

// begin finds the start and the end of the log, and then calls run.
func (l *Log) begin(run func(*request), failed func(error)) {
	tail, closed := l.use()
	if closed {
		failed(ErrClosed)
		return
	}
	r := &request{log: l, run: run, failed: failed, tail: tail, view: l.managed.View()}
	if c := r.view.Compacted; c != nil && c.HasOffsets {
		r.startAt(c.StartOffset)
		return
	}
	from := ledger.Position{Ledger: l.firstLedger}
	if c := r.view.Compacted; c != nil && !c.Horizon.Less(from) { // it was made when the log was empty
		from = ledger.Position{Ledger: c.Horizon.Ledger, Entry: c.Horizon.Entry + 1}
	}
	r.first, _ = r.view.Find(from)
	at := r.view.Position(r.first)
	switch oldest := l.oldest.Load(); {
	case oldest != nil && oldest.at == at:
		r.startAt(oldest.offset)
	case r.first == r.view.Len():
		r.startAt(tail.End)
	default:
		r.probe(r.first, func(info kafkabatch.Info) {
			l.oldest.Store(&oldestEntry{at, info.First})
			r.startAt(info.First)
		})
	}
}

func (r *request) startAt(offset int64) {
	r.start = max(offset, r.log.deleted.Load())
	r.tail.End, r.tail.Stable = max(r.tail.End, r.start), max(r.tail.Stable, r.start)
	r.run(r)
}

// read gives then at least one entry, from number i on. then releases them.
func (r *request) read(i int64, limits ledger.Limits, then func([]ledger.Entry)) {
	if entries := r.view.Cached(i, limits); len(entries) > 0 {
		then(entries)
		return
	}
	r.view.Fetch(i, limits, func(entries []ledger.Entry, err error) {
		r.log.exec.PostFunc(func() {
			if err == nil {
				then(entries)
				return
			}
			release(entries)
			if _, closed := r.log.use(); closed || r.view.Outdated() {
				r.log.begin(r.run, r.failed)
				return
			}
			r.failed(err)
		})
	})
}

// probe gives then the offsets of entry i. An entry from before the topic had offsets has the zero Info.
func (r *request) probe(i int64, then func(kafkabatch.Info)) {
	r.read(i, ledger.Limits{Entries: 1, Bytes: 1}, func(entries []ledger.Entry) {
		at := entries[0].Position
		info, ok := kafkabatch.InfoOf(entries[0].Payload.Data)
		release(entries)
		switch {
		case at.Ledger < r.log.firstLedger:
			then(kafkabatch.Info{})
		case ok:
			then(info)
		default:
			r.failed(fmt.Errorf("%w: entry %s has no offsets", managedledger.ErrCorrupt, at))
		}
	})
}

// bisect gives then the first entry that precedes is false for, or the view's length.
func (r *request) bisect(precedes func(kafkabatch.Info) bool, then func(i int64)) {
	var narrow func(low, high int64)
	narrow = func(low, high int64) {
		if low == high {
			then(low)
			return
		}
		middle := low + (high-low)/2
		r.probe(middle, func(info kafkabatch.Info) {
			if precedes(info) {
				narrow(middle+1, high)
			} else {
				narrow(low, middle)
			}
		})
	}
	narrow(r.first, r.view.Len())
}

func release(entries []ledger.Entry) {
	for i := range entries {
		entries[i].Payload.Release()
	}
}
