package managedledger

import (
	"encoding/binary"
	"fmt"

	"geminga/pkg/storage/ledger"
)

// Compacted is the ledger that holds what compaction has kept of the log up to Horizon. Trimming does not touch it, and
// keeps the log after Horizon for the next compaction. It is immutable.
type Compacted struct {
	ID        ledger.ID       `json:"id"`
	Group     ledger.GroupID  `json:"group"`
	Entries   int64           `json:"entries"`
	Bytes     int64           `json:"bytes"`
	Horizon   ledger.Position `json:"horizon"`
	First     ledger.Position `json:"first,omitzero"` // of the first entry that was kept; zero if an earlier build has left it out
	Last      ledger.Position `json:"last"`           // of the last entry that was kept; ledger.Earliest: none
	LastIndex int32           `json:"lastIndex"`      // of the last message that was kept of it; -1: no batch
	// StartOffset is the first offset of all that was compacted, if any of that had offsets.
	StartOffset int64 `json:"startOffset,omitempty"`
	HasOffsets  bool  `json:"hasOffsets,omitempty"`
}

func (c *Compacted) ref() ledger.Ref { return ledger.Ref{ID: c.ID, Group: c.Group} }

// CompactedEntry is an entry that compaction has kept, at its position in the log. In the compacted ledger it is
//
//	ledger | entry | len(Messages) | Messages… | payload        numbers of 64 bits, big-endian
type CompactedEntry struct {
	ledger.Entry
	Messages []int64 // set bits are the messages that are left of a batch; nil: all
}

func (k *CompactedEntry) encode() []byte {
	b := make([]byte, 0, 8*(3+len(k.Messages))+len(k.Payload.Data))
	for _, n := range append([]int64{int64(k.Position.Ledger), int64(k.Position.Entry), int64(len(k.Messages))}, k.Messages...) {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return append(b, k.Payload.Data...)
}

func decodeCompactedEntry(e ledger.Entry) (k CompactedEntry, _ error) {
	b := e.Payload.Data
	word := func(i uint64) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	if len(b) < 3*8 || word(2) > uint64(len(b)/8-3) {
		return k, fmt.Errorf("%w: entry %s of a compacted ledger", ErrCorrupt, e.Position)
	}
	for i := range word(2) {
		k.Messages = append(k.Messages, int64(word(3+i)))
	}
	k.Position = ledger.Position{Ledger: ledger.ID(word(0)), Entry: ledger.EntryID(word(1))}
	k.Payload = ledger.Payload{Data: b[8*(3+word(2)):], Owner: e.Payload.Owner}
	return k, nil
}

// read reads at least one entry from an index on. done runs on another goroutine, and releases the payloads.
func (c *Compacted) read(bookies Bookies, index int64, max ledger.Limits, done func([]CompactedEntry, error)) {
	want := span{ledger: c.ID, first: ledger.EntryID(index), max: max}
	bookies.Read(c.ref(), want.first, ledger.EntryID(c.Entries-1), max, func(entries []ledger.Entry, err error) {
		err = want.verify(entries, err)
		kept := make([]CompactedEntry, len(entries))
		for i := 0; i < len(entries) && err == nil; i++ {
			kept[i], err = decodeCompactedEntry(entries[i])
		}
		if err != nil {
			ledger.ReleaseEntries(entries)
			kept = nil
		}
		done(kept, err)
	})
}

// search finds the first index from low to high whose entry is at or after p. done may run inline.
func (c *Compacted) search(bookies Bookies, p ledger.Position, low, high int64, done func(int64, error)) {
	if low == high || p.Ledger == 0 {
		done(low, nil)
		return
	}
	middle := (low + high) / 2
	c.read(bookies, middle, ledger.Limits{Entries: 1, Bytes: 1}, func(kept []CompactedEntry, err error) {
		if err != nil {
			done(0, err)
			return
		}
		kept[0].Payload.Release()
		if kept[0].Position.Less(p) {
			c.search(bookies, p, middle+1, high, done)
		} else {
			c.search(bookies, p, low, middle, done)
		}
	})
}

// Compacted returns the result of the last compaction, or nil. Any goroutine.
func (m *ManagedLedger) Compacted() *Compacted { return m.shared.compacted.Load() }

// DropCompacted deletes the compacted ledger, and makes a compaction under way fail. done runs when that is stored, and never
// if the managed ledger ends first.
func (m *ManagedLedger) DropCompacted(done func()) {
	m.assertCurrent()
	m.list.change((*Info).dropCompacted, func() {
		m.shared.compacted.Store(m.list.info.Compacted)
		m.trimmer.trim()
		done()
	})
}

func (i *Info) dropCompacted() {
	i.dropCompacting()
	if c := i.Compacted; c != nil {
		i.Deleting, i.Compacted = append(i.Deleting, DeletingLedger{ID: c.ID, Group: c.Group}), nil
	}
}

func (i *Info) dropCompacting() {
	if i.Compacting != (DeletingLedger{}) {
		i.Deleting, i.Compacting = append(i.Deleting, i.Compacting), DeletingLedger{}
	}
}

// AwaitCompaction sets whether trimming keeps the log for a first compaction.
func (m *ManagedLedger) AwaitCompaction(await bool) { m.opts.AwaitCompaction = await }
