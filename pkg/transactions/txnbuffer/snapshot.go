package txnbuffer

import "geminga/pkg/storage/ledger"

// Snapshot encodes what the stored entries have led to. Numbers are uvarints:
//
//	last serial │ n │ n × open │ m │ m × position of a page │ chunks that no page has
//	open:  serial │ first position │ first offset │ id and producer, as in a stamp
func (b *Buffer) Snapshot() []byte {
	out := appendNumbers(nil, b.storedSerial, uint64(len(b.open)))
	for _, o := range b.open {
		out = appendNumbers(out, o.serial, uint64(o.First.Ledger), uint64(o.First.Entry), uint64(o.FirstOffset))
		out = appendOwner(out, o.ID, o.Producer)
	}
	out = appendNumbers(out, uint64(len(b.pages)))
	for _, p := range b.pages {
		out = appendNumbers(out, uint64(p.Ledger), uint64(p.Entry))
	}
	return b.appendUnpaged(out)
}

// Restore is the reverse of Snapshot. The caller goes on with LoadPage for each of Pages, Stored for the entries after the
// snapshot, and Resume.
func Restore(snapshot []byte) (*Buffer, error) {
	b, r := New(), reader{b: snapshot}
	b.storedSerial = r.number()
	for n := r.number(); n > 0 && !r.bad; n-- {
		o := Open{serial: r.number(), First: r.position(), FirstOffset: int64(r.number())}
		o.ID, o.Producer = r.owner()
		b.open = append(b.open, o)
	}
	for n := r.number(); n > 0 && !r.bad; n-- {
		b.pages = append(b.pages, r.position())
	}
	for r.more() {
		index, c := r.chunk()
		b.aborted.merge(index, c)
		b.unpaged[index] = struct{}{}
	}
	return b, r.err()
}

func (r *reader) position() ledger.Position {
	return ledger.Position{Ledger: ledger.ID(r.number()), Entry: ledger.EntryID(r.number())}
}

// Pages returns the markers that have pages. The slice is valid until the next change.
func (b *Buffer) Pages() []ledger.Position { return b.pages }

// LoadPage takes the stamp of one of Pages. Their order does not matter.
func (b *Buffer) LoadPage(stamp []byte) error {
	r := reader{b: stamp}
	if kind, _ := r.byte(), r.number(); kind != kindAbort || !r.more() {
		return ErrCorrupt
	}
	b.mergePage(&r)
	return r.err()
}

// Resume ends a recovery: the open transactions may write again.
func (b *Buffer) Resume() {
	b.lastSerial = b.storedSerial
	for _, o := range b.open {
		b.addWriter(o.ID, writer{o.Producer, o.serial})
	}
}
