package sparemem

import (
	"slices"
	"sync/atomic"
	"unsafe"
)

// BlockSize is that of a huge page, which costs one page fault instead of 512.
const BlockSize = 2 << 20

const (
	pageSize     = 4096 // a larger page is lost or kept as a whole, so this fits every machine
	pages        = BlockSize / pageSize
	wordsPerPage = pageSize / 8
	onlyZeros    = -1
)

// Block is filled once, and then lent and held in turns until Reset.
type Block struct {
	data    []byte
	sealed  bool
	lent    bool
	held    [pages]bool  // since the last Lend
	witness [pages]int16 // a word of the page that is not zero, or onlyZeros
}

// Bytes returns all of the block. After Lend, only what Hold has granted may be read, and nothing may be written.
func (b *Block) Bytes() []byte { return b.data }

// Lend lets the kernel take the block. Its first used bytes must have been written since Reset.
func (b *Block) Lend(used int) {
	if !b.sealed {
		b.sealed = true
		for page := range (used + pageSize - 1) / pageSize {
			b.witness[page] = int16(slices.IndexFunc(b.words(page), func(word uint64) bool { return word != 0 }))
		}
	}
	b.lent = true
	_ = lend(b.data) // NewPool has seen it work, and a failure only keeps the memory from others
	for page, held := range b.held {
		if held { // lending has made the page look unused, so the kernel would take it before colder ones
			atomic.LoadUint64(&b.words(page)[0])
		}
	}
	clear(b.held[:])
}

// Hold takes bytes back until the next Lend. It reports false if the kernel has taken any of them.
func (b *Block) Hold(from, to int) bool {
	if !b.lent {
		return true
	}
	// Reading first spares a page that is gone the fault which would bring an empty one. Also, the processor overlaps these reads.
	for page := from / pageSize; page*pageSize < to; page++ {
		if word := b.unheldWitness(page); word != nil && atomic.LoadUint64(word) == 0 {
			return false
		}
	}
	for page := from / pageSize; page*pageSize < to; page++ {
		if word := b.unheldWitness(page); word != nil && atomic.AddUint64(word, 0) == 0 {
			return false
		}
		b.held[page] = true
	}
	return true
}

// Taken reports that the first page is gone, as far as the kernel tells. Unlike Hold, it does not make the block look used.
func (b *Block) Taken() bool { return b.lent && !resident(b.data[:pageSize]) }

// unheldWitness returns nil for a page that is held already, or that loses nothing if it is taken.
func (b *Block) unheldWitness(page int) *uint64 {
	if b.held[page] || b.witness[page] == onlyZeros {
		return nil
	}
	return &b.words(page)[b.witness[page]]
}

// Reset makes the block ready to be filled again. Each page is taken back by the first write to it.
func (b *Block) Reset() {
	b.sealed = false
	b.lent = false
}

// Discard gives the memory to the kernel at once. Reset must follow before the next use.
func (b *Block) Discard() { discard(b.data) }

func (b *Block) words(page int) []uint64 {
	return unsafe.Slice((*uint64)(unsafe.Pointer(&b.data[page*pageSize])), wordsPerPage) //nolint:gosec // a page is aligned
}
