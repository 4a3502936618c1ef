package kafka

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// nearbyBudget bounds the records that wait for the Fetch requests of one connection to the size of one answer. Partitions get
// their share in the order in which they ask, so those with a backlog take turns. A nil one has nothing to drop.
type nearbyBudget struct {
	bytes *semaphore.Weighted

	mu    sync.Mutex
	ready map[*nearbyStream]int // streams with a result, and how many Fetch requests in a row have not asked for it
}

// maxUnasked is after how many Fetch requests a result is dropped that none of them has asked for. The consumer has then paused
// the partition or given it up, and the other partitions may need the room.
const maxUnasked = 8

func newNearbyBudget() *nearbyBudget {
	return &nearbyBudget{bytes: semaphore.NewWeighted(maxFetch), ready: map[*nearbyStream]int{}}
}

// reserve waits for room, and calls lacksRoom before it does. A result that is larger than the budget takes all of it.
func (b *nearbyBudget) reserve(ctx context.Context, bytes int, lacksRoom func()) (reserved int64, _ error) {
	reserved = int64(min(bytes, maxFetch))
	if b.bytes.TryAcquire(reserved) {
		return reserved, nil
	}
	lacksRoom()
	if err := b.bytes.Acquire(ctx, reserved); err != nil {
		return 0, err
	}
	return reserved, nil
}

// keep notes that a stream has a result which is new, or which a Fetch has asked for and had no room for.
func (b *nearbyBudget) keep(s *nearbyStream) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ready[s] = 0
}

func (b *nearbyBudget) release(s *nearbyStream, reserved int64) {
	b.bytes.Release(reserved)
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.ready, s)
}

// endFetch drops the results that the consumer no longer asks for.
func (b *nearbyBudget) endFetch() {
	if b == nil {
		return
	}
	var unwanted []*nearbyStream
	b.mu.Lock()
	for s := range b.ready {
		b.ready[s]++
		if b.ready[s] > maxUnasked {
			unwanted = append(unwanted, s)
		}
	}
	b.mu.Unlock()
	for _, s := range unwanted {
		s.discard()
	}
}
