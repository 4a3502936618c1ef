package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// A part, big endian:
//
//	magic "GLP" │ version u8 │ ledger u64 │ first entry u64 │ series [16] │ blocks u16 │ blocks × index │ crc32c u32 │ blocks
//	index = entries u32 │ bytes u32 │ crc32c u32            block = entries × (length uvarint │ payload)
//
// The checksum after the index covers everything before it.
const (
	magic         = "GLP"
	formatVersion = 1
	seriesLength  = 16

	fixedBytes    = len(magic) + 1 + 8 + 8 + seriesLength + 2
	indexBytes    = 12
	checksumBytes = 4

	blockBytes     = 1 << 20 // a block ends with the entry that reaches this size
	partBlocks     = 32
	maxHeaderBytes = fixedBytes + partBlocks*indexBytes + checksumBytes
)

// ErrDamaged says that a store has returned other bytes than were written.
var ErrDamaged = errors.New("the object is damaged")

// block is an item of a part's index.
type block struct {
	first    ledger.EntryID
	entries  int64
	offset   int64 // in the part
	bytes    int64
	checksum uint32
}

func (b *block) end() ledger.EntryID { return b.first + ledger.EntryID(b.entries) }

// partWriter builds one part in memory. It leaves room for the largest header before the blocks.
type partWriter struct {
	buffer  []byte
	first   ledger.EntryID
	entries int64
	blocks  []block // that are complete
	open    block
}

func (w *partWriter) begin(first ledger.EntryID) {
	*w = partWriter{buffer: append(w.buffer[:0], make([]byte, maxHeaderBytes)...), first: first}
}

func (w *partWriter) add(payload []byte) {
	before := len(w.buffer)
	w.buffer = append(binary.AppendUvarint(w.buffer, uint64(len(payload))), payload...)
	w.entries++
	w.open.entries++
	w.open.bytes += int64(len(w.buffer) - before)
	if w.open.bytes >= blockBytes {
		w.endBlock()
	}
}

func (w *partWriter) endBlock() {
	if w.open.entries > 0 {
		w.open.checksum = ledger.Checksum(w.buffer[int64(len(w.buffer))-w.open.bytes:])
		w.blocks, w.open = append(w.blocks, w.open), block{}
	}
}

func (w *partWriter) full() bool {
	return w.open.entries == 0 && len(w.buffer) >= partBlocks*blockBytes
}

// encoded returns the entries as the blocks have them.
func (w *partWriter) encoded() []byte { return w.buffer[maxHeaderBytes:] }

// finish returns the object. It is valid until the next begin.
func (w *partWriter) finish(l *ledgerlist.Ledger) []byte {
	w.endBlock()
	header := binary.BigEndian.AppendUint16(identity(l, w.first), uint16(len(w.blocks)))
	for _, b := range w.blocks {
		header = binary.BigEndian.AppendUint32(header, uint32(b.entries))
		header = binary.BigEndian.AppendUint32(header, uint32(b.bytes))
		header = binary.BigEndian.AppendUint32(header, b.checksum)
	}
	header = binary.BigEndian.AppendUint32(header, ledger.Checksum(header))
	object := w.buffer[maxHeaderBytes-len(header):]
	copy(object, header)
	return object
}

// identity returns the bytes with which a part begins.
func identity(l *ledgerlist.Ledger, first ledger.EntryID) []byte {
	b := append([]byte(magic), formatVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(l.ID))
	b = binary.BigEndian.AppendUint64(b, uint64(first))
	var series [seriesLength]byte
	copy(series[:], l.Copy.Series)
	return append(b, series[:]...)
}

// decodeIndex reads the beginning of a part, and checks that it is the part that was asked for.
func decodeIndex(b []byte, l *ledgerlist.Ledger, p part) ([]block, error) {
	if len(b) > len(magic) && string(b[:len(magic)]) == magic && b[len(magic)] > formatVersion {
		return nil, fmt.Errorf("%w: %s has format %d, which this build does not know", ErrDamaged, p.key, b[len(magic)])
	}
	if len(b) < fixedBytes || !bytes.HasPrefix(b, identity(l, p.first)) {
		return nil, fmt.Errorf("%w: %s begins with other bytes than its name says", ErrDamaged, p.key)
	}
	end := fixedBytes + indexBytes*int(binary.BigEndian.Uint16(b[fixedBytes-2:]))
	if len(b) < end+checksumBytes || ledger.Checksum(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return nil, fmt.Errorf("%w: the index of %s has a wrong checksum", ErrDamaged, p.key)
	}
	var blocks []block
	next := block{first: p.first, offset: int64(end + checksumBytes)}
	for index := range slices.Chunk(b[fixedBytes:end], indexBytes) {
		next.entries = int64(binary.BigEndian.Uint32(index))
		next.bytes = int64(binary.BigEndian.Uint32(index[4:]))
		next.checksum = binary.BigEndian.Uint32(index[8:])
		blocks = append(blocks, next)
		next = block{first: next.end(), offset: next.offset + next.bytes}
	}
	if next.first != p.end || next.offset != p.bytes {
		return nil, fmt.Errorf("%w: %s has %d bytes, and its index says %d", ErrDamaged, p.key, p.bytes, next.offset)
	}
	return blocks, nil
}

// blockData is a block that has been verified.
type blockData struct {
	bytes  []byte
	starts []uint32 // of the entries
}

func readBlock(from io.Reader, key string, b *block) (*blockData, error) {
	d := &blockData{bytes: make([]byte, b.bytes)}
	if _, err := io.ReadFull(from, d.bytes); err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	if ledger.Checksum(d.bytes) != b.checksum {
		return nil, fmt.Errorf("%w: the block at byte %d of %s has a wrong checksum", ErrDamaged, b.offset, key)
	}
	d.starts = make([]uint32, 0, min(b.entries, b.bytes))
	at := 0
	for at < len(d.bytes) {
		size, n := binary.Uvarint(d.bytes[at:])
		if n <= 0 || size > uint64(len(d.bytes)-at-n) {
			break
		}
		d.starts = append(d.starts, uint32(at))
		at += n + int(size)
	}
	if at != len(d.bytes) || int64(len(d.starts)) != b.entries {
		return nil, fmt.Errorf("%w: the block at byte %d of %s does not have %d entries", ErrDamaged, b.offset, key, b.entries)
	}
	return d, nil
}

// start returns where entry number i begins, or the end of the block.
func (d *blockData) start(i ledger.EntryID) int {
	if int(i) == len(d.starts) {
		return len(d.bytes)
	}
	return int(d.starts[i])
}

func (d *blockData) entry(i int) []byte {
	rest := d.bytes[d.starts[i]:]
	size, n := binary.Uvarint(rest)
	return rest[n : n+int(size) : n+int(size)]
}
