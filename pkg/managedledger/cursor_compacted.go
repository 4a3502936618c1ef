package managedledger

import (
	"slices"

	"geminga/pkg/ledger"
)

// compactedPosition is the state of a cursor that reads the compacted ledger up to its horizon, and the log behind that.
// Once in the log it stays there as long as its place is not trimmed, so it misses no tombstone that it could have had.
//
// What compaction has removed is never delivered, so nobody acknowledges it. The cursor therefore deletes everything before
// the first entry that it has read from the compacted ledger and that is not acknowledged.
type compactedPosition struct {
	next    ledger.Position // to read
	inLog   bool
	ledger  ledger.ID // the compacted ledger in which next is at index
	index   int64
	scanned ledger.Position // all that is kept up to here is deleted or in out
	out     []deliveredEntry
}

// deliveredEntry is an entry that was read from the compacted ledger.
type deliveredEntry struct {
	at      ledger.Position
	index   int64
	left    []int64 // see Kept.Messages; less those that are deleted
	deleted bool
}

// ReadCompacted chooses whether Read goes through the compacted ledger. Rewind must follow.
func (c *Cursor) ReadCompacted(on bool) {
	if c.compacted = nil; on {
		c.compacted = &compactedPosition{}
	}
}

func (c *Cursor) rewindCompacted() {
	if r := c.compacted; r != nil {
		*r = compactedPosition{next: after(c.effectiveMark()), scanned: ledger.Earliest}
	}
}

// keepPast remembers a mark-delete position that is trimmed from the log while the compacted ledger has entries behind it.
func (c *Cursor) keepPast(s snapshot, mark ledger.Position) {
	c.trimmedMark = nil
	if compacted := c.m.Compacted(); compacted != nil && mark.Ledger < s.first().Ledger && mark.Less(compacted.Last) {
		c.trimmedMark = new(mark)
	}
}

// leavePast moves that position on to p, and reports a change.
func (c *Cursor) leavePast(s snapshot, p ledger.Position) bool {
	moves := c.trimmedMark != nil && c.trimmedMark.Less(p)
	if moves {
		c.keepPast(s, p)
	}
	return moves
}

// tryCompacted sends the Read to the compacted ledger, unless it is for the log.
func (c *Cursor) tryCompacted(s snapshot) bool {
	r, compacted := c.compacted, c.m.Compacted()
	r.next = maxPosition(r.next, after(c.effectiveMark()))
	if compacted == nil || compacted.Horizon.Less(r.next) || r.inLog && r.next.Ledger >= s.first().Ledger {
		return false
	}
	if r.inLog = false; compacted.Last.Less(r.next) {
		r.next, r.scanned = after(compacted.Horizon), compacted.Horizon
		c.read = maxPosition(c.read, r.next)
		if c.deleteScanned(s) {
			c.changed(nil)
		}
		return false
	}
	c.reader.phase = readFetching
	turn, max, bookies := c.reader.turn, c.reader.max, c.m.env.Bookies
	low, high := int64(0), compacted.Entries-1
	if r.ledger == compacted.ID {
		low, high = r.index, r.index
	}
	compacted.search(bookies, r.next, low, high, func(index int64, err error) {
		done := func(kept []Kept, err error) {
			c.executor.PostFunc(func() { c.fetchedCompacted(turn, compacted, index, kept, err) })
		}
		if err != nil {
			done(nil, err)
			return
		}
		compacted.read(bookies, index, max, done)
	})
	return true
}

func (c *Cursor) fetchedCompacted(turn int, from *Compacted, index int64, kept []Kept, err error) {
	r, out := c.compacted, c.reader.out[:0]
	stale := c.closed || turn != c.reader.turn || from != c.m.Compacted()
	if !stale && c.store == nil {
		r.out = r.out[:0] // readers acknowledge cumulatively, or never
	}
	for i, k := range kept {
		if !stale {
			r.next, r.scanned, r.ledger, r.index = after(k.Position), k.Position, from.ID, index+int64(i)+1
			c.read = maxPosition(c.read, r.next)
		}
		if stale || c.IsDeleted(k.Position) {
			k.Payload.Release()
			continue
		}
		out, r.out = append(out, k.Entry), append(r.out, deliveredEntry{at: k.Position, index: index + int64(i), left: k.Messages})
	}
	if c.closed {
		return
	}
	c.reader.out, c.reader.phase = out, readTrying
	if !stale && (len(out) > 0 || err != nil) {
		c.deliver(out, err)
	}
	c.pump()
}

// delivered notes how far a Read has got in the log.
func (r *compactedPosition) delivered(last ledger.Position) {
	if r != nil && r.scanned.Less(last) {
		r.next, r.inLog, r.ledger = after(last), true, 0
	}
}

func (r *compactedPosition) find(p ledger.Position) (int, bool) {
	if r == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(r.out, p, func(o deliveredEntry, p ledger.Position) int { return o.at.Compare(p) })
}

// Unread takes back an entry of the last Read and those behind it, inside its done. It is for cursors that read compacted,
// since ReadAt reads only the log; others return false.
func (c *Cursor) Unread(p ledger.Position) bool {
	r := c.compacted
	if r == nil {
		return false
	}
	if r.inLog && p.Less(r.next) {
		r.next, c.read = p, p
	}
	if i, ok := r.find(p); ok {
		r.next, r.scanned, r.index, r.out = p, before(p), r.out[i].index, r.out[:i]
		c.read = maxPosition(p, after(c.mark))
	}
	return true
}

// deleteCompacted is the part of Delete that concerns the compacted ledger. It reports a change.
func (c *Cursor) deleteCompacted(s snapshot, ps []ledger.Position) bool {
	r := c.compacted
	if r == nil { // what is trimmed can only be acknowledged by an earlier consumer, which read compacted
		return c.trimmedMark != nil && slices.ContainsFunc(ps, s.exists) && c.leavePast(s, c.mark)
	}
	for _, p := range ps {
		if i, ok := r.find(p); ok {
			r.out[i].deleted = true
		}
	}
	return c.deleteScanned(s)
}

// deleteCompactedPart is the part of DeletePart that concerns the compacted ledger. False: the log's part is to follow.
func (c *Cursor) deleteCompactedPart(s snapshot, p ledger.Position, unacked []int64) (left []int64, _ bool) {
	if i, ok := c.compacted.find(p); ok {
		kept := &c.compacted.out[i]
		kept.left = intersect(kept.left, unacked)
		return kept.left, len(kept.left) == 0 || !s.exists(p)
	}
	if c.trimmedMark != nil && p.Less(s.first()) && !c.IsDeleted(p) { // it will be delivered again
		return intersect(nil, unacked), true
	}
	return nil, false
}

func (c *Cursor) deleteScanned(s snapshot) (changed bool) {
	r := c.compacted
	if r == nil || c.store == nil {
		return false
	}
	for len(r.out) > 0 && c.IsDeleted(r.out[0].at) {
		r.out = r.out[1:]
	}
	through := r.scanned
	if len(r.out) > 0 {
		through = before(r.out[0].at)
	}
	changed = c.leavePast(s, through)
	if p := s.floor(through); c.mark.Less(p) {
		c.moveTo(s, p)
		return true
	}
	return changed
}

// deletedInPast is IsDeleted for an entry that is trimmed from the log.
func (c *Cursor) deletedInPast(p ledger.Position) bool {
	i, ok := c.compacted.find(p)
	return !c.trimmedMark.Less(p) || ok && c.compacted.out[i].deleted
}
