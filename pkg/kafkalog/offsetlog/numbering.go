package offsetlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
)

// Numbering gives Kafka's offsets to the entries that a topic stored before it had any.
//
// Such entries cannot be changed, and say only how many messages they hold. A NumberingCounter therefore reads them all once, and
// notes the first offset of each page. A page is a run of entries in one ledger. The resulting NumberingTable is stored with the
// topic's list of ledgers. Whoever reads an old entry has the table count its page again, and gets a copy of the entry that carries
// its offsets.

// A page ends at either limit. They bound what is read to find the offset of one entry.
const (
	pageBytes   = 64 << 20
	pageEntries = 1 << 16
)

// maxEncoded leaves room for the list of ledgers in the same value. It is enough for about 10 TB of entries.
const maxEncoded = 2 << 20

// ErrBadTable says that the stored offsets are damaged.
var ErrBadTable = errors.New("the offsets of a topic's older entries cannot be read")

// mark says what precedes a position.
type mark struct {
	at         ledger.Position
	offset     int64 // of the entry there
	latestTime int64 // the largest publish time before it
}

// NumberingCounter numbers the entries of a log in their order.
type NumberingCounter struct {
	start          int64 // the first offset
	pages          []mark
	end            mark
	entries, bytes int   // in the last page
	nextIndex      int64 // follows the index that the broker has stored with the last entry, if it has
}

// Add counts the next entry of the log.
func (c *NumberingCounter) Add(e ledger.Entry) {
	if len(c.pages) == 0 || e.Position.Ledger != c.end.at.Ledger || c.entries >= pageEntries || c.bytes >= pageBytes {
		c.pages = append(c.pages, mark{e.Position, c.end.offset, c.end.latestTime})
		c.entries, c.bytes = 0, 0
	}
	c.entries++
	c.bytes += len(e.Payload.Data)
	c.end.at = ledger.Position{Ledger: e.Position.Ledger, Entry: e.Position.Entry + 1}
	c.AddCompacted(e.Payload.Data)
}

// AddCompacted counts an entry that only the compacted ledger still has. Those come before all entries of the log.
func (c *NumberingCounter) AddCompacted(entry []byte) {
	broker := c.end.pass(entry)
	if broker.HasIndex {
		c.nextIndex = int64(broker.Index) + 1
	}
}

// pass moves the offset and the time past an entry, and returns what the broker has stored with that.
func (m *mark) pass(entry []byte) (broker entryformat.BrokerEntry) {
	var section entryformat.Section
	meta := entryformat.Metadata{NumMessages: 1}
	if section.Parse(entry) == nil { // what cannot be parsed takes one offset
		_ = broker.Parse(section.BrokerEntry)
		_ = meta.Parse(section.Metadata)
	}
	m.offset += int64(max(1, meta.NumMessages))
	m.latestTime = max(m.latestTime, int64(min(meta.PublishTime, math.MaxInt64)))
	return broker
}

// stamp returns a copy of the entry at m that carries its offsets, and moves m past it.
func (m *mark) stamp(entry []byte) []byte {
	broker := m.pass(entry)
	broker.Index, broker.HasIndex, broker.LatestTime = uint64(m.offset-1), true, uint64(m.latestTime)
	stamp := entryformat.Stamp(entry)
	out := make([]byte, 0, entryformat.BrokerEntrySize+len(entry))
	return append(entryformat.AppendStamped(out, broker, stamp), entryformat.CutBrokerEntry(entry)...)
}

// KeepIndexes raises all offsets so that the next one is at least nextIndex, and follows the index of the last entry. The index
// that Pulsar's clients see in messages is the offset from then on, and must not go back.
func (c *NumberingCounter) KeepIndexes(nextIndex int64) {
	c.raise(max(0, max(nextIndex, c.nextIndex)-c.end.offset))
}

// StartFrom raises all offsets so that none is below least.
func (c *NumberingCounter) StartFrom(least int64) { c.raise(max(0, least-c.start)) }

func (c *NumberingCounter) raise(by int64) {
	c.start += by
	c.end.offset += by
	for i := range c.pages {
		c.pages[i].offset += by
	}
}

// Next returns the position from which entries have not been counted.
func (c *NumberingCounter) Next() ledger.Position { return c.end.at }

// Offsets returns the first offset and the one after the last, and the largest publish time.
func (c *NumberingCounter) Offsets() (start, end, latestTime int64) {
	return c.start, c.end.offset, c.end.latestTime
}

// CompactedStamper returns a function that takes the entries of AddCompacted again, and returns copies that carry their offsets.
func (c *NumberingCounter) CompactedStamper() func(entry []byte) []byte {
	return (&mark{offset: c.start}).stamp
}

// Encode returns the first offset, and then the differences from each page to the next, and to the end.
func (c *NumberingCounter) Encode() ([]byte, error) {
	b := binary.AppendVarint(nil, c.start)
	var last mark
	for _, m := range append(c.pages[:len(c.pages):len(c.pages)], c.end) {
		b = binary.AppendVarint(b, int64(m.at.Ledger-last.at.Ledger))
		b = binary.AppendVarint(b, int64(m.at.Entry-last.at.Entry))
		b = binary.AppendVarint(b, m.offset-last.offset)
		b = binary.AppendVarint(b, m.latestTime-last.latestTime)
		last = m
	}
	if len(b) > maxEncoded {
		return nil, fmt.Errorf("the topic is too large to give offsets to its older messages: they fill %d pages", len(c.pages))
	}
	return b, nil
}

// DecodeNumbering returns a Counter that goes on where the encoded one has stopped, with a new page.
func DecodeNumbering(b []byte) (*NumberingCounter, error) {
	var numbers []int64
	for len(b) > 0 {
		v, n := binary.Varint(b)
		if n <= 0 {
			return nil, ErrBadTable
		}
		numbers, b = append(numbers, v), b[n:]
	}
	if len(numbers) < 5 || len(numbers)%4 != 1 {
		return nil, ErrBadTable
	}
	c := &NumberingCounter{start: numbers[0], entries: pageEntries}
	for d := numbers[1:]; len(d) > 0; d = d[4:] {
		at := ledger.Position{Ledger: c.end.at.Ledger + ledger.ID(d[0]), Entry: c.end.at.Entry + ledger.EntryID(d[1])}
		c.end = mark{at, c.end.offset + d[2], c.end.latestTime + d[3]}
		c.pages = append(c.pages, c.end)
	}
	c.pages = c.pages[:len(c.pages)-1]
	return c, nil
}
