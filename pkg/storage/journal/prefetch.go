package journal

import (
	"sync"
	"time"
)

const (
	windowLen = 2 << 20
	// maxWindows are remembered. Readers that are further apart do not count as reading the same part of the journal.
	maxWindows = 256
	// maxWaste is how many bytes may be prefetched for each byte that is read.
	maxWaste = 4
	// Credit ends when no new window was read for so long. The next reader may want much less of each.
	creditLife = 5 * time.Second
)

// window is an aligned part of a segment.
type window struct {
	segment uint64
	offset  int64
}

// prefetcher decides when a whole window is brought into the page cache for a small read. The reader of one ledger skips the
// others' bytes, so the kernel does not read ahead for it, and asks the disk for each batch. But the readers of a topic's
// partitions together want most of a window.
type prefetcher struct {
	mu     sync.Mutex
	credit int
	moved  time.Time             // when a read last came to a new window
	known  map[window]*sync.Once // nil: it is not prefetched
	order  [maxWindows]window
	next   int
}

// before is called for a read of n bytes that ends in a window. It returns when the window's load, if any, has ended.
func (p *prefetcher) before(w window, n int, load func()) {
	if once := p.visit(w, n); once != nil {
		once.Do(load)
	}
}

// hasCredit reports whether the next new window will be prefetched.
func (p *prefetcher) hasCredit() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.credit >= windowLen
}

func (p *prefetcher) visit(w window, n int) *sync.Once {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.credit = min(p.credit+maxWaste*n, maxWindows*windowLen)
	once, known := p.known[w]
	if known {
		return once
	}
	if time.Since(p.moved) > creditLife {
		p.credit = 0
	}
	p.moved = time.Now()
	if p.credit >= windowLen {
		once = new(sync.Once)
	}
	p.credit = max(0, p.credit-windowLen) // so readers that want little of each window never save up for one
	if p.known == nil {
		p.known = map[window]*sync.Once{}
	}
	delete(p.known, p.order[p.next])
	p.known[w], p.order[p.next] = once, w
	p.next = (p.next + 1) % maxWindows
	return once
}
