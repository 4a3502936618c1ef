package cursor

import (
	"slices"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// compactedPosition is the position of a cursor that reads the compacted ledger up to its horizon, and then the log. Once in
// the log it stays there unless its position is trimmed, so it misses no tombstone that it could have read.
//
// Entries that compaction has removed are never delivered, so nobody acknowledges them. The cursor therefore deletes everything
// before the first unacknowledged entry that it has read from the compacted ledger.
type compactedPosition struct {
	next    ledger.Position // to read
	inLog   bool
	ledger  ledger.ID // the compacted ledger in which next is at index
	index   int64
	scanned ledger.Position // every compacted entry up to here is deleted or in unacked
	unacked []deliveredEntry
}

// deliveredEntry is an entry that was read from the compacted ledger.
type deliveredEntry struct {
	at      ledger.Position
	index   int64
	left    []int64 // CompactedEntry.Messages without the deleted ones
	deleted bool
}

// delivered records how far a Read has got in the log.
func (cp *compactedPosition) delivered(last ledger.Position) {
	if cp != nil && cp.scanned.Less(last) {
		cp.next, cp.inLog, cp.ledger = last.Following(), true, 0
	}
}

// find returns the index of p in unacked.
func (cp *compactedPosition) find(p ledger.Position) (int, bool) {
	if cp == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(cp.unacked, p, func(e deliveredEntry, p ledger.Position) int { return e.at.Compare(p) })
}

// ReadCompacted chooses whether Read starts in the compacted ledger. Rewind must follow.
func (c *Cursor) ReadCompacted(on bool) {
	c.state.compacted = nil
	if on {
		c.state.compacted = &compactedPosition{}
	}
	if on && c.logOnly.Swap(false) {
		c.store.propertiesChanged = true
		c.persist(true, func(error) {}) // at once: the consumer may keep a key before it acknowledges anything
	}
}

// Unread makes the next Read start again at p, an entry of the Read whose done is running. It is for cursors that read
// compacted, because ReadAt reads only the log; for others it returns false.
func (c *Cursor) Unread(p ledger.Position) bool {
	cp := c.state.compacted
	if cp == nil {
		return false
	}
	if cp.inLog && p.Less(cp.next) {
		cp.next, c.state.read = p, p
	}
	if i, ok := cp.find(p); ok {
		cp.next, cp.scanned, cp.index, cp.unacked = p, p.Preceding(), cp.unacked[i].index, cp.unacked[:i]
		c.state.read = ledger.MaxPosition(p, c.state.mark.Following())
	}
	return true
}

// tryCompacted starts a fetch from the compacted ledger, or returns false if the next entry is in the log.
func (r *reader) tryCompacted(s sharedlog.Snapshot) bool {
	cp, compacted := r.state.compacted, r.shared.Compacted.Load()
	cp.next = ledger.MaxPosition(cp.next, r.state.effectiveMark().Following())
	if compacted == nil || compacted.Horizon.Less(cp.next) || cp.inLog && cp.next.Ledger >= s.First().Ledger {
		return false
	}
	cp.inLog = false
	if compacted.Last.Less(cp.next) {
		cp.next, cp.scanned = compacted.Horizon.Following(), compacted.Horizon
		r.state.read = ledger.MaxPosition(r.state.read, cp.next)
		if r.state.deleteCompactedOut(s) {
			r.markMoved()
		}
		return false
	}
	r.phase = readFetching
	generation, max := r.generation, r.max
	low, high := int64(0), compacted.Entries-1
	if cp.ledger == compacted.ID {
		low, high = cp.index, cp.index
	}
	r.shared.SearchCompacted(compacted, cp.next, low, high, func(index int64, err error) {
		done := func(kept []sharedlog.CompactedEntry, err error) {
			r.executor.PostFunc(func() { r.fetchedCompacted(generation, compacted, index, kept, err) })
		}
		if err != nil {
			done(nil, err)
			return
		}
		r.shared.ReadCompacted(compacted, index, max, done)
	})
	return true
}

func (r *reader) fetchedCompacted(
	generation int, from *ledgerlist.Compacted, index int64, kept []sharedlog.CompactedEntry, err error,
) {
	cp, out := r.state.compacted, r.out[:0]
	stale := r.closed || generation != r.generation || from != r.shared.Compacted.Load()
	if !stale && !r.state.durable() {
		cp.unacked = cp.unacked[:0] // readers acknowledge cumulatively, or never
	}
	for i, k := range kept {
		if !stale {
			cp.next, cp.scanned, cp.ledger, cp.index = k.Position.Following(), k.Position, from.ID, index+int64(i)+1
			r.state.read = ledger.MaxPosition(r.state.read, cp.next)
		}
		if stale || r.state.isDeleted(k.Position) {
			k.Payload.Release()
			continue
		}
		out = append(out, k.Entry)
		cp.unacked = append(cp.unacked, deliveredEntry{at: k.Position, index: index + int64(i), left: k.Messages})
	}
	if r.closed {
		return
	}
	r.out, r.phase = out, readTrying
	if !stale && (len(out) > 0 || err != nil) {
		r.deliver(out, err)
	}
	r.pump()
}

// setTrimmedMark sets trimmedMark to mark, or to nil if none is needed there.
func (c *state) setTrimmedMark(s sharedlog.Snapshot, mark ledger.Position) {
	c.trimmedMark = nil
	if compacted := c.shared.Compacted.Load(); compacted != nil && mark.Ledger < s.First().Ledger && mark.Less(compacted.Last) {
		c.trimmedMark = new(mark)
	}
}

// advanceTrimmedMark moves trimmedMark, if there is one, forward to p, and reports a change.
func (c *state) advanceTrimmedMark(s sharedlog.Snapshot, p ledger.Position) bool {
	moves := c.trimmedMark != nil && c.trimmedMark.Less(p)
	if moves {
		c.setTrimmedMark(s, p)
	}
	return moves
}

// isTrimmedDeleted is isDeleted for an entry that is trimmed from the log.
func (c *state) isTrimmedDeleted(p ledger.Position) bool {
	i, ok := c.compacted.find(p)
	return !c.trimmedMark.Less(p) || ok && c.compacted.unacked[i].deleted
}

// deleteCompacted applies a Delete to the entries read from the compacted ledger, and reports a change.
func (c *state) deleteCompacted(s sharedlog.Snapshot, ps []ledger.Position) bool {
	cp := c.compacted
	if cp == nil { // only an earlier consumer, which read compacted, can acknowledge a trimmed entry
		return c.trimmedMark != nil && slices.ContainsFunc(ps, s.Exists) && c.advanceTrimmedMark(s, c.mark)
	}
	for _, p := range ps {
		if i, ok := cp.find(p); ok {
			cp.unacked[i].deleted = true
		}
	}
	return c.deleteCompactedOut(s)
}

// deleteCompactedBatchIndexes is DeleteBatchIndexes for an entry of the compacted ledger. If it returns false, the caller
// applies the change to the log.
func (c *state) deleteCompactedBatchIndexes(s sharedlog.Snapshot, p ledger.Position, unacked []int64) (left []int64, _ bool) {
	if i, ok := c.compacted.find(p); ok {
		e := &c.compacted.unacked[i]
		e.left = intersect(e.left, unacked)
		return e.left, len(e.left) == 0 || !s.Exists(p)
	}
	if c.trimmedMark != nil && p.Less(s.First()) && !c.isDeleted(p) { // it will be delivered again
		return intersect(nil, unacked), true
	}
	return nil, false
}

// deleteCompactedOut moves a durable cursor's mark over the entries that compaction has removed, and reports a change.
func (c *state) deleteCompactedOut(s sharedlog.Snapshot) bool {
	cp := c.compacted
	if cp == nil || !c.durable() {
		return false
	}
	for len(cp.unacked) > 0 && c.isDeleted(cp.unacked[0].at) {
		cp.unacked = cp.unacked[1:]
	}
	through := cp.scanned
	if len(cp.unacked) > 0 {
		through = cp.unacked[0].at.Preceding()
	}
	changed := c.advanceTrimmedMark(s, through)
	return c.deleteThrough(s, through) || changed
}
