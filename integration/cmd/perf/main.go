// Command perf is make perf: see docs/internals/measuring.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"geminga/integration/perf"
	"geminga/integration/perf/driver"
	"geminga/integration/perf/driver/jetstream"
	"geminga/integration/perf/driver/kafka"
	"geminga/integration/perf/driver/pulsar"
	"geminga/integration/perf/host"
	"geminga/integration/perf/report"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	signal.Ignore(syscall.SIGPIPE) // a closed pipe must not leave data and topics behind
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "perf:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args, out)
	switch {
	case err != nil:
		return err
	case o.list:
		return list(out)
	case o.draw != "":
		return draw(o.draw)
	case runtime.GOOS != "linux":
		return errors.New("measuring needs Linux")
	}
	s, err := o.series()
	if err != nil {
		return err
	}
	s.Data, err = os.MkdirTemp(o.data, "geminga-perf-")
	if err != nil {
		return fmt.Errorf("--data: %w", err)
	}
	defer func() { _ = os.RemoveAll(s.Data) }()
	s.Text, s.Report = out, report.Report{Command: commandLine(args), Machine: host.Describe(s.Data), Generator: clientVersions()}
	s.CPUs, s.Report.Pinning, err = pin(o.pin)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s. %s\n", s.Report.Machine, s.Report.Pinning)
	defer runtime.KeepAlive(collectSeldom())
	return s.Run(ctx)
}

func (o *options) series() (*perf.Series, error) {
	scenarios, err := scenario.Select(o.names, o.sets...)
	if err != nil {
		return nil, err
	}
	s := &perf.Series{
		Scenarios: scenarios, Out: o.out, Cache: o.bin, Within: o.within, Profile: o.profile, Disk: o.disk,
		Progress: progress(os.Stderr),
		Drivers: map[string]driver.Driver{
			"pulsar": pulsar.Driver{}, "kafka": kafka.Driver{}, "kafka-unsynced": kafka.Driver{Unsynced: true}, "nats": jetstream.Driver{},
		},
	}
	ours, err := target.Parse("name=Geminga", o.bin)
	if err != nil {
		return nil, fmt.Errorf("--bin: %w", err)
	}
	s.Targets = append(s.Targets, ours)
	for _, text := range o.against {
		t, err := target.Parse(text, o.bin)
		if err != nil {
			return nil, fmt.Errorf("--against %q: %w", text, err)
		}
		s.Targets = append(s.Targets, t)
	}
	if o.peers == "" {
		return s, nil
	}
	peers, err := target.Peers(o.peers)
	if err != nil {
		return nil, fmt.Errorf("--peers: %w", err)
	}
	for _, t := range peers {
		if o.warm != nil {
			t.Peer.Warm = *o.warm
		}
	}
	s.Targets = append(s.Targets, peers...)
	return s, nil
}

func list(out io.Writer) error {
	for _, group := range scenario.Groups() {
		all, err := scenario.Select([]string{group})
		if err != nil {
			return err
		}
		fmt.Fprintln(out, group)
		for _, s := range all {
			fmt.Fprintf(out, "  %-18s %s\n", s.Name, s.About)
		}
	}
	return nil
}

func draw(file string) error {
	r, err := report.Read(file)
	if err != nil {
		return err
	}
	return r.Draw(strings.TrimSuffix(file, ".json") + ".html")
}
