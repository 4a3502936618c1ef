package cursor

import (
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// ackState is what a cursor has deleted: everything up to mark, the entries in acks, and some messages of the entries in batches.
//
// INVARIANT: nothing at or before mark is in acks or batches, and no entry is in both.
type ackState struct {
	mark    ledger.Position
	acks    ackSet
	batches partialBatches
	// trimmedMark is the mark-delete position if that is trimmed from the log, while the compacted ledger has entries after it.
	// mark is then just before the log's first entry. Otherwise it is nil.
	trimmedMark *ledger.Position

	notes   []byte // see notes.go
	restate func() []byte
}

// effectiveMark is the mark-delete position to store, and to read the compacted ledger from.
func (d *ackState) effectiveMark() ledger.Position {
	if d.trimmedMark != nil {
		return *d.trimmedMark
	}
	return d.mark
}

// content returns the content of a full record.
func (d *ackState) content() recordContent {
	return recordContent{mark: d.effectiveMark(), ranges: d.acks.ranges(), batches: d.batches.all(), notes: d.allNotes()}
}

// normalize restores the invariant after records were applied.
func (d *ackState) normalize() {
	d.acks.removeTo(d.mark)
	for p := range d.batches.sets {
		if p.Compare(d.mark) <= 0 || d.acks.has(p) {
			d.batches.remove(p)
		}
	}
}

// state holds a cursor's acknowledgements and read position, and the rules by which they move. It does no I/O.
//
//	   all deleted           some deleted individually                     confirmed      in flight
//	──────────────────┬──────────────────────────┬────────────────────────────────┬───────────────
//	             mark-delete                read position                   LastConfirmed
//
// Invariants:
//
//  1. mark is an entry of the log, never entry -1 of the next ledger, so "everything up to here" has one form. Only before the
//     very first entry is it {first ledger, -1}.
//  2. The entry after mark is not in acks: deleting it advances mark, also across ledgers.
//  3. acks holds only confirmed entries, so the backlog is exactly the entries after mark minus those in acks. A partly
//     deleted batch counts as not deleted.
type state struct {
	ackState
	shared    *sharedlog.Log
	read      ledger.Position    // the next to read; may be past the end of its ledger
	compacted *compactedPosition // nil: the cursor reads only the log
	changes   *changes           // not yet stored; nil: not durable
}

func (c *state) durable() bool { return c.changes != nil }

// snapshot returns the log as it is now, after moving the cursor past any ledgers that were trimmed.
func (c *state) snapshot() sharedlog.Snapshot {
	s := c.shared.Snapshot()
	if first := s.First(); c.mark.Ledger < first.Ledger {
		if !c.durable() {
			c.setTrimmedMark(s, c.effectiveMark())
		}
		c.advanceMark(s, first.Preceding())
	}
	return s
}

func (c *state) isDeleted(p ledger.Position) bool {
	if c.trimmedMark != nil && p.Ledger < c.shared.Snapshot().First().Ledger {
		return c.isTrimmedDeleted(p)
	}
	return p.Compare(c.mark) <= 0 || c.acks.has(p)
}

// hasMore reports that a readable entry from the read position on is not deleted.
func (c *state) hasMore() bool {
	s := c.snapshot()
	return c.firstUndeleted(s, c.read).Compare(c.shared.Readable(s)) <= 0
}

// firstUndeleted is snapshot.ceil that skips individually deleted entries.
func (c *state) firstUndeleted(s sharedlog.Snapshot, p ledger.Position) ledger.Position {
	for {
		p = s.Ceil(p)
		e := c.acks.nextClear(p.Ledger, p.Entry)
		if e == p.Entry {
			return p
		}
		p.Entry = e
	}
}

// deleteEntries deletes entries of the log individually, and reports a change.
func (c *state) deleteEntries(s sharedlog.Snapshot, ps []ledger.Position) (changed bool) {
	for _, p := range ps {
		switch {
		case p.Compare(c.mark) <= 0 || !s.Exists(p):
		case p == s.Next(c.mark): // in order: no need for the bitmap
			c.advanceMark(s, p)
			changed = true
		case c.acks.add(p):
			c.batches.remove(p)
			if c.durable() {
				c.changes.ack(p)
			}
			changed = true
		}
	}
	return changed
}

// deleteThrough deletes the log's entries up to and including p, and reports a change.
func (c *state) deleteThrough(s sharedlog.Snapshot, p ledger.Position) bool {
	p = s.Floor(p)
	if !c.mark.Less(p) {
		return false
	}
	c.advanceMark(s, p)
	return true
}

// advanceMark moves the mark-delete position to the entry p, and on over the deleted entries that follow it.
func (c *state) advanceMark(s sharedlog.Snapshot, p ledger.Position) {
	was := c.mark
	c.mark = p
	c.acks.removeTo(p)
	for c.acks.count() > 0 {
		next := s.Next(c.mark)
		e := c.acks.nextClear(next.Ledger, next.Entry)
		if e == next.Entry {
			break
		}
		c.mark = ledger.Position{Ledger: next.Ledger, Entry: e - 1}
		c.acks.removeTo(c.mark)
	}
	c.batches.removeBetween(was, c.mark)
	if c.read.Compare(c.mark) <= 0 {
		c.read = c.mark.Following()
	}
}

// rewind moves the read position back to just after the mark-delete position.
func (c *state) rewind() {
	c.read = c.mark.Following()
	if c.compacted != nil {
		*c.compacted = compactedPosition{next: c.effectiveMark().Following(), scanned: ledger.Earliest}
	}
}

// reset forgets all acknowledgements. p becomes the next entry to read if inclusive, else the last deleted one.
func (c *state) reset(s sharedlog.Snapshot, p ledger.Position, inclusive bool) {
	if inclusive && p != ledger.Latest {
		p = p.Preceding()
	}
	c.ackState = ackState{mark: s.Floor(p), notes: c.notes, restate: c.restate}
	c.setTrimmedMark(s, p)
	c.rewind()
	if c.durable() {
		c.changes.requireFull()
	}
}

// restore takes a state that was read from storage.
func (c *state) restore(stored ackState) {
	s := c.shared.Snapshot()
	c.ackState, c.read = stored, ledger.Earliest
	c.setTrimmedMark(s, c.mark)
	c.advanceMark(s, s.Floor(c.mark))
	c.normalize()
}
