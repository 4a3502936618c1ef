package dedup

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"time"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// The deduplication snapshot, the value of metadata.DedupKey:
//
//	version u8 = 1 | ledger uvarint | entry varint | count uvarint | count × producer | crc32c u32 BE of all before
//	producer = len(name) uvarint | name | sequence varint | chunk uvarint | active unix seconds varint
//
// The upper 32 bits of chunk are 1 + reach - sequence, or 0 if the reach is unknown. Builds that do not know them ignore them.
//
// Three kinds of names are no producer's. Builds that do not know them take them for producers that never connect.
//
//	0xff 'o' | name                                        the producer's overtaking messages
//	0xff 'f' | count u16 BE | count × u64 BE | name        the fingerprints of its scattered batches, oldest first
//	0xff 's' | count u8 | count × 2 varints | name        the first and the last id of each range that it has skipped
//
// It covers the entries up to and including the position. Later entries are replayed when the topic opens.

const (
	snapshotVersion = 1
	snapshotCRC     = 4
	// snapshotMaxBytes keeps a snapshot within the metadata's value limit, however long producer names are.
	snapshotMaxBytes = metadata.MaxValueSize - 64<<10
	// snapshotFingerprints is how many fingerprints all producers of a snapshot share.
	snapshotFingerprints = 4096
	fingerprintsPrefix   = "\xfff"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encode returns a snapshot of at most so many producers. Connected ones are kept first, then the most recently active.
func (d *state) encode(now time.Time, most int) []byte {
	list := make([]*Producer, 0, len(d.producers))
	for _, p := range d.producers {
		if p.persisted != noProgress() {
			list = append(list, p)
		}
	}
	if len(list) > most {
		slices.SortFunc(list, func(a, b *Producer) int {
			return cmp.Or(cmp.Compare(min(b.connected, 1), min(a.connected, 1)), b.active.Compare(a.active))
		})
		list = list[:most]
	}
	list = slices.Concat(list, fingerprintRecords(list), skippedRecords(list))
	body := make([]byte, 0, 48*len(list))
	count := 0
	for _, p := range list {
		if len(body)+len(p.name) > snapshotMaxBytes {
			break
		}
		active := p.active
		if p.connected > 0 {
			active = now
		}
		body = binary.AppendUvarint(body, uint64(len(p.name)))
		body = append(body, p.name...)
		body = binary.AppendVarint(body, p.persisted.sequence)
		body = binary.AppendUvarint(body, encodeChunkAndReach(p.persisted))
		body = binary.AppendVarint(body, active.Unix())
		count++
	}
	b := make([]byte, 0, len(body)+40)
	b = append(b, snapshotVersion)
	b = binary.AppendUvarint(b, uint64(d.position.Ledger))
	b = binary.AppendVarint(b, int64(d.position.Entry))
	b = binary.AppendUvarint(b, uint64(count))
	b = append(b, body...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// fingerprintRecords returns the fingerprints of the producers in the form of further producers.
func fingerprintRecords(producers []*Producer) []*Producer {
	owners := slices.DeleteFunc(slices.Clone(producers), func(p *Producer) bool { return len(p.batches.ring) == 0 })
	records := make([]*Producer, len(owners))
	for i, p := range owners {
		stored := p.batches.stored(max(1, snapshotFingerprints/len(owners)))
		name := binary.BigEndian.AppendUint16([]byte(fingerprintsPrefix), uint16(len(stored)))
		for _, fingerprint := range stored {
			name = binary.BigEndian.AppendUint64(name, fingerprint)
		}
		records[i] = &Producer{name: string(name) + p.name, connected: p.connected, active: p.active}
	}
	return records
}

// takeFingerprints gives the records of fingerprintRecords back to their producers.
func (d *state) takeFingerprints() {
	for name := range d.producers {
		record, ok := strings.CutPrefix(name, fingerprintsPrefix)
		if !ok || len(record) < 2 {
			continue
		}
		b := []byte(record)
		end := 2 + 8*int(binary.BigEndian.Uint16(b))
		if end > len(b) {
			continue
		}
		delete(d.producers, name)
		if p := d.producers[record[end:]]; p != nil {
			for fingerprint := range slices.Chunk(b[2:end], 8) {
				p.batches.add(binary.BigEndian.Uint64(fingerprint))
			}
			p.batches.inFlight = 0
		}
	}
}

// Describe returns the last entry that a snapshot covers, and the last sequence id of each producer in it.
func Describe(snapshot []byte) (ledger.Position, map[string]int64, error) {
	d, sequenceIDs := newState(), map[string]int64{}
	err := d.decode(snapshot)
	for name, p := range d.producers {
		sequenceIDs[name] = p.persisted.sequence
	}
	return d.position, sequenceIDs, err
}

func (d *state) decode(b []byte) error {
	if len(b) < 1+snapshotCRC || b[0] != snapshotVersion {
		return fmt.Errorf("%w: %d bytes", refusal.ErrBadSnapshot, len(b))
	}
	body, sum := b[:len(b)-snapshotCRC], binary.BigEndian.Uint32(b[len(b)-snapshotCRC:])
	if crc32.Checksum(body, castagnoli) != sum {
		return fmt.Errorf("%w: checksum", refusal.ErrBadSnapshot)
	}
	r := varints{b: body[1:]}
	d.position = ledger.Position{Ledger: ledger.ID(r.unsigned()), Entry: ledger.EntryID(r.signed())}
	for count := r.unsigned(); count > 0 && !r.bad; count-- {
		name := r.text()
		m := decodeProgress(r.signed(), r.unsigned())
		active := time.Unix(r.signed(), 0)
		if r.bad {
			break
		}
		d.producers[name] = &Producer{name: name, pushed: m, persisted: m, active: active}
	}
	if r.bad || len(r.b) != 0 {
		return fmt.Errorf("%w: %d bytes left", refusal.ErrBadSnapshot, len(r.b))
	}
	d.takeFingerprints()
	d.takeSkipped()
	return nil
}

func encodeChunkAndReach(p progress) uint64 {
	bits := uint64(uint32(p.chunk))
	if p.reach != unknownReach {
		bits |= min(uint64(p.reach-p.sequence)+1, math.MaxUint32) << 32
	}
	return bits
}

func decodeProgress(sequence int64, bits uint64) progress {
	p := progress{sequenceMark{sequence, int32(bits)}, unknownReach}
	if ahead := int64(bits >> 32); ahead > 0 {
		p.reach = sequence + ahead - 1
	}
	return p
}

// varints decodes a snapshot. After the first malformed value, bad is set and all reads return zero.
type varints struct {
	b   []byte
	bad bool
}

func (r *varints) unsigned() uint64 {
	v, n := binary.Uvarint(r.b)
	return v * uint64(r.skip(n))
}

func (r *varints) signed() int64 {
	v, n := binary.Varint(r.b)
	return v * int64(r.skip(n))
}

// skip consumes n bytes and returns 1, or marks the input bad and returns 0.
func (r *varints) skip(n int) int {
	if n <= 0 || r.bad {
		r.bad = true
		return 0
	}
	r.b = r.b[n:]
	return 1
}

func (r *varints) text() string {
	n := r.unsigned()
	if r.bad || n > uint64(len(r.b)) {
		r.bad = true
		return ""
	}
	s := string(r.b[:n])
	r.b = r.b[n:]
	return s
}
