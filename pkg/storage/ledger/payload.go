package ledger

// Owner counts the references to memory that payloads point into. Both methods may be called from any goroutine.
// The memory is reused after the last Release: reading it later is a data race.
type Owner interface {
	Retain()
	Release()
}

// Payload is the immutable content of one entry. A nil Owner means ordinary garbage-collected memory.
//
// Whoever keeps a Payload beyond the call that handed it over calls Retain first and Release once when done.
type Payload struct {
	Data  []byte
	Owner Owner
	// Checksum is the CRC32C of Data if it is already known, else 0. Whoever changes Data clears it.
	Checksum uint32
}

// Retain adds a reference.
func (p Payload) Retain() {
	if p.Owner != nil {
		p.Owner.Retain()
	}
}

// Release gives a reference back.
func (p Payload) Release() {
	if p.Owner != nil {
		p.Owner.Release()
	}
}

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
