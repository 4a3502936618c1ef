package subscription

import (
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/keyshared"
)

// delayTracker holds the entries of a Shared or Key_Shared subscription that were read before their deliver_at_time, in 24
// bytes each, ordered by that time. Reads continue past them, so a delayed entry never holds back one that is due.
//
//	read ahead ──early──▶ delayTracker ──due──▶ replay set, or queue of its key ──replay──▶ consumer
//	     └─────────────────due─────────────────────────────────────────────────────────────────▲
//
// Nothing is stored: unacknowledged entries lie after the mark-delete position and are read again after a restart. With
// DelayedDeliveryStrict the timer is exact to the millisecond; otherwise it fires on the next whole tick, so that many
// entries share it. An entry that is acknowledged meanwhile is discarded when it is due.
type delayTracker struct {
	heap      delayHeap
	lastEarly int // entries of the last read ahead that were early
	timer     executor.OneShot
	firesAt   int64 // ms
}

// delayedEntry is an entry that waits for its delivery time.
type delayedEntry struct {
	due uint64 // ms since 1970, shifted left by 16 bits; the low bits are the hash of its key
	at  ledger.Position
}

const latestDue = 1<<48 - 1 // ms

func (d *delayedEntry) millis() int64 { return int64(d.due >> 16) }

func (d *delayedEntry) before(o *delayedEntry) bool {
	if a, b := d.due>>16, o.due>>16; a != b {
		return a < b
	}
	return d.at.Less(o.at)
}

func (t *delayTracker) add(p ledger.Position, info entryInfo) {
	t.heap.push(delayedEntry{uint64(min(info.deliverAt, latestDue))<<16 | uint64(info.hash), p})
}

func (t *delayTracker) len() int { return len(t.heap) }

func (t *delayTracker) hasDue(now time.Time) bool {
	return len(t.heap) > 0 && t.heap[0].millis() <= now.UnixMilli()
}

// startTimer sets the timer for the first entry, unless that is already due and only waits for a consumer.
func (t *delayTracker) startTimer(o *Options, now time.Time) {
	if len(t.heap) == 0 || t.hasDue(now) {
		return
	}
	due := t.heap[0].millis()
	if tick := o.DelayedDeliveryTickTime.Milliseconds(); !o.DelayedDeliveryStrict && tick > 0 {
		due += tick - 1
		due -= due % tick
	}
	if t.timer.Running() && t.firesAt <= due {
		return
	}
	t.timer.Stop()
	t.firesAt = due
	t.timer.Start(time.UnixMilli(due).Sub(now))
}

func (t *delayTracker) clear() {
	t.heap, t.lastEarly = nil, 0
	t.timer.Stop()
}

// readSize is how many entries to read ahead when n are wanted. After early entries it is more, since more will be early.
func (t *delayTracker) readSize(n, most int) int { return min(max(n, 2*t.lastEarly), most) }

// replayDelayed queues the entries that are due for replay, as many as may wait there, and sets the timer for the others.
func (d *dispatcher) replayDelayed() {
	if d.delays.len() == 0 || d.unacked.full() || d.demand().Entries == 0 {
		return // whatever creates demand or unblocks calls readMoreEntries
	}
	replayFull := func() bool {
		if d.keys != nil {
			return d.keys.lookAheadFull(len(d.consumers))
		}
		return d.replay.len() >= d.opts.DispatcherMaxReadBatchSize
	}
	now := time.Now()
	for d.delays.hasDue(now) && !replayFull() {
		e := d.delays.heap.pop()
		if !d.cursor.IsDeleted(e.at) {
			d.addToReplay(e.at, keyshared.ReplayInfo{Hash: keyshared.Hash(e.due)})
		}
	}
	d.delays.startTimer(d.opts, now)
}

// delayHeap is a min-heap by delivery time, then position.
type delayHeap []delayedEntry

func (h *delayHeap) push(e delayedEntry) {
	s := append(*h, e)
	*h = s
	i := len(s) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !e.before(&s[up]) {
			break
		}
		s[i] = s[up]
		i = up
	}
	s[i] = e
}

// pop returns the first entry; the heap must not be empty. A heap that has shrunk a lot frees its memory.
func (h *delayHeap) pop() delayedEntry {
	s := *h
	first, e := s[0], s[len(s)-1]
	s = s[:len(s)-1]
	for i := 0; len(s) > 0; {
		down := 2*i + 1
		if r := down + 1; r < len(s) && s[r].before(&s[down]) {
			down = r
		}
		if down >= len(s) || !s[down].before(&e) {
			s[i] = e
			break
		}
		s[i] = s[down]
		i = down
	}
	if cap(s) > 1024 && len(s) < cap(s)/4 {
		s = append(make(delayHeap, 0, cap(s)/2), s...)
	}
	*h = s
	return first
}

func (h *delayHeap) removeTo(p ledger.Position) {
	var left delayHeap
	for _, e := range *h {
		if p.Less(e.at) {
			left.push(e)
		}
	}
	*h = left
}
