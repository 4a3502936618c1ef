//go:build linux

// Command outage measures how long real clients of both protocols pause during one fault in a cluster of three zones, with their
// default settings and with those of docs/operating/cloud.md. It needs root, Maven, Java and Python.
//
//	cluster.go   the hosts, the daemons and the topics     probes.go   the programs with the clients, and what they print
//	faults.go    what goes wrong                           goprobe.go  the one of them with franz-go and Pulsar's Go client
//	pauses.go    the result
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"geminga/integration/internal/netns"
)

type options struct {
	bin, work, dir, fault, variants, programs string
	duration                                  time.Duration
}

func main() {
	log.SetFlags(log.Ltime)
	if len(os.Args) > 1 && os.Args[1] == goProbeCommand {
		log.Fatal(runGoProbe(os.Args[2:]))
	}
	run := prepare
	if netns.Enter() {
		run = measure
	}
	o := &options{}
	flag.StringVar(&o.bin, "bin", "../bin", "directory of the built daemons")
	flag.StringVar(&o.work, "work", "../bin/outage", "where the clients are installed")
	flag.StringVar(&o.dir, "dir", "", "an empty directory for the logs; default: a new temporary one")
	flag.StringVar(&o.fault, "fault", "zone", "zone, owner, bookies, nearby or restart; see faults.go")
	flag.StringVar(&o.variants, "settings", "default,tuned,kernel",
		"with which each client runs; kernel is the defaults on a host that gives connections up early")
	flag.StringVar(&o.programs, "programs", "java,python,go,sarama", "those whose clients run")
	flag.DurationVar(&o.duration, "for", 5*time.Minute, "how long the fault lasts")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

// prepare installs the clients, and runs this program again in namespaces of its own.
func prepare(ctx context.Context, o *options) (err error) {
	isUnknown := func(variant string) bool { return variant != "default" && variant != "tuned" && variant != "kernel" }
	switch _, known := faults()[o.fault]; {
	case !known || slices.ContainsFunc(strings.Split(o.variants, ","), isUnknown) || flag.NArg() > 0:
		return errors.New("outage takes only flags, and only the faults and settings that -help names")
	case os.Geteuid() != 0:
		return errors.New("namespaces and TUN devices need root")
	case o.dir == "":
		o.dir, err = os.MkdirTemp("", "geminga-outage-")
	default:
		err = os.MkdirAll(o.dir, 0o755)
	}
	if err != nil {
		return err
	}
	if err := installProbes(ctx, o.work); err != nil {
		return err
	}
	log.Printf("the logs are in %s", o.dir)
	child := netns.Command(ctx, append(os.Args[1:], "-dir", o.dir)...)
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	return child.Run()
}

func measure(ctx context.Context, o *options) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := startCluster(ctx, o)
	defer c.Kill()
	if err != nil {
		return err
	}
	f, p := faults()[o.fault], newPauses(strings.Split(o.variants, ","))
	p.spared, err = c.createTopics(ctx, f)
	if err != nil {
		return err
	}
	go c.feed(ctx)
	if err := c.startProbes(ctx, p); err != nil {
		return err
	}
	if err := p.awaitSteady(ctx); err != nil {
		return fmt.Errorf("%w; see %s", err, filepath.Join(o.dir, "probe-*.log"))
	}
	log.Printf("%s, for %v", f.description, o.duration)
	p.begin()
	if err := f.cause(ctx, c, o.duration); err != nil {
		return err
	}
	p.print(os.Stdout)
	_, err = c.network.Heal()
	return errors.Join(err, ctx.Err())
}
