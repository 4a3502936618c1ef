package bookieclient

import (
	"sync"
	"time"
)

const (
	batchCalls = 512                   // in one request
	batchWait  = 50 * time.Millisecond // so that a request that hangs does not hold up others
)

// batcher turns concurrent calls of one key into few requests. A call is sent at once if its key has no request in flight.
// Otherwise it joins a batch, which is sent when no request is left in flight, at batchCalls calls, or after batchWait.
type batcher[K comparable, C any] struct {
	send func(key K, calls []C, ended func()) // must not block

	mu    sync.Mutex
	byKey map[K]*pendingBatch[C]
}

type pendingBatch[C any] struct {
	requests int // in flight
	calls    []C
	timer    *time.Timer
}

func (b *batcher[K, C]) add(key K, call C) {
	b.change(key, func(g *pendingBatch[C]) bool {
		g.calls = append(g.calls, call)
		return g.requests == 0 || len(g.calls) == batchCalls
	})
}

// change calls f under the lock, and sends the batch if f says so.
func (b *batcher[K, C]) change(key K, f func(*pendingBatch[C]) (send bool)) {
	b.mu.Lock()
	if b.byKey == nil {
		b.byKey = map[K]*pendingBatch[C]{}
	}
	g := b.byKey[key]
	if g == nil {
		g = &pendingBatch[C]{}
		b.byKey[key] = g
	}
	var calls []C
	switch send := f(g); {
	case len(g.calls) == 0:
		if g.requests == 0 {
			delete(b.byKey, key)
		}
	case send:
		if g.timer != nil {
			g.timer.Stop()
		}
		calls, g.calls, g.timer = g.calls, nil, nil
		g.requests++
	case g.timer == nil:
		g.timer = time.AfterFunc(batchWait, func() { b.change(key, func(*pendingBatch[C]) bool { return true }) })
	}
	b.mu.Unlock()
	if calls != nil {
		b.send(key, calls, func() {
			b.change(key, func(g *pendingBatch[C]) bool {
				g.requests--
				return g.requests == 0
			})
		})
	}
}
