package bookiepb

import (
	"math/bits"
	"sync"
)

const (
	minPooled = 11 // 2 KiB: gRPC gives nothing smaller back
	maxPooled = 23 // 8 MiB
)

// pool is a mem.BufferPool with one size for each power of two. It does not zero buffers: users fill them before reading.
//
// gRPC's own pool has only 4, 16, 32 KiB and 1 MiB, and zeroes each buffer. A message of 33 KiB zeroes a whole MiB there,
// which took a sixth of a bookie's CPU.
type pool struct {
	bySize [maxPooled + 1]sync.Pool // of *[]byte; index n: 1 << n bytes
}

// Get implements mem.BufferPool. The buffer is not zeroed.
func (p *pool) Get(n int) *[]byte {
	size := max(minPooled, bits.Len(uint(max(n, 1)-1)))
	if size > maxPooled {
		b := make([]byte, n)
		return &b
	}
	b, ok := p.bySize[size].Get().(*[]byte)
	if !ok {
		fresh := make([]byte, n, 1<<size)
		return &fresh
	}
	*b = (*b)[:n]
	return b
}

// Put implements mem.BufferPool. Buffers of other sizes are left to the garbage collector.
func (p *pool) Put(b *[]byte) {
	size := bits.Len(uint(cap(*b))) - 1
	if size >= minPooled && size <= maxPooled && cap(*b) == 1<<size {
		p.bySize[size].Put(b)
	}
}
