package cursor

import "geminga/pkg/log/logerror"

// Notes are bytes that a cursor's user has stored with the acknowledgements, in the same records. They are never left out of one.
// Only a log for which UseTransactions or UseShares has succeeded may have any.

// maxNewNotes bounds the notes of a delta.
const maxNewNotes = 1 << 20

// Notes returns what the last owner had stored: a result of its restate, followed by the notes that it has added since. It is nil
// after RestateNotes.
func (c *Cursor) Notes() []byte { return c.state.notes }

// RestateNotes sets the function that gives a full record its notes. They replace all earlier ones, and may have up to 2.5 MiB.
func (c *Cursor) RestateNotes(restate func() []byte) {
	c.state.notes, c.state.restate = nil, restate
}

// AddNote adds a note. done is as in MarkDelete, and also covers all earlier changes. Since a record is written in any case, it
// also proves that no other owner has the cursor.
func (c *Cursor) AddNote(note []byte, done func(error)) {
	c.assertCurrent()
	if c.closed {
		answer(done, logerror.ErrClosed)
		return
	}
	switch changes := c.state.changes; {
	case changes == nil || changes.full:
	case len(changes.notes)+len(note) > maxNewNotes:
		changes.requireFull()
	default:
		changes.notes = append(changes.notes, note...)
	}
	c.persist(true, done)
}

// Overflows reports that the last full record had no room for all acknowledgements, so that a crash would lose some.
func (c *Cursor) Overflows() bool { return c.store != nil && c.store.truncated }

func (d *ackState) allNotes() []byte {
	if d.restate != nil {
		return d.restate()
	}
	return d.notes
}
