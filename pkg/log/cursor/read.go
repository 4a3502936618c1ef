package cursor

import (
	"math"
	"sync/atomic"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// reader serves the one Read that a cursor may have outstanding: from the cache, from the bookies, or by waiting for new
// entries. It runs on the cursor's executor, and advances the read position in state.
type reader struct {
	executor  *executor.Executor
	shared    *sharedlog.Log
	state     *state
	markMoved func() // the reader has deleted entries that compaction removed

	phase      readPhase
	max        ledger.Limits
	done       func([]ledger.Entry, error)
	generation int            // rises with Rewind and Seek, so that a fetch under way is discarded
	out        []ledger.Entry // reused
	ahead      readAhead
	busy       bool // inside pump or done
	closed     bool

	// The topic's executor uses these too.
	waiting  atomic.Bool  // a Read waits for entries; see park
	lastRead atomic.Int64 // time of the last Read, by the cache's clock
}

type readPhase int

const (
	readIdle     readPhase = iota
	readTrying             // looks for entries
	readWaiting            // parked until there are any
	readFetching           // waits for the bookies
)

// Read reads from the read position on, skipping deleted entries: at least one entry, at most max, none beyond LastReadable.
// It delivers what it finds without waiting for more. Only a Read that has nothing yet goes on to the next ledger, or waits.
// Entries come from the cache as far as it has consecutive ones, otherwise from the bookies.
//
// There is one Read at a time. done runs on the cursor's executor, possibly inline. A Read made inside done starts when done
// has returned, so cached entries cause no recursion. The slice is valid during done; the receiver releases each payload.
// After an error the read position is unchanged, and the caller may try again.
func (c *Cursor) Read(max ledger.Limits, done func([]ledger.Entry, error)) {
	c.assertCurrent()
	c.reader.read(max, done)
}

// CancelRead cancels a Read that waits for new entries; true means that its done will not be called. A Read that is fetching
// is not cancelled.
func (c *Cursor) CancelRead() bool {
	c.assertCurrent()
	return c.reader.cancel()
}

// Reading reports that a Read is outstanding.
func (c *Cursor) Reading() bool { return c.reader.phase != readIdle }

func (r *reader) read(max ledger.Limits, done func([]ledger.Entry, error)) {
	switch {
	case r.closed:
		done(nil, logerror.ErrClosed)
		return
	case r.phase != readIdle:
		done(nil, logerror.ErrBusy)
		return
	}
	max.Entries = min(max.Entries, 1<<20)
	if max.Entries <= 0 {
		max.Entries = 1
	}
	if max.Bytes <= 0 {
		max.Bytes = math.MaxInt32 // no limit
	}
	if cache := r.shared.EntryCache; cache != nil {
		r.lastRead.Store(int64(cache.Now()))
	}
	r.phase, r.max, r.done = readTrying, max, done
	r.pump()
}

func (r *reader) cancel() bool {
	if r.phase != readWaiting {
		return false
	}
	r.waiting.Store(false)
	r.phase, r.done = readIdle, nil
	return true
}

func (r *reader) close() {
	r.closed = true
	r.waiting.Store(false)
}

// restart makes an outstanding Read start again from the read position.
func (r *reader) restart() {
	switch r.phase {
	case readWaiting:
		r.waiting.Store(false)
		r.phase = readTrying
		r.executor.PostFunc(r.pump)
	case readFetching:
		r.generation++
	}
}

// pump serves the Read, and in a loop those that are made inside done.
func (r *reader) pump() {
	if r.busy {
		return
	}
	r.busy = true
	for r.phase == readTrying && !r.closed {
		r.try()
	}
	r.busy = false
}

// try looks for entries once: it delivers cached ones, parks the Read, or starts a fetch.
func (r *reader) try() {
	s := r.state.snapshot()
	if r.state.compacted != nil && r.tryCompacted(s) {
		return
	}
	last := r.shared.Readable(s)
	out := r.out[:0]
	left := r.max
	for pos := r.state.read; left.Entries > 0; {
		pos = r.state.firstUndeleted(s, pos)
		if len(out) > 0 && (pos.Ledger != out[0].Position.Ledger || left.Bytes <= 0) || pos.Compare(last) > 0 {
			break
		}
		if pos.Ledger == last.Ledger {
			left.Entries = int(min(int64(left.Entries), int64(last.Entry-pos.Entry)+1))
		}
		want := r.undeletedSpan(s, pos, left)
		want.StrictBytes = len(out) > 0
		was := len(out)
		if out = r.shared.Lookup(out, want); len(out) == was {
			if len(out) == 0 {
				r.fetch(s, r.extendOverDeleted(s, want, left))
				return
			}
			break
		}
		for _, e := range out[was:] {
			left.Entries--
			left.Bytes -= len(e.Payload.Data)
		}
		pos = out[len(out)-1].Position.Following()
	}
	r.out = out
	if len(out) == 0 {
		r.park()
		return
	}
	r.deliver(out, nil)
}

// undeletedSpan returns the confirmed entries from pos up to the next deleted one or the end of the ledger.
func (r *reader) undeletedSpan(s sharedlog.Snapshot, pos ledger.Position, left ledger.Limits) entrycache.Span {
	end := ledger.EntryID(s.Size(s.Find(pos.Ledger)))
	if e, ok := r.state.acks.nextSet(pos.Ledger, pos.Entry); ok && e < end {
		end = e
	}
	left.Entries = int(min(int64(left.Entries), int64(end-pos.Entry)))
	return entrycache.Span{Ledger: pos.Ledger, First: pos.Entry, Max: left}
}

// extendOverDeleted extends a fetch over short runs of deleted entries. Reading those costs much less than a request for each
// piece between them.
func (r *reader) extendOverDeleted(s sharedlog.Snapshot, want entrycache.Span, left ledger.Limits) entrycache.Span {
	const maxRun = 32
	size := ledger.EntryID(s.Size(s.Find(want.Ledger)))
	limit := min(size, want.First+ledger.EntryID(left.Entries))
	end := want.First + ledger.EntryID(want.Max.Entries)
	for end < limit {
		next := r.state.acks.nextClear(want.Ledger, end)
		if next >= limit || next-end > maxRun {
			break
		}
		end = limit
		if e, ok := r.state.acks.nextSet(want.Ledger, next); ok && e < limit {
			end = e
		}
	}
	want.Max.Entries = int(end - want.First)
	return want
}

// park waits for new entries. The topic's executor may confirm one just after the reader has found nothing:
//
//	cursor                                  topic
//	1 finds nothing at the read position
//	                                        2 confirms an entry
//	                                        3 sees waiting false: wakes nobody
//	4 waiting = true
//	5 looks again: finds the entry, clears waiting and reads
//
// If 3 comes after 4, the topic may clear the flag first and post the reader. Only the side that clears it resumes the Read.
func (r *reader) park() {
	r.phase = readWaiting
	r.waiting.Store(true)
	if r.state.hasMore() && r.waiting.CompareAndSwap(true, false) {
		r.phase = readTrying
	}
}

// wake resumes a parked Read. Any goroutine.
func (r *reader) wake() {
	if r.waiting.Load() && r.waiting.CompareAndSwap(true, false) {
		r.executor.Post(r)
	}
}

// Run implements executor.Task for wake. A wake-up meant for a cancelled Read is harmless: the next one parks again.
func (r *reader) Run() {
	if r.phase == readWaiting {
		r.waiting.Store(false)
		r.phase = readTrying
		r.pump()
	}
}

// fetch reads from the bookies.
func (r *reader) fetch(s sharedlog.Snapshot, want entrycache.Span) {
	r.phase = readFetching
	if a := &r.ahead; a.prefetching && a.next == (ledger.Position{Ledger: want.Ledger, Entry: want.First}) {
		a.awaited = true
		return
	}
	generation, asked := r.generation, r.ahead.extend(want, s.Size(s.Find(want.Ledger)), r.shared.EntryCache)
	r.shared.Fetch(s, asked, func(entries []ledger.Entry, err error) {
		r.executor.PostFunc(func() { r.fetched(generation, asked != want, entries, err) })
	})
}

func (r *reader) fetched(generation int, extended bool, entries []ledger.Entry, err error) {
	if err != nil || r.closed || generation != r.generation {
		ledger.ReleaseEntries(entries)
	}
	switch {
	case r.closed:
		return
	case generation != r.generation:
		r.phase = readTrying
	case err != nil:
		r.deliver(nil, err)
	default:
		entries = r.cacheFetched(entries, extended)
		out := r.out[:0]
		for _, e := range entries {
			if r.state.isDeleted(e.Position) {
				e.Payload.Release()
				continue
			}
			out = append(out, e)
		}
		r.out = out
		r.state.read = ledger.MaxPosition(r.state.read, entries[len(entries)-1].Position.Following())
		if len(out) == 0 {
			r.phase = readTrying
			break
		}
		r.deliver(out, nil)
	}
	r.pump()
}

// deliver ends the Read.
func (r *reader) deliver(out []ledger.Entry, err error) {
	r.shared.CountRead(out, err)
	if len(out) > 0 {
		r.state.read = ledger.MaxPosition(r.state.read, out[len(out)-1].Position.Following())
		r.state.compacted.delivered(out[len(out)-1].Position)
		r.prefetch()
	}
	done := r.done
	r.phase, r.done = readIdle, nil
	busy := r.busy
	r.busy = true // a Read made inside done waits until done returns
	done(out, err)
	r.busy = busy
	clear(out)
}
