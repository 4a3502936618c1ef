package sharedbuf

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
