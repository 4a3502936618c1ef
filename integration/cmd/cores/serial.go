package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/torture"
	"geminga/integration/perf/host"
)

// capture is some profiles of every daemon, of the same seconds.
type capture struct {
	messages float64                  // that the broker took meanwhile
	cpu      map[string]time.Duration // by daemon
}

// serial has two loads, because what a stage pays for each write or wake-up matters less at a higher rate.
func (o *options) serial(ctx context.Context) error {
	single, batches := *o, *o
	single.out, batches.out = filepath.Join(o.out, "single"), filepath.Join(o.out, "batches")
	batches.sets = append(harness.Sets{"batching=true", "window=128000"}, o.sets...)
	if err := single.profile(ctx); err != nil {
		return err
	}
	fmt.Println()
	return batches.profile(ctx)
}

func (o *options) profile(ctx context.Context) error {
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return err
	}
	lockSeconds := max(1, o.seconds/4)
	server, s, err := o.start(ctx, fmt.Sprint("env.GOMAXPROCS=", o.processors), "broker.pprofEnabled=true",
		"bookie.pprofEnabled=true",
		"topics=128", "producers=128", "consumers=8", "type=Shared", "maxMiB=4096", fmt.Sprint("duration=",
			seconds(o.seconds+lockSeconds+2)))
	if err != nil {
		return err
	}
	fmt.Printf("GOMAXPROCS=%d on %d cores: %s\n", o.processors, len(host.Cores()), s.Load())
	var busy, waiting capture
	var busyErr, waitingErr error
	var profiling sync.WaitGroup
	_, err = drive(ctx, server, s, func() {
		profiling.Go(func() { // one after the other, or the recording of waits would count as work
			busy, busyErr = o.capture(ctx, server.Daemons, o.seconds, "profile", "trace")
			waiting, waitingErr = o.capture(ctx, server.Daemons, lockSeconds, "mutex", "block")
		})
	})
	profiling.Wait()
	if err := errors.Join(err, busyErr, waitingErr, server.Stop()); err != nil {
		return err
	}
	daemons := server.Daemons.All()
	fmt.Printf("%.0f messages/s while the CPU was profiled. The profiles are in %s.\n", busy.messages/float64(o.seconds), o.out)
	return errors.Join(o.printStages(daemons, busy), o.printWaits(daemons, waiting, "mutex"),
		o.printWaits(daemons, waiting, "block"))
}

func (o *options) file(p *harness.Proc, kind string) string {
	return filepath.Join(o.out, p.Name+"."+kind)
}

func (o *options) capture(ctx context.Context, c *harness.Cluster, seconds int, kinds ...string) (capture, error) {
	before, err := used(ctx, c)
	if err != nil {
		return capture{}, err
	}
	var g errgroup.Group
	for _, p := range c.All() {
		for _, kind := range kinds {
			g.Go(func() error {
				data, err := p.Profile(ctx, kind, seconds)
				if err != nil {
					return err
				}
				return os.WriteFile(o.file(p, kind), data, 0o644)
			})
		}
	}
	if err := g.Wait(); err != nil {
		return capture{}, err
	}
	after, err := used(ctx, c)
	after.messages -= before.messages
	for name := range after.cpu {
		after.cpu[name] -= before.cpu[name]
	}
	return after, err
}

func used(ctx context.Context, c *harness.Cluster) (capture, error) {
	metrics, err := torture.Watch{HTTP: c.Brokers[0].HTTP}.Metrics(ctx)
	now := capture{metrics["pulsar_broker_message_incoming_count_total"], map[string]time.Duration{}}
	for _, p := range c.All() {
		now.cpu[p.Name] = host.NewMeter(p.PID()).Read().CPU
	}
	return now, err
}

func table(heading string) *tabwriter.Writer {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, heading)
	return w
}
