// Package load runs one scenario once against one server, checks every delivery, and measures.
package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"geminga/integration/perf/check"
	"geminga/integration/perf/driver"
	"geminga/integration/perf/host"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/stats"
)

const (
	// linger keeps the consumers after the last delivery, for a duplicate of it and for their acknowledgements.
	linger = 150 * time.Millisecond
	poll   = 5 * time.Millisecond
)

var errStalled = errors.New("no progress")

// Options say what to run. The last four may be nil.
type Options struct {
	Scenario *scenario.Scenario
	Session  driver.Session
	Servers  *host.Meter
	Disk     host.Disk

	Restart   func(ctx context.Context, turn int) error // restarts one daemon
	Count     func() host.Events                        // what the daemons count themselves
	Measuring func()                                    // called when the warm-up is over
	Progress  func(text string)
}

type run struct {
	Options
	s        *scenario.Scenario
	began    time.Time
	fail     context.CancelCauseFunc
	payloads *check.Payloads

	producers     []*producer
	subscriptions []*subscription // those that join late come last

	sent, published, connected  atomic.Int64
	receipt, endToEnd, lateness stats.Recorder
}

// Run returns in bounded time, even if the server hangs and the client library with it.
func Run(ctx context.Context, o Options) Result {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	r := &run{Options: o, s: o.Scenario, began: time.Now(), fail: fail, payloads: check.NewPayloads(o.Scenario.Size)}
	r.makeSubscriptions()
	measured, closed := make(chan Result, 1), make(chan error, 1)
	go func() {
		var res Result
		if err := r.phases(ctx, &res); err != nil {
			fail(err)
		}
		measured <- res
		closed <- r.close(context.WithoutCancel(ctx))
	}()
	res := r.watch(ctx, measured)
	failure := context.Cause(ctx)
	for _, sub := range r.subscriptions {
		sub.check.AddTo(&res.Check, r.published.Load())
	}
	if failure != nil && !errors.Is(failure, errStalled) {
		res.Check.Missing = 0 // nobody waited for them
	}
	if err := errors.Join(failure, res.Check.Err()); err != nil {
		res.Invalid = err.Error()
	}
	var err error
	select {
	case err = <-closed:
	case <-time.After(r.s.Timeout):
		err = context.DeadlineExceeded
	}
	if err != nil {
		res.Notes = append(res.Notes, fmt.Sprintf("Topics named perf-… may be left: %.300v.", err))
	}
	return res
}

// watch waits for the result, and fails the run when nothing moves.
func (r *run) watch(ctx context.Context, measured <-chan Result) Result {
	tick := time.NewTicker(min(time.Second, r.s.Timeout/2))
	defer tick.Stop()
	last, moved := int64(0), time.Now()
	for {
		select {
		case res := <-measured:
			return res
		case <-tick.C:
		}
		if ctx.Err() != nil {
			return Result{}
		}
		published, delivered := r.published.Load(), r.delivered()
		if n := published + delivered + r.connected.Load(); n != last {
			last, moved = n, time.Now()
		} else if time.Since(moved) > r.s.Timeout {
			r.fail(fmt.Errorf("%w for %v; %d of %d messages have a receipt", errStalled, r.s.Timeout, published, r.sent.Load()))
		}
		if r.Progress != nil {
			r.Progress(fmt.Sprintf("%.0f s, %d published, %d delivered", r.now().Seconds(), published, delivered))
		}
	}
}

func (r *run) now() time.Duration { return time.Since(r.began) }

func (r *run) phases(ctx context.Context, res *Result) (err error) {
	res.Version, err = r.Session.Open(ctx)
	if err != nil {
		return fmt.Errorf("making the topics: %w", err)
	}
	live := r.subscriptions[:r.s.Subscriptions]
	for _, sub := range live {
		if err := r.connect(ctx, sub.consumers); err != nil {
			return err
		}
	}
	if err := r.makeProducers(ctx); err != nil {
		return err
	}
	r.flood(ctx, 24*time.Hour, int64(r.s.Backlog))
	r.drain(ctx, live)
	r.publish(ctx, r.s.Warmup, r.s.MaxMessages()/4)
	r.drain(ctx, live)
	if ctx.Err() == nil {
		r.measure(ctx, res)
		sleep(ctx, linger)
	}
	return nil
}

