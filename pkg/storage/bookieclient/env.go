package bookieclient

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// env is what all parts of a Client share: its settings, its lifetime, and the way to the bookies. It refers to none of
// the parts, and its fields do not change after Open.
type env struct {
	opts    Options
	log     *slog.Logger
	metrics *metrics

	ctx  context.Context // ends with Shutdown
	life jobs.Group

	conns    *conns
	topology *topology

	commitTime commitTime
}

// async runs f on a goroutine, even after Shutdown: its callback must be called, and never inline.
func (e *env) async(f func()) {
	if !e.life.Go(f) {
		go f()
	}
}

// pause backs off exponentially, with jitter, and returns false if ctx ends. The first retry is immediate, to follow a
// hint.
func (e *env) pause(ctx context.Context, attempt int) bool {
	return e.pauseUpTo(ctx, attempt, e.opts.RetryMax)
}

func (e *env) pauseUpTo(ctx context.Context, attempt int, most time.Duration) bool {
	if attempt < 2 {
		return ctx.Err() == nil
	}
	e.metrics.retried()
	d := e.opts.RetryMin << min(attempt-2, 16)
	if d <= 0 || d > most {
		d = most
	}
	d = d/2 + rand.N(d/2+1)
	return jobs.Pause(ctx, d) == nil
}

// orShutdown wraps an error in ledger.ErrShutdown if the client is shut down.
func (e *env) orShutdown(err error) error {
	if err != nil && e.ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ledger.ErrShutdown, err)
	}
	return err
}
