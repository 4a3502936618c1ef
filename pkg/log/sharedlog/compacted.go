package sharedlog

import (
	"encoding/binary"
	"fmt"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
)

// CompactedEntry is an entry that compaction has kept, at its position in the log. In the compacted ledger it is
//
//	ledger | entry | len(Messages) | Messages… | payload        numbers of 64 bits, big-endian
type CompactedEntry struct {
	ledger.Entry
	Messages []int64 // set bits are the messages that are left of a batch; nil: all
}

// Encode returns the entry as the compacted ledger stores it.
func (k *CompactedEntry) Encode() []byte {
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
		return k, fmt.Errorf("%w: entry %s of a compacted ledger", logerror.ErrCorrupt, e.Position)
	}
	for i := range word(2) {
		k.Messages = append(k.Messages, int64(word(3+i)))
	}
	k.Position = ledger.Position{Ledger: ledger.ID(word(0)), Entry: ledger.EntryID(word(1))}
	k.Payload = ledger.Payload{Data: b[8*(3+word(2)):], Owner: e.Payload.Owner}
	return k, nil
}

// ReadCompacted reads at least one entry of a compacted ledger, from an index on. done runs on another goroutine, and releases
// the payloads.
func (l *Log) ReadCompacted(c *ledgerlist.Compacted, index int64, max ledger.Limits, done func([]CompactedEntry, error)) {
	want := entrycache.Span{Ledger: c.ID, First: ledger.EntryID(index), Max: max}
	decode := func(entries []ledger.Entry, err error) {
		err = want.Verify(entries, err)
		kept := make([]CompactedEntry, len(entries))
		for i := 0; i < len(entries) && err == nil; i++ {
			kept[i], err = decodeCompactedEntry(entries[i])
		}
		if err != nil {
			ledger.ReleaseEntries(entries)
			kept = nil
		}
		done(kept, err)
	}
	if c.Group == ledgerlist.NoGroup {
		l.readArchive([]ledgerlist.Ledger{c.Ledger()}, want, decode)
		return
	}
	l.Bookies.Read(c.Ref(), want.First, ledger.EntryID(c.Entries-1), max, decode)
}

// SearchCompacted finds the first index from low to high whose entry is at or after p. done may run inline.
func (l *Log) SearchCompacted(c *ledgerlist.Compacted, p ledger.Position, low, high int64, done func(int64, error)) {
	if low == high || p.Ledger == 0 {
		done(low, nil)
		return
	}
	middle := (low + high) / 2
	l.ReadCompacted(c, middle, ledger.Limits{Entries: 1, Bytes: 1}, func(kept []CompactedEntry, err error) {
		if err != nil {
			done(0, err)
			return
		}
		kept[0].Payload.Release()
		if kept[0].Position.Less(p) {
			l.SearchCompacted(c, p, middle+1, high, done)
		} else {
			l.SearchCompacted(c, p, low, middle, done)
		}
	})
}
