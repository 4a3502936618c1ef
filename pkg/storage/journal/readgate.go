package journal

import (
	"sync"
	"time"

	"geminga/pkg/sys/ring"
)

// The read gate keeps the reads of backlogs from filling a disk's queue, in which appends would wait behind them.
//
// It bounds the bytes that are being read at a time. The bound grows while reads wait, and shrinks whenever a write beside them
// takes much longer than writes do alone. So a fast disk is not held back, and a slow one stays busy with a short queue.
//
// The kernel's I/O priorities cannot do this. They order only the requests that the device has not taken yet, and most machines
// with NVMe or cloud volumes have no I/O scheduler.

// readGateStep is the least that may be read at a time. A disk of 125 MB/s takes 2 ms for it.
const readGateStep = 256 << 10

const (
	firstLimit, maxLimit = 2 * readGateStep, 8 << 20
	// The limit grows by one byte for so many that are read while other reads wait.
	growth = 32
	// A write is delayed if it takes this much longer than twice the usual time.
	tolerance = 3 * time.Millisecond
	// A delayed write leaves at most this share of the limit.
	mostKept = 0.75
	// The limit does not grow for this long after a delayed write.
	calm = 100 * time.Millisecond
	// A read stops counting after this long, so that one bad sector does not hold up all others.
	stuck = 250 * time.Millisecond
)

// readGate admits the reads of one disk in the order of their arrival. It is safe for concurrent use.
type readGate struct {
	mu       sync.Mutex
	limit    int
	reading  int // bytes
	waiting  ring.Queue[*turn]
	lastRead time.Time     // when one has ended
	delayed  time.Time     // when a delayed write has ended
	usual    time.Duration // of the writes beside which nothing was read
}

type turn struct {
	wanted, granted int
	admitted        chan struct{}
}

// newReadGate returns a gate that knows nothing of its disk yet.
func newReadGate() *readGate { return &readGate{limit: firstLimit} }

// Read waits for its turn, calls read, and returns how long it has waited. read may ask the disk for atOnce bytes at a time, which
// is all of them or a multiple of Step.
func (g *readGate) Read(bytes int, read func(atOnce int)) (waited time.Duration) {
	t, began := &turn{wanted: bytes, admitted: make(chan struct{})}, time.Now()
	g.mu.Lock()
	g.waiting.Push(t)
	g.admitLocked()
	g.mu.Unlock()
	<-t.admitted
	waited = time.Since(began)
	overdue := time.AfterFunc(stuck, func() { g.leave(t) })
	read(t.granted)
	if overdue.Stop() {
		g.leave(t)
	}
	return waited
}

func (g *readGate) admitLocked() {
	for g.waiting.Len() > 0 {
		t := g.waiting.Peek()
		t.granted = min(t.wanted, g.limit/readGateStep*readGateStep)
		if g.reading+t.granted > g.limit {
			return
		}
		g.reading += t.granted
		close(g.waiting.Pop().admitted)
	}
}

func (g *readGate) leave(t *turn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reading -= t.granted
	g.lastRead = time.Now()
	heldBack := g.waiting.Len() > 0 || t.granted < t.wanted
	if heldBack && g.lastRead.Sub(g.delayed) > calm {
		g.limit = min(maxLimit, g.limit+t.wanted/growth)
	}
	g.admitLocked()
}

// Wrote is called after each synced write. Reads keep twice its size, so that a consumer can overtake its producers.
func (g *readGate) Wrote(bytes int, began time.Time, took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch delayedFrom := 2*g.usual + tolerance; {
	case g.reading == 0 && g.lastRead.Before(began):
		g.usual += (min(took, delayedFrom) - g.usual) / 16 // one stall must not become the measure
	case took > delayedFrom:
		share := min(mostKept, float64(delayedFrom)/float64(took))
		g.limit = min(maxLimit, max(readGateStep, 2*bytes, int(share*float64(g.limit))))
		g.delayed = began.Add(took)
		g.admitLocked()
	}
}
