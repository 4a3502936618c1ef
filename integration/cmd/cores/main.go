// Command cores is make measure WHAT=cores: it looks for what would keep one broker and three bookies from using many cores.
//
//	cores serial    locks and goroutines, under the highest rate on many topics with a high GOMAXPROCS
//	cores burst     a burst that meets daemons on one processor, beside daemons that keep all
//
// Without an argument it does both. docs/internals/measuring.md explains the figures.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/perf/driver/pulsar"
	"geminga/integration/perf/load"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

type options struct {
	bin, data, out              string
	processors, seconds, rounds int
	sets                        harness.Sets
}

func main() {
	var o options
	flag.StringVar(&o.bin, "bin", "../bin", "directory of the built daemons")
	flag.StringVar(&o.data, "data", "/var/tmp", "directory for the daemons' data")
	flag.StringVar(&o.out, "out", "../bin/cores", "directory for the profiles")
	flag.IntVar(&o.processors, "processors", 32, "GOMAXPROCS of the daemons")
	flag.IntVar(&o.seconds, "seconds", 20, "of the CPU profile; those of locks take a quarter as long")
	flag.IntVar(&o.rounds, "rounds", 3, "of the burst")
	flag.Var(&o.sets, "set", "KEY=VALUE of the load, as for make perf")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := o.run(ctx, flag.Arg(0))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cores:", err)
		os.Exit(1)
	}
}

func (o *options) run(ctx context.Context, what string) error {
	if min(o.processors, o.seconds, o.rounds) < 1 {
		return errors.New("-processors, -seconds and -rounds must be at least 1")
	}
	switch what {
	case "serial":
		return o.serial(ctx)
	case "burst":
		return o.burst(ctx)
	case "":
		if err := o.serial(ctx); err != nil {
			return err
		}
		return o.burst(ctx)
	}
	return fmt.Errorf("%q is neither serial nor burst", what)
}

// start runs one broker and three bookies for replicated-max, as changed by sets.
func (o *options) start(ctx context.Context, sets ...string) (*target.Server, *scenario.Scenario, error) {
	all, err := scenario.Select([]string{"replicated-max"}, append(sets, o.sets...)...)
	if err != nil {
		return nil, nil, err
	}
	server, err := (&target.Target{Bin: o.bin}).Start(ctx, all[0], o.data, nil)
	return server, all[0], err
}

// drive calls measuring between the warm-up and the measurement, which waits for it.
func drive(ctx context.Context, server *target.Server, s *scenario.Scenario, measuring func()) (load.Result, error) {
	r := load.Run(ctx, load.Options{
		Scenario: s, Session: pulsar.Driver{}.Session(server.Address, s), Servers: server.Meter, Measuring: measuring,
	})
	if r.Invalid != "" {
		return r, errors.New(r.Invalid)
	}
	return r, nil
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
