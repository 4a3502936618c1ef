package load

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"geminga/integration/perf/check"
	"geminga/integration/perf/driver"
	"geminga/integration/perf/host"
)

// minTick bounds the wake-ups of the pacer: above 10,000 messages a second, a tick sends several.
const minTick = 100 * time.Microsecond

type producer struct {
	index int
	send  driver.Producer
	keys  []string
	count int
	free  chan *slot // its share of the window
}

type slot struct {
	driver.Message
	due time.Duration
}

func (r *run) makeProducers(ctx context.Context) error {
	r.producers = make([]*producer, r.s.Producers)
	return r.connectAll(ctx, len(r.producers), func(i int) error {
		send, err := r.Session.Producer(i)
		if err != nil {
			return fmt.Errorf("producer %d: %w", i, err)
		}
		p := &producer{index: i, send: send, free: make(chan *slot, r.s.Window/r.s.Producers)}
		for k := range r.s.Keys {
			p.keys = append(p.keys, fmt.Sprint("device-", i*r.s.Keys+k))
		}
		for range cap(p.free) {
			p.free <- r.newSlot(p)
		}
		r.producers[i] = p
		return nil
	})
}

func (r *run) newSlot(p *producer) *slot {
	s := &slot{}
	s.Payload = make([]byte, r.s.Size)
	s.Done = func(err error) {
		if err != nil {
			r.fail(fmt.Errorf("a send failed: %w", err))
			return
		}
		r.receipt.Record(p.index, r.now()-s.due)
		r.published.Add(1)
		p.free <- s
	}
	return s
}

// take waits for room in the window. It returns nil if ctx ends first.
func (p *producer) take(ctx context.Context) *slot {
	if ctx.Err() != nil {
		return nil
	}
	if len(p.free) > 0 {
		return <-p.free
	}
	select {
	case s := <-p.free:
		return s
	case <-ctx.Done():
		return nil
	}
}

func (r *run) send(p *producer, s *slot, due time.Duration) {
	k := p.count % len(p.keys)
	s.due, s.Key, s.Partition = due, p.keys[k], (p.index+k)%r.s.Consumers
	r.payloads.Fill(s.Payload, check.Stamp{Key: uint32(p.index*len(p.keys) + k), Seq: uint64(p.count / len(p.keys)), Due: due})
	p.count++
	r.sent.Add(1)
	p.send(&s.Message)
}

// publish sends the scenario's load for a time, but no more than limit messages.
func (r *run) publish(ctx context.Context, d time.Duration, limit int64) (unsent int64) {
	if r.s.Rate == 0 {
		r.flood(ctx, d, limit)
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, withGrace(d))
	defer cancel()
	return r.pace(ctx, min(limit, int64(math.Ceil(d.Seconds()*float64(r.s.Rate)))))
}

// withGrace is how long the messages of d may take at a fixed rate.
func withGrace(d time.Duration) time.Duration { return d + max(d/20, 250*time.Millisecond) }

func (r *run) flood(ctx context.Context, d time.Duration, limit int64) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	var taken atomic.Int64
	var wg sync.WaitGroup
	for _, p := range r.producers {
		wg.Go(func() {
			for taken.Add(1) <= limit {
				s := p.take(ctx)
				if s == nil {
					return
				}
				r.send(p, s, r.now())
			}
		})
	}
	wg.Wait()
}

// pace gives each message a time in advance, and the producers take turns. A stall does not move the times of the
// messages behind it, so it counts for each of them.
func (r *run) pace(ctx context.Context, n int64) (unsent int64) {
	gap, start := time.Second/time.Duration(r.s.Rate), r.now()
	ticker, err := host.NewTicker(max(gap, minTick))
	if err != nil {
		r.fail(err)
		return n
	}
	defer ticker.Close()
	ticks := make([]byte, 8)
	for i := range n {
		due := start + time.Duration(i)*gap
		for r.now() < due {
			if _, err := ticker.Read(ticks); err != nil {
				r.fail(err)
				return n - i
			}
		}
		p := r.producers[i%int64(len(r.producers))]
		s := p.take(ctx)
		if s == nil {
			return n - i
		}
		r.lateness.Record(0, r.now()-due)
		r.send(p, s, due)
	}
	return 0
}
