package statelog

import (
	"fmt"

	"geminga/pkg/keyspace"
	"geminga/pkg/storage/ledger"
)

// Replay puts the entries of a log together into batches of records.
type Replay struct {
	// Apply gets each batch. A snapshot replaces all before it.
	Apply func(records []byte, isSnapshot bool) error

	batch                        []byte
	begun                        bool // false for the rest of a batch whose beginning has been trimmed
	bad                          error
	snapshotBytes, sinceSnapshot int
}

// Add takes the next entry. It returns false if there is no use in going on.
func (r *Replay) Add(e ledger.Entry) bool {
	data := e.Payload.Data
	if len(data) < headerBytes || data[0] != entryVersion {
		r.bad = fmt.Errorf("%w: entry %v is not of version %d", ErrBadEntry, e.Position, entryVersion)
		return false
	}
	flags := data[1]
	if flags&firstPart != 0 {
		r.batch, r.begun = r.batch[:0], true
	}
	r.batch = append(r.batch, data[headerBytes:]...)
	r.sinceSnapshot += len(data) + entryWeight
	// The ledger of a snapshot may begin with batches that came before it, and that refer to what is trimmed. So a batch that does
	// not apply is an error only if no snapshot follows.
	if flags&lastPart != 0 && r.begun && (r.bad == nil || flags&snapshotPart != 0) {
		r.bad = r.Apply(r.batch, flags&snapshotPart != 0)
		if flags&snapshotPart != 0 {
			r.snapshotBytes, r.sinceSnapshot = len(r.batch), 0
		}
	}
	return true
}

// Err returns why the entries so far make no valid state, or nil.
func (r *Replay) Err() error { return r.bad }

// ReplayAll passes all batches of a log to apply.
func ReplayAll(entries keyspace.Entries, apply func(records []byte, isSnapshot bool) error) error {
	r := Replay{Apply: apply}
	if err := entries(r.Add); err != nil {
		return err
	}
	return r.Err()
}
