package cursor

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"iter"

	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// A record, in a cursor's ledger or in its metadata; all numbers uvarint unless they have a size:
//
//	checksum u32 │ kind u8 │ distance │ ledger │ entry+1 │ ranges, 0 │ batches, 0 │ notes
//	                                    mark-delete position
//	range:  1 + ledgers on from the last range │ first, from the end of the last range in its ledger │ length-1
//	batch:  1 + ledgers on from the last batch │ entry, from the last batch in its ledger │ words n │ n × u64
//
// A full record holds the whole state. A delta holds what was deleted since the previous record, and its checksum covers that
// record's checksum. distance counts the records back to the full one:
//
//	entry      0      1      2      3      4      5
//	          full ◀ delta ◀ delta    full ◀ delta ◀ delta   recovery reads entry 5, and from its distance 3 to 5
//	distance   0      1      2      0      1      2
//
// The checksum covers the ledger and the entry too, so recovery detects a record that is missing, duplicated, out of order
// or from another ledger.
const (
	recordFull  byte = 2
	recordDelta byte = 3

	checksumSize = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// recordLink is the place of a record in its chain.
type recordLink struct {
	ledger   ledger.ID // 0: in the metadata
	entry    ledger.EntryID
	distance uint64
	parent   uint32 // checksum of the record before; 0 for a full record
}

func (l recordLink) checksum(body []byte) uint32 {
	b := make([]byte, 0, 20)
	b = binary.LittleEndian.AppendUint64(b, uint64(l.ledger))
	b = binary.LittleEndian.AppendUint64(b, uint64(l.entry))
	b = binary.LittleEndian.AppendUint32(b, l.parent)
	return crc32.Update(crc32.Checksum(b, castagnoli), castagnoli, body)
}

// recordLimits bound a record. The ranges and batches with the highest positions are left out first.
type recordLimits struct{ ranges, batches, bytes int }

// overflow counts what did not fit.
type overflow struct{ ranges, batches int }

type recordContent struct {
	mark    ledger.Position
	ranges  iter.Seq[ackRange]                  // ascending
	batches iter.Seq2[ledger.Position, ackBits] // ascending
	notes   []byte
}

// appendRecord encodes a record and returns its checksum.
func appendRecord(b []byte, l recordLink, c recordContent, limits recordLimits) (_ []byte, sum uint32, over overflow) {
	start := len(b)
	kind := recordFull
	if l.distance > 0 {
		kind = recordDelta
	}
	b = append(b, 0, 0, 0, 0, kind)
	b = binary.AppendUvarint(b, l.distance)
	b = binary.AppendUvarint(b, uint64(c.mark.Ledger))
	b = binary.AppendUvarint(b, uint64(c.mark.Entry+1))
	full := func() bool { return len(b)-start+len(c.notes) > limits.bytes }
	var last ackRange
	last.last = ledger.NoEntry
	n := 0
	for r := range c.ranges {
		n++
		if n > limits.ranges || full() {
			over.ranges++
			continue
		}
		if r.ledger != last.ledger {
			last.last = ledger.NoEntry
		}
		b = binary.AppendUvarint(b, uint64(r.ledger-last.ledger)+1)
		b = binary.AppendUvarint(b, uint64(r.first-last.last-1))
		b = binary.AppendUvarint(b, uint64(r.last-r.first))
		last = r
	}
	b = append(b, 0)
	var at ledger.Position
	n = 0
	for p, bits := range c.batches {
		n++
		if n > limits.batches || full() {
			over.batches++
			continue
		}
		if p.Ledger != at.Ledger {
			at.Entry = 0
		}
		b = binary.AppendUvarint(b, uint64(p.Ledger-at.Ledger)+1)
		b = binary.AppendUvarint(b, uint64(p.Entry-at.Entry))
		b = binary.AppendUvarint(b, uint64(len(bits)))
		for _, w := range bits {
			b = binary.LittleEndian.AppendUint64(b, uint64(w))
		}
		at = p
	}
	b = append(append(b, 0), c.notes...)
	sum = l.checksum(b[start+checksumSize:])
	binary.LittleEndian.PutUint32(b[start:], sum)
	return b, sum, over
}

// recordDistance returns the number of records back to the full one.
func recordDistance(b []byte) (uint64, error) {
	d := recordReader{b: b}
	d.skip(checksumSize + 1)
	n := d.uvarint()
	if d.bad {
		return 0, fmt.Errorf("%w: cursor record of %d bytes", logerror.ErrCorrupt, len(b))
	}
	return n, nil
}

// recovery rebuilds a state from a full record and the deltas after it.
type recovery struct {
	ackState
	ledger   ledger.ID // 0: the metadata
	distance uint64    // of the next record
	sum      uint32    // of the last one
}

// apply adds the next record, ignoring entries that do not exist in s.
func (r *recovery) apply(b []byte, entry ledger.EntryID, s sharedlog.Snapshot) error {
	d := recordReader{b: b}
	sum := d.uint32()
	body := d.b
	kind := d.byte()
	l := recordLink{ledger: r.ledger, entry: entry, distance: d.uvarint(), parent: r.sum}
	wanted := recordDelta
	if r.distance == 0 {
		wanted, l.parent = recordFull, 0
	}
	if d.bad || kind != wanted || l.distance != r.distance || l.checksum(body) != sum {
		return fmt.Errorf("%w: cursor record %d of ledger %d, of %d bytes, kind %d at distance %d, does not follow the one before",
			logerror.ErrCorrupt, entry, r.ledger, len(b), kind, l.distance)
	}
	d.content(&r.ackState, s)
	r.notes = append(r.notes, d.b...)
	if d.bad {
		return fmt.Errorf("%w: cursor record of %d bytes", logerror.ErrCorrupt, len(b))
	}
	r.distance++
	r.sum = sum
	return nil
}

// recordReader decodes a record; bad is set if it is malformed.
type recordReader struct {
	b   []byte
	bad bool
}

// content adds the record's acknowledgements to a state.
func (d *recordReader) content(to *ackState, s sharedlog.Snapshot) {
	to.mark.Ledger = ledger.ID(d.uvarint())
	to.mark.Entry = ledger.EntryID(d.uvarint()) - 1
	at := ledger.Position{Entry: ledger.NoEntry}
	for step := d.uvarint(); step > 0 && !d.bad; step = d.uvarint() {
		if step > 1 {
			at.Ledger, at.Entry = at.Ledger+ledger.ID(step-1), ledger.NoEntry
		}
		first := at.Entry + 1 + ledger.EntryID(d.uvarint())
		last := first + ledger.EntryID(d.uvarint())
		if first <= at.Entry || last < first {
			d.bad = true
		}
		at.Entry = last
		if i := s.Find(at.Ledger); !d.bad && i < len(s.Segments) && s.Segments[i].Ref.ID == at.Ledger {
			to.acks.addRange(at.Ledger, first, min(last, ledger.EntryID(s.Size(i)-1)))
		}
	}
	at = ledger.Position{}
	for step := d.uvarint(); step > 0 && !d.bad; step = d.uvarint() {
		if step > 1 {
			at.Ledger, at.Entry = at.Ledger+ledger.ID(step-1), 0
		}
		at.Entry += ledger.EntryID(d.uvarint())
		bits := d.words(d.uvarint())
		if !d.bad && s.Exists(at) {
			to.batches.set(at, bits)
		}
	}
}

func (d *recordReader) words(n uint64) ackBits {
	if n > uint64(len(d.b)/8) {
		d.bad = true
		return nil
	}
	bits := make(ackBits, n)
	for i := range bits {
		bits[i] = int64(binary.LittleEndian.Uint64(d.b[8*i:]))
	}
	d.skip(8 * int(n))
	return bits
}

func (d *recordReader) skip(n int) {
	if n > len(d.b) {
		d.b, d.bad = nil, true
		return
	}
	d.b = d.b[n:]
}

func (d *recordReader) byte() (v byte) {
	if len(d.b) > 0 {
		v = d.b[0]
	}
	d.skip(1)
	return v
}

func (d *recordReader) uint32() (v uint32) {
	if len(d.b) >= checksumSize {
		v = binary.LittleEndian.Uint32(d.b)
	}
	d.skip(checksumSize)
	return v
}

func (d *recordReader) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || v > 1<<62 {
		d.bad = true
		return 0
	}
	d.b = d.b[n:]
	return v
}
