package runindex

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync/atomic"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/ledger"
)

// Layer is an immutable, sorted file with the runs of a range of the log. Only its directory is in memory: 24 bytes for
// several hundred runs.
//
//	┌─────────┬─────────┬───┬──────────────────────────────────────────────┬─────────────────────────────────────────────┐
//	│ block 0 │ block 1 │ … │ directory, of each block:                    │ footer: magic "GBX1" | blocks u32 | runs u64│
//	│         │         │   │ ledger u64 | first entry u64 | where it ends │ lowest index u64 | highest u64 | crc32c u32 │
//	└─────────┴─────────┴───┴──────────────────────────────────────────────┴─────────────────────────────────────────────┘
//
// Numbers are big endian. The checksum covers directory and footer; blocks have their own.
type Layer struct {
	Name   string // of its file; empty when it is in memory only
	src    io.ReaderAt
	Size   int64
	Sum    uint32 // the footer's checksum, which identifies the layer
	Runs   uint64
	low    uint64 // lowest log index of its runs
	High   uint64
	dir    []blockRef
	recent [recentBlocks]atomic.Pointer[block]
}

type blockRef struct {
	key
	end int64 // file offset; blocks are contiguous
}

const (
	layerMagic  = "GBX1"
	layerRef    = 24
	layerFooter = 4 + 4 + 8 + 8 + 8 + 4
	// maxBlock bounds a read even if the directory is wrong. A run has at most 60 bytes.
	maxBlock = blockSize + 128
)

// LayerWriter writes a layer. Runs must be added in order of ledger and first entry.
type LayerWriter struct {
	w     *bufio.Writer
	size  int64
	block blockEncoder
	first key
	dir   []blockRef
	Runs  uint64
	low   uint64
	high  uint64
}

// NewLayerWriter begins a layer.
func NewLayerWriter(to io.Writer) *LayerWriter {
	w := &LayerWriter{w: bufio.NewWriterSize(to, 64<<10), low: ^uint64(0)}
	w.block.reset()
	return w
}

// Add writes the next run.
func (w *LayerWriter) Add(id ledger.ID, r Run) error {
	if len(w.block.b) == 0 {
		w.first = key{id, r.First}
	}
	w.block.add(id, r)
	w.Runs++
	w.low, w.high = min(w.low, r.Index), max(w.high, r.Index)
	if len(w.block.b) >= blockSize {
		return w.endBlock()
	}
	return nil
}

func (w *LayerWriter) endBlock() error {
	n, err := w.w.Write(binary.BigEndian.AppendUint32(w.block.b, ledger.Checksum(w.block.b)))
	w.size += int64(n)
	w.dir = append(w.dir, blockRef{w.first, w.size})
	w.block.reset()
	return err
}

// Finish writes the directory and the footer.
func (w *LayerWriter) Finish() error {
	if len(w.block.b) > 0 {
		if err := w.endBlock(); err != nil {
			return err
		}
	}
	b := make([]byte, 0, len(w.dir)*layerRef+layerFooter)
	for _, d := range w.dir {
		b = binary.BigEndian.AppendUint64(b, uint64(d.ledger))
		b = binary.BigEndian.AppendUint64(b, uint64(d.first))
		b = binary.BigEndian.AppendUint64(b, uint64(d.end))
	}
	b = append(b, layerMagic...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(w.dir)))
	for _, v := range [...]uint64{w.Runs, w.low, w.high} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b = binary.BigEndian.AppendUint32(b, ledger.Checksum(b))
	if _, err := w.w.Write(b); err != nil {
		return err
	}
	return w.w.Flush()
}

// OpenLayer reads a layer's directory. A malformed one is fault.ErrDamaged.
func OpenLayer(name string, src io.ReaderAt, size int64) (*Layer, error) {
	bad := func(what string) (*Layer, error) {
		return nil, fmt.Errorf("%w: index %s: %s", fault.ErrDamaged, name, what)
	}
	if size < layerFooter {
		return bad("too short")
	}
	footer := make([]byte, layerFooter)
	if _, err := src.ReadAt(footer, size-layerFooter); err != nil {
		return nil, err
	}
	be := binary.BigEndian
	blocks := int64(be.Uint32(footer[4:]))
	at := size - layerFooter - blocks*layerRef
	if string(footer[:4]) != layerMagic || at < 0 {
		return bad("footer")
	}
	b := make([]byte, size-at)
	if _, err := src.ReadAt(b, at); err != nil {
		return nil, err
	}
	l := &Layer{Name: name, src: src, Size: size, Sum: be.Uint32(b[len(b)-4:])}
	if ledger.Checksum(b[:len(b)-4]) != l.Sum {
		return bad("checksum of the directory")
	}
	l.Runs, l.low, l.High = be.Uint64(footer[8:]), be.Uint64(footer[16:]), be.Uint64(footer[24:])
	l.dir = make([]blockRef, blocks)
	end := int64(0)
	for i := range l.dir {
		d := blockRef{key{ledger.ID(be.Uint64(b)), ledger.EntryID(be.Uint64(b[8:]))}, int64(be.Uint64(b[16:]))}
		if d.end <= end || d.end-end > maxBlock || d.end > at || i > 0 && !l.dir[i-1].less(d.key) {
			return bad("directory")
		}
		l.dir[i], end, b = d, d.end, b[layerRef:]
	}
	if end != at {
		return bad("directory")
	}
	return l, nil
}