func (r *run) measure(ctx context.Context, res *Result) {
	runtime.GC()
	r.takeLatencies(&Result{})
	stopCounting := r.StartCounting()
	if r.Measuring != nil {
		r.Measuring()
	}
	entries, switches, gcs, stolen := r.Session.Entries(), r.Servers.Switches(), collections(), host.Stolen()
	discarded := r.Disk.DiscardedMiB()
	start, stopSampling := r.now(), r.startSampling()

	var events sync.WaitGroup
	publishing, published := context.WithTimeout(ctx, r.s.Duration)
	res.CatchUp = make([]float64, len(r.s.Join))
	for i, at := range r.s.Join {
		events.Go(func() {
			sleep(publishing, at)
			res.CatchUp[i] = r.join(ctx, r.subscriptions[r.s.Subscriptions+i]).Seconds()
		})
	}
	events.Go(func() { res.Restarts = r.restarts(ctx, publishing) })
	res.Unsent = r.publish(ctx, r.s.Duration, r.s.MaxMessages())
	published()
	r.drain(ctx, nil)
	res.PublishSeconds = (r.now() - start).Seconds()
	r.drain(ctx, r.subscriptions[:r.s.Subscriptions])
	delivered := r.now() - start
	r.drain(ctx, r.subscriptions)
	samples := stopSampling()
	res.Entries, res.Switches, res.GeneratorGCs = r.Session.Entries()-entries, r.Servers.Switches()-switches, collections()-gcs
	res.Stolen, res.Discarded = host.Stolen()-stolen, r.Disk.DiscardedMiB()-discarded
	res.Events = stopCounting()
	events.Wait()

	r.summarize(res, samples)
	r.takeLatencies(res)
	if ctx.Err() != nil {
		return
	}
	res.Behind = r.s.Rate > 0 && delivered > withGrace(r.s.Duration)
	if res.Behind {
		res.Notes = append(res.Notes, "It was behind the rate at the end of a round, so its latencies may grow in a longer run.")
	}
	for i, at := range r.s.Join {
		if at.Seconds()+res.CatchUp[i] > res.PublishSeconds {
			res.Notes = append(res.Notes,
				fmt.Sprintf("The subscription that joined at %v caught up only after the producers had stopped.", at))
		}
	}
}

// StartCounting counts events until stop. Asking the daemons for theirs adds nothing to the kernel's.
func (o *Options) StartCounting() (stop func() host.Events) {
	if o.Count == nil || o.Scenario.Restart.Daemons() { // the counters end with a process
		return func() host.Events { return nil }
	}
	told, seen, flushes := o.Count(), o.Servers.Events(), o.Disk.Flushes()
	return func() host.Events {
		events := o.Servers.Events().Since(seen)
		events[host.Flushes] = o.Disk.Flushes() - flushes
		maps.Copy(events, o.Count().Since(told))
		return events
	}
}

func (r *run) takeLatencies(res *Result) {
	res.Publish, res.EndToEnd, res.Lateness = r.receipt.Take(), r.endToEnd.Take(), r.lateness.Take()
}

// drain waits for all receipts, and until the subscriptions have everything.
func (r *run) drain(ctx context.Context, subscriptions []*subscription) {
	await(ctx, func() bool { return r.published.Load() >= r.sent.Load() })
	for _, sub := range subscriptions {
		await(ctx, func() bool { return sub.check.Delivered() >= r.sent.Load() })
	}
}

func (r *run) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.s.Timeout)
	defer cancel()
	disconnect(r.consumers())
	return r.Session.Close(ctx)
}

// connectAll makes n clients, some at a time, as independent machines would.
func (r *run) connectAll(ctx context.Context, n int, connect func(i int) error) error {
	g, failed := errgroup.WithContext(ctx)
	g.SetLimit(32)
	for i := 0; i < n && failed.Err() == nil; i++ {
		g.Go(func() error {
			defer r.connected.Add(1)
			return connect(i)
		})
	}
	return cmp.Or(g.Wait(), ctx.Err())
}

func collections() int64 {
	var gc debug.GCStats
	debug.ReadGCStats(&gc)
	return gc.NumGC
}

func await(ctx context.Context, done func() bool) {
	for !done() && ctx.Err() == nil {
		sleep(ctx, poll)
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
