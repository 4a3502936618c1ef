package journal

import (
	"hash/crc32"
	"slices"
	"sync"
)

const (
	blockLen = 8 << 10
	// blockSumsBytes is the memory of one generation of blockSums: enough for 6 GiB of full proposals.
	blockSumsBytes = 4 << 20
)

// blocks lets a piece of a record be read and verified without the rest. The file has only the whole record's checksum, so these
// are made in memory from a record that has passed it.
type blocks struct {
	length uint32   // of the record's data
	pieces []Piece  // if it is pruned
	sums   []uint32 // of each blockLen of the data
}

func blocksOf(k *RecordCopy) *blocks {
	b := &blocks{length: uint32(len(k.Data)), pieces: k.Pieces, sums: make([]uint32, 0, (len(k.Data)+blockLen-1)/blockLen)}
	for block := range slices.Chunk(k.Data, blockLen) {
		b.sums = append(b.sums, crc32.Checksum(block, castagnoli()))
	}
	return b
}

// around widens a range of the data to whole blocks.
func (b *blocks) around(from, to int) (start, end int) {
	return from / blockLen * blockLen, min(int(b.length), (to+blockLen-1)/blockLen*blockLen)
}

// footprint is about the memory of b and of its place in a map.
func (b *blocks) footprint() int { return 160 + 8*len(b.pieces) + 4*len(b.sums) }

// blockSums has the blocks of records that were read lately. A Place is never written twice, so they cannot go stale.
type blockSums struct {
	scratch sync.Pool // *[]byte, for whole records

	mu           sync.Mutex
	newer, older map[Place]*blocks
	bytes        int // of newer
}

func (s *blockSums) get(p Place) *blocks {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.newer[p]; b != nil {
		return b
	}
	return s.older[p]
}

func (s *blockSums) put(p Place, b *blocks) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil || s.bytes >= blockSumsBytes {
		s.newer, s.older, s.bytes = map[Place]*blocks{}, s.newer, 0
	}
	s.newer[p] = b
	s.bytes += b.footprint()
}

// smallIn reports whether the blocks of a piece are much smaller than its record.
func (p Piece) smallIn(record Place) bool {
	return 2*(uint64(p.Length)+blockLen) <= uint64(record.Length)
}

// readSmall reads only the blocks of a piece if their sums are known. Otherwise, or if they are wrong, it reads the whole record.
func (g *Group) readSmall(index uint64, p Place, piece Piece, buf []byte) ([]byte, error) {
	known := &g.j.blocks
	if b := known.get(p); b != nil {
		if data, err := g.j.readBlocks(p, b, piece, buf); data != nil || err != nil {
			return data, g.annotate(index, err)
		}
	}
	scratch, _ := known.scratch.Get().(*[]byte)
	if scratch == nil {
		scratch = new([]byte)
	}
	defer known.scratch.Put(scratch)
	h, record, err := g.read(index, p, *scratch)
	if err != nil {
		return nil, err
	}
	*scratch = record
	k := h.toCopy(record)
	known.put(p, blocksOf(&k))
	data, ok := k.Piece(piece)
	if !ok {
		return nil, ErrNotFound
	}
	return append(buf[:0], data...), nil
}

// readBlocks returns nil without an error if a block has changed.
func (j *Journal) readBlocks(p Place, b *blocks, piece Piece, buf []byte) ([]byte, error) {
	from, ok := piece.within(b.pieces, int(b.length))
	if !ok {
		return nil, ErrNotFound
	}
	to := from + int(piece.Length)
	start, end := b.around(from, to)
	size := end - start
	buf = slices.Grow(buf[:0], size)[:size]
	if err := j.readFile(p, recordHeaderLen+int64(start), buf); err != nil {
		return nil, err
	}
	for at := 0; at < size; at += blockLen {
		if crc32.Checksum(buf[at:min(size, at+blockLen)], castagnoli()) != b.sums[(start+at)/blockLen] {
			return nil, nil
		}
	}
	j.metrics.read(false)
	return buf[from-start : to-start], nil
}
