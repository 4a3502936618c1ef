package journal

import (
	"bytes"
	"math/rand"
	"testing"
)

// However the ring grows, it has the newest batch, and never the wrong bytes of an older one.
func TestTailGrowsWithItsBatches(t *testing.T) {
	const limit = 8 << 20
	rng, ring := rand.New(rand.NewSource(1)), newTail(limit)
	var written []byte
	for i := range 300 {
		n := sectorSize * (1 + rng.Intn(64))
		if i >= 200 && i%20 == 0 {
			n = 1 << 20
		}
		piece := ring.reserve(n)
		rng.Read(piece)
		ring.commit(1, int64(len(written)), piece)
		written = append(written, piece...)
		for _, off := range []int{len(written) - n, rng.Intn(len(written) - n + 1)} {
			got := make([]byte, n)
			if held := ring.read(1, int64(off), got); held && !bytes.Equal(got, written[off:off+n]) || !held && off+n == len(written) {
				t.Fatalf("after batch %d, %d bytes at %d: held %t, or wrong", i, n, off, held)
			}
		}
		if want := map[bool]int{true: firstRingSize, false: limit}[i < 200]; len(ring.ring) != want {
			t.Fatalf("after batch %d the ring has %d bytes, want %d", i, len(ring.ring), want)
		}
	}
}
