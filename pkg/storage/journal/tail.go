package journal

import (
	"sort"
	"sync"

	"geminga/pkg/storage/vfs"
)

// tail is a ring with the journal's newest bytes, and also its write buffer. The writer reserves a piece, encodes and
// writes a batch, and commits it; only then can readers see it. They copy under the read lock, as the ring is overwritten.
//
// The ring grows with the batches. The first touch of a huge page can stall the writer for milliseconds, which small batches
// would meet again and again in a large ring.
type tail struct {
	limit int

	mu    sync.RWMutex
	ring  []byte
	next  int    // where the next piece begins
	spans []span // what can be read, oldest first, which is also ascending by (segment, off)
}

// span says that ring[at:at+n] holds a segment's bytes from off on.
type span struct {
	segment uint64
	off     int64
	at, n   int
}

const (
	firstRingSize  = 2 << 20
	batchesPerRing = 16
)

func newTail(limit int) *tail {
	return &tail{limit: limit, ring: vfs.Aligned(min(limit, firstRingSize))}
}

// reserve returns n bytes for a batch, aligned for vfs.File.WriteDirect as long as all n are multiples of its alignment.
// One that would take more than half of the limit gets memory of its own, and is not kept.
func (t *tail) reserve(n int) []byte {
	if n > t.limit/2 {
		return vfs.Aligned(n)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if size := len(t.ring); size < t.limit && n > size/batchesPerRing {
		for size < n*batchesPerRing {
			size *= 4
		}
		t.ring, t.next, t.spans = vfs.Aligned(min(size, t.limit)), 0, nil
	}
	if t.next+n > len(t.ring) {
		for len(t.spans) > 0 && t.spans[0].at >= t.next {
			t.spans = t.spans[1:]
		}
		t.next = 0
	}
	t.evictLocked(t.next, t.next+n)
	return t.ring[t.next : t.next+n : t.next+n]
}

// evictLocked takes ring[from:to] away from the oldest spans.
func (t *tail) evictLocked(from, to int) {
	for len(t.spans) > 0 {
		s := &t.spans[0]
		if s.at >= to || s.at+s.n <= from {
			return
		}
		if s.at+s.n > to && s.at >= from {
			cut := to - s.at
			s.at, s.off, s.n = s.at+cut, s.off+int64(cut), s.n-cut
			return
		}
		t.spans = t.spans[1:]
	}
}

// commit makes the piece reserved last readable.
func (t *tail) commit(segment uint64, off int64, piece []byte) {
	if len(piece) > t.limit/2 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	at := t.next
	t.next += len(piece)
	if k := len(t.spans); k > 0 {
		s := &t.spans[k-1]
		if s.segment == segment && s.off+int64(s.n) == off && s.at+s.n == at {
			s.n += len(piece)
			return
		}
	}
	t.spans = append(t.spans, span{segment: segment, off: off, at: at, n: len(piece)})
}

// read fills dst with the segment's bytes from off on, and reports whether they were here.
func (t *tail) read(segment uint64, off int64, dst []byte) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	i := sort.Search(len(t.spans), func(i int) bool {
		s := &t.spans[i]
		return s.segment > segment || s.segment == segment && s.off > off
	}) - 1
	if i < 0 {
		return false
	}
	s := &t.spans[i]
	if s.segment != segment || off+int64(len(dst)) > s.off+int64(s.n) {
		return false
	}
	from := s.at + int(off-s.off)
	copy(dst, t.ring[from:from+len(dst)])
	return true
}
