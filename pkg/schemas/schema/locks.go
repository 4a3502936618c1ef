package schema

import (
	"context"
	"sync"
)

// semaphore admits as many callers at a time as its capacity.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return unavailable(ctx.Err())
	}
}

func (s semaphore) release() { <-s }

// keyedLock admits one caller at a time for each key. The others wait as long as their context lasts.
type keyedLock[K comparable] struct {
	mu     sync.Mutex
	queues map[K]*queue
}

type queue struct {
	turn    semaphore
	callers int
}

func (l *keyedLock[K]) lock(ctx context.Context, key K) (unlock func(), err error) {
	turn := l.count(key, 1)
	if err := turn.acquire(ctx); err != nil {
		l.count(key, -1)
		return nil, err
	}
	return func() {
		turn.release()
		l.count(key, -1)
	}, nil
}

func (l *keyedLock[K]) count(key K, callers int) semaphore {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queues == nil {
		l.queues = map[K]*queue{}
	}
	q := l.queues[key]
	if q == nil {
		q = &queue{turn: make(semaphore, 1)}
		l.queues[key] = q
	}
	q.callers += callers
	if q.callers == 0 {
		delete(l.queues, key)
	}
	return q.turn
}
