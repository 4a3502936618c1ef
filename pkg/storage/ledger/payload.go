package ledger

import (
	"geminga/pkg/sys/sharedbuf"
)

// MaxEntryBytes is the size of the largest entry.
const MaxEntryBytes = 33 << 20

type (
	// Payload is the immutable content of one entry.
	Payload = sharedbuf.Payload
	// Owner counts the references to the memory of a Payload.
	Owner = sharedbuf.Owner
)

// Entry is a payload with its position.
type Entry struct {
	Position Position
	Payload  Payload
}

// Waiter learns how far the appends to a ledger have got. One Waiter may serve many appends.
type Waiter interface {
	// Appended reports that the entries up to last are on a quorum. With an error of this package, later appends have
	// failed. Calls for one ledger are serial, with increasing last. They run on a stream's goroutine and must not block.
	Appended(ref Ref, last EntryID, err error)
}

// Mover is a Waiter that can go on in a new ledger.
type Mover interface {
	// Move says that another group would serve the writer better. It may be ignored, and must not block.
	Move()
}

// ReleaseEntries releases the payloads of entries.
func ReleaseEntries(entries []Entry) {
	for i := range entries {
		entries[i].Payload.Release()
	}
}
