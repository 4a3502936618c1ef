package pulsarmove

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"geminga/pkg/migration"
	"geminga/pkg/remote/adminclient"
)

// env is what all parts of a job share. Its fields do not change after Open.
type env struct {
	opts            Options
	pulsar, geminga *cluster
	journal         *journal
	activity        *migration.Activity
}

func (en *env) names() clusterNames { return clusterNames{en.pulsar.name, en.geminga.name} }

func (en *env) other(c *cluster) *cluster {
	if c == en.pulsar {
		return en.geminga
	}
	return en.pulsar
}

func (en *env) clusterOn(s side) *cluster {
	if s == onPulsar {
		return en.pulsar
	}
	return en.geminga
}

// pause waits between two polls.
func (en *env) pause(ctx context.Context) error { return migration.Sleep(ctx, en.opts.Pause) }

// await polls pending until it returns nothing to wait for.
func (en *env) await(ctx context.Context, pending func() ([]delay, error)) error {
	stalls := newStallDetector(en.opts.Patience)
	for {
		began := time.Now()
		delays, err := pending()
		if err != nil || len(delays) == 0 {
			return err
		}
		if err := stalls.Observe(began, time.Now(), delays); err != nil {
			return err
		}
		en.activity.Begin(fmt.Sprintf("Waiting: %s (%s)", delays[0].Reason, delays[0].Subject), 0)
		if err := en.pause(ctx); err != nil {
			return err
		}
	}
}

// retryOn retries a request that fails with an HTTP status, because an earlier change may not have reached the broker yet.
func (en *env) retryOn(ctx context.Context, status int, request func() error) error {
	hasStatus := func(err error) bool { return adminclient.StatusOf(err) == status }
	return migration.Retry{Retryable: hasStatus, Interval: en.opts.Pause, MinAttempts: 5}.Do(ctx, request)
}

const requestsAtOnce = 8

// each is inParallel with its progress shown.
func each[T any](ctx context.Context, activity *migration.Activity, what string, items []T, do func(context.Context, T) error) error {
	done := activity.Begin(what, int64(len(items)))
	return inParallel(ctx, items, func(ctx context.Context, item T) error {
		defer done.Add(1)
		return do(ctx, item)
	})
}

// inParallel works on several items at a time, and stops at the first error.
func inParallel[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(requestsAtOnce)
	for _, item := range items {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return do(ctx, item)
		})
	}
	return group.Wait()
}

// runSteps stops at the first error.
func runSteps(steps []func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
