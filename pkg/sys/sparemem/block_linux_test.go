package sparemem

import (
	"bytes"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

func newBlock(t *testing.T) *Block {
	t.Helper()
	pool, err := NewPool()
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(pool.Close)
	b, err := pool.New()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// sparse has pages of only zeros, and pages with a single byte at any place.
func sparse(r *rand.Rand) []byte {
	content := make([]byte, BlockSize)
	for range pages {
		content[r.IntN(BlockSize)] = byte(1 + r.IntN(255))
	}
	return content
}

// pageOut makes the kernel do what it does when memory is short.
func pageOut(memory []byte) error { return unix.Madvise(memory, unix.MADV_PAGEOUT) }

func TestHoldSucceedsExactlyIfNoByteOfItsPagesWasLost(t *testing.T) {
	b, size := newBlock(t), os.Getpagesize()
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		content := sparse(r)
		b.Reset()
		copy(b.Bytes(), content)
		for range 5 {
			b.Lend(BlockSize)
			for range 10 {
				discard(b.Bytes()[r.IntN(BlockSize/size)*size:][:size])
			}
			for range 200 {
				from := r.IntN(BlockSize)
				to := min(BlockSize, from+1+r.IntN(40_000))
				start, end := from/pageSize*pageSize, (to+pageSize-1)/pageSize*pageSize
				held := b.Hold(from, to)
				if whole := bytes.Equal(b.Bytes()[start:end], content[start:end]); held != whole {
					t.Fatalf("seed %d: Hold(%d, %d) is %t, and the pages are whole: %t", seed, from, to, held, whole)
				}
			}
		}
	}
}

func TestKernelTakesLentBlock(t *testing.T) {
	b := newBlock(t)
	for range 10 { // the kernel may pass over a page that it is busy with
		b.Reset()
		copy(b.Bytes(), bytes.Repeat([]byte{1}, BlockSize))
		b.Lend(BlockSize)
		if err := pageOut(b.Bytes()); err != nil {
			t.Skip(err)
		}
		if b.Taken() && !b.Hold(0, BlockSize) {
			return
		}
	}
	t.Error("the block is still whole")
}

func TestHeldBytesStayWhileKernelTakesWhatItCan(t *testing.T) {
	b := newBlock(t)
	if err := pageOut(b.Bytes()); err != nil {
		t.Skip(err)
	}
	var done atomic.Bool
	var kernel sync.WaitGroup
	kernel.Go(func() {
		for !done.Load() {
			_ = pageOut(b.Bytes())
		}
	})
	defer kernel.Wait()
	defer done.Store(true)
	r := rand.New(rand.NewPCG(1, 0))
	const part = 64 << 10
	content := bytes.Repeat([]byte{7}, part)
	for range 2000 {
		b.Reset()
		copy(b.Bytes(), content)
		b.Lend(part)
		from := r.IntN(part)
		if !b.Hold(from, part) {
			continue
		}
		_ = pageOut(b.Bytes())
		if !bytes.Equal(b.Bytes()[from:part], content[from:]) {
			t.Fatal("bytes that are held have changed")
		}
	}
}

func TestBlocksOfPoolDoNotOverlap(t *testing.T) {
	pool, err := NewPool()
	if err != nil {
		t.Skip(err)
	}
	defer pool.Close()
	var blocks []*Block
	for i := range 2*regionBlocks + 3 {
		b, err := pool.New()
		if err != nil {
			t.Fatal(err)
		}
		b.Bytes()[0] = byte(i)
		b.Bytes()[BlockSize-1] = byte(i)
		blocks = append(blocks, b)
	}
	for i, b := range blocks {
		if b.Bytes()[0] != byte(i) || b.Bytes()[BlockSize-1] != byte(i) {
			t.Errorf("block %d was overwritten", i)
		}
	}
}
