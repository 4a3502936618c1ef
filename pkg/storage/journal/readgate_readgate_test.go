package journal

import (
	"slices"
	"sync"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

// disk transfers requests in the order of their arrival, and answers each after a further latency.
type disk struct {
	rate    float64 // bytes a second
	latency time.Duration

	mu        sync.Mutex
	busyUntil time.Time
	read      int
}

func (d *disk) transfer(read, written int) {
	d.mu.Lock()
	wait := max(0, time.Until(d.busyUntil)) + time.Duration(float64(read+written)/d.rate*float64(time.Second))
	d.busyUntil = time.Now().Add(wait)
	d.read += read
	d.mu.Unlock()
	<-time.After(wait + d.latency)
}

// writeFor returns the sorted times of its writes.
func writeFor(length time.Duration, g *readGate, d *disk, size int) (took []time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); <-time.After(3 * time.Millisecond) {
		began := time.Now()
		d.transfer(0, size)
		g.Wrote(size, began, time.Since(began))
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took
}

func readFor(length time.Duration, g *readGate, d *disk) {
	const record = 1 << 20
	for end := time.Now().Add(length); time.Now().Before(end); {
		g.Read(record, func(atOnce int) {
			for left := record; left > 0; left -= atOnce {
				d.transfer(min(left, atOnce), 0)
			}
		})
	}
}

func TestWritesStayQuickWhileReadsUseMostOfTheDisk(t *testing.T) {
	const length = 10 * time.Second
	for name, c := range map[string]struct {
		disk           *disk
		readers, write int
		share          float64 // of the disk's rate that reads must get
	}{
		"a cloud volume":   {&disk{rate: 125e6, latency: 500 * time.Microsecond}, 12, 10 << 10, 0.75},
		"120 readers":      {&disk{rate: 125e6, latency: 500 * time.Microsecond}, 120, 10 << 10, 0.75},
		"a distant volume": {&disk{rate: 200e6, latency: 8 * time.Millisecond}, 12, 10 << 10, 0.75},
		"NVMe":             {&disk{rate: 3e9, latency: 100 * time.Microsecond}, 12, 10 << 10, 0.95},
		"large writes":     {&disk{rate: 125e6, latency: 500 * time.Microsecond}, 12, 2 << 20, 0.55},
	} {
		bubble.Test(t, func(t *testing.T) {
			g := newReadGate()
			alone := writeFor(length, g, c.disk, c.write)[0]
			var readers sync.WaitGroup
			began := time.Now()
			for range c.readers {
				readers.Go(func() { readFor(length, g, c.disk) })
			}
			took := writeFor(length, g, c.disk, c.write)
			readers.Wait()
			p99, share := took[len(took)*99/100], float64(c.disk.read)/time.Since(began).Seconds()/c.disk.rate
			if p99 > 3*alone+2*tolerance || share < c.share {
				t.Errorf("%s: writes take %v alone and %v beside reads, which get %.2f of the disk", name, alone, p99, share)
			}
		})
	}
}

func TestAHungReadHoldsOthersUpOnlyForAWhile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newReadGate()
		var hung sync.WaitGroup
		hung.Go(func() { g.Read(maxLimit, func(int) { <-time.After(72 * time.Hour) }) })
		<-time.After(time.Millisecond)
		if waited := g.Read(readGateStep, func(int) {}); waited != stuck-time.Millisecond {
			t.Errorf("it has waited for %v", waited)
		}
		hung.Wait()
		if g.reading != 0 {
			t.Errorf("%d bytes count as being read", g.reading)
		}
	})
}