// Blocks returns the number of blocks.
func (l *Layer) Blocks() int { return len(l.dir) }

// offset returns where a block starts; the directory follows the last one.
func (l *Layer) offset(number int) int64 {
	if number == 0 {
		return 0
	}
	return l.dir[number-1].end
}

// ReadBlock returns the runs of a block, checked. It uses buf if it is large enough.
func (l *Layer) ReadBlock(number int, buf []byte) ([]byte, error) {
	from := l.offset(number)
	n := int(l.dir[number].end - from)
	buf = slices.Grow(buf[:0], n)[:n]
	if _, err := l.src.ReadAt(buf, from); err != nil {
		return nil, fmt.Errorf("%w: index %s: %w", fault.ErrDamaged, l.Name, err)
	}
	end := n - blockTrailer
	if end < 0 || ledger.Checksum(buf[:end]) != binary.BigEndian.Uint32(buf[end:]) {
		return nil, fmt.Errorf("index %s, offset %d: %w: block of an index: checksum", l.Name, from, fault.ErrDamaged)
	}
	return buf[:end], nil
}

// find leaves in following, unless that is nil, the runs that the block has after the one that it finds.
func (l *Layer) find(id ledger.ID, entry ledger.EntryID, following *Following) (Run, bool, error) {
	want := key{id, entry}
	number := sort.Search(len(l.dir), func(i int) bool { return want.less(l.dir[i].key) }) - 1
	if number < 0 {
		return Run{}, false, nil
	}
	at, err := l.block(number)
	if err != nil {
		return Run{}, false, err
	}
	found, ok := Run{}, false
	d := at.before(want)
	for d.next() && !want.less(key{d.ledger, d.run.First}) {
		if found, ok = d.run, d.ledger == id && d.run.End() >= entry; ok {
			break
		}
	}
	if d.bad {
		return Run{}, false, fmt.Errorf("%w: index %s, block %d", fault.ErrDamaged, l.Name, number)
	}
	if ok && following != nil {
		following.decoder = d
	}
	return found, ok, nil
}

// Verify checks all blocks and returns the first error.
func (l *Layer) Verify() error {
	c := &cursor{layer: l}
	before, runs := key{}, uint64(0)
	for c.next(); !c.done; c.next() {
		at := key{c.id, c.at.First}
		if runs > 0 && !before.less(at) {
			return fmt.Errorf("%w: index %s: order", fault.ErrDamaged, l.Name)
		}
		if c.at.Index < l.low || c.at.Index > l.High {
			return fmt.Errorf("%w: index %s: proposal %d", fault.ErrDamaged, l.Name, c.at.Index)
		}
		before = at
		runs++
	}
	if c.err == nil && runs != l.Runs {
		return fmt.Errorf("%w: index %s: %d runs of %d", fault.ErrDamaged, l.Name, runs, l.Runs)
	}
	return c.err
}

// Chunks returns a function that yields the layer's file piece by piece, and then io.EOF. It verifies each block, so that
// damage is not sent to a peer, and calls damaged for one that cannot be read.
func (l *Layer) Chunks(damaged func(error)) func() ([]byte, error) {
	var buf []byte
	number := -1
	return func() (_ []byte, err error) {
		number++
		switch {
		case number > len(l.dir):
			return nil, io.EOF
		case number == len(l.dir): // directory and footer
			buf = make([]byte, l.Size-l.offset(number))
			_, err = l.src.ReadAt(buf, l.offset(number))
			return buf, err
		}
		if buf, err = l.ReadBlock(number, buf); err != nil {
			damaged(err)
			number-- // a further call must not skip it
			return nil, err
		}
		return buf[:len(buf)+blockTrailer], nil
	}
}

const (
	recentBlocks = 16 // of a layer, so that readers of different ledgers seldom evict each other's
	runsPerMark  = 16
)

// block is a cached block. Each run is encoded relative to the one before, so a search starts at a mark.
type block struct {
	number int
	marks  []blockDecoder // the first is at the start; each other has just decoded a run
}

func (l *Layer) block(number int) (*block, error) {
	slot := &l.recent[number%recentBlocks]
	if at := slot.Load(); at != nil && at.number == number {
		return at, nil
	}
	b, err := l.ReadBlock(number, nil)
	if err != nil {
		return nil, err
	}
	d := blockDecoder{b: b}
	at := &block{number, []blockDecoder{d}}
	for n := 1; d.next(); n++ {
		if n%runsPerMark == 0 {
			at.marks = append(at.marks, d)
		}
	}
	slot.Store(at)
	return at, nil
}

// before returns the last mark that has passed only runs which end before want.
func (b *block) before(want key) blockDecoder {
	later := b.marks[1:]
	return b.marks[sort.Search(len(later), func(i int) bool { return !key{later[i].ledger, later[i].run.End()}.less(want) })]
}
