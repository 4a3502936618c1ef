package sharedbuf

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"geminga/pkg/sys/invariant"
)

// Buffer implements ledger.Owner. Any goroutine may retain and release it. Both do nothing to a nil Buffer.
type Buffer struct {
	data []byte
	pool *sync.Pool
	refs atomic.Int32
}

// pools has one for each size. There are four sizes between two powers of two, so at most a fifth of a buffer is unused.
var pools [4 * bits.UintSize]sync.Pool //nolint:gochecknoglobals // free memory belongs to the process

// Get returns a buffer with room for size bytes, and one reference.
func Get(size int) *Buffer {
	size = max(size, 128) - 1
	shift := bits.Len(uint(size)) - 3
	steps := size >> shift // from 4 to 7
	pool := &pools[4*shift+steps-4]
	b, _ := pool.Get().(*Buffer)
	if b == nil {
		b = &Buffer{data: make([]byte, (steps+1)<<shift), pool: pool}
	}
	b.refs.Store(1)
	return b
}

// Bytes returns all of the buffer. It is not cleared between uses.
func (b *Buffer) Bytes() []byte { return b.data }

// Retain adds a reference.
func (b *Buffer) Retain() {
	if b != nil && b.refs.Add(1) <= 1 {
		invariant.Broken("sharedbuf: retained after the last release")
	}
}

// Release gives a reference back.
func (b *Buffer) Release() {
	if b == nil {
		return
	}
	switch refs := b.refs.Add(-1); {
	case refs < 0:
		invariant.Broken("sharedbuf: released too often")
	case refs == 0:
		if invariant.Enabled {
			clear(b.data)
		}
		b.pool.Put(b)
	}
}
