package metagroup

import (
	"context"
	"sync"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/sys/jobs"
)

// verifier shares leadership checks between concurrent readers. Each waits for the next round to begin, because a round in
// progress may predate a commit that the reader must see.
type verifier struct {
	ask  func(context.Context) error
	ctx  context.Context
	stop context.CancelFunc
	life jobs.Group

	mu      sync.Mutex
	running bool
	next    *round // nil if no reader waits
}

type round struct {
	done chan struct{}
	err  error
}

func newVerifier(ask func(context.Context) error) *verifier {
	ctx, cancel := context.WithCancel(context.Background())
	return &verifier{ask: ask, ctx: ctx, stop: cancel}
}

// Verify returns nil when leadership was confirmed after the call began.
func (v *verifier) Verify(ctx context.Context) error {
	v.mu.Lock()
	if v.next == nil {
		v.next = &round{done: make(chan struct{})}
	}
	mine := v.next
	if !v.running {
		v.running = v.life.Go(v.run)
	}
	v.mu.Unlock()
	select {
	case <-mine.done:
		return mine.err
	case <-ctx.Done():
		return ctx.Err()
	case <-v.ctx.Done():
		return fault.ErrStopped
	}
}

func (v *verifier) run() {
	for {
		v.mu.Lock()
		r := v.next
		v.next, v.running = nil, r != nil
		v.mu.Unlock()
		if r == nil {
			return
		}
		r.err = v.ask(v.ctx)
		close(r.done)
	}
}

func (v *verifier) close() {
	v.stop()
	v.life.Finish()
}
