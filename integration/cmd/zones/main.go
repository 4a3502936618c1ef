//go:build linux

// Command zones runs a cluster in three zones with every feature on, upgrades it, and takes zones away under a checked load.
// See docs/reference/reliability.md. It needs root.
//
//	cluster.go    the hosts, daemons and settings         history.go   what was sent, and what each reader must get
//	schedule.go   the phases and the faults               replay.go    readers that start at the beginning, and the restore
//	load.go       topics, ACLs and the set of clients     pauses.go    how long each client makes no progress
//	kafka.go, pulsar.go, scalable.go   the clients        levels.go    memory, goroutines, files, keys and objects
//	balancer.go   the address of Apache's Pulsar client   violations.go, compacted.go   the verdict; the compacted view
package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/netns"
)

type options struct {
	source, bin, from, dir  string
	duration, patience      time.Duration
	control, defaultClients bool
	bookieSets, brokerSets  harness.Sets
}

func main() {
	log.SetFlags(log.Ltime)
	run := prepare
	if netns.Enter() {
		runtime.GOMAXPROCS(1) // idle threads that look for work would cost more than the load does
		run = runCampaign
	}
	if err := run(parseFlags()); err != nil {
		log.Fatal(err)
	}
}

func parseFlags() *options {
	o := &options{}
	flag.StringVar(&o.source, "source", "..", "the repository")
	flag.StringVar(&o.bin, "bin", "../bin", "directory of the built daemons")
	flag.StringVar(&o.from, "from", "9466cf4", "what to upgrade from: a commit, or a directory of built daemons")
	flag.StringVar(&o.dir, "dir", "", "an empty directory for the logs; default: a new temporary one")
	flag.DurationVar(&o.duration, "for", time.Hour, "how long the load runs; a run that is too short for all phases takes longer")
	flag.DurationVar(&o.patience, "patience", 2*time.Minute, "it is a violation if service is not back after this time")
	flag.BoolVar(&o.control, "control", false, "let the clients make mistakes, and fail unless the checks find each kind")
	flag.BoolVar(&o.defaultClients, "default-clients", false, "leave the clients' timeouts at their defaults")
	flag.Var(&o.bookieSets, "bookie-set", "name=value for all bookies; repeatable")
	flag.Var(&o.brokerSets, "broker-set", "name=value for all brokers; repeatable")
	flag.Parse()
	return o
}

// retention is that of all topics and backups. It is short enough for the stored data to level off early in the run.
func (o *options) retention() time.Duration {
	return min(max(o.duration/12, time.Minute), 5*time.Minute).Round(time.Minute)
}

// prepare builds the older daemons, and runs this program again in namespaces of its own.
func prepare(o *options) (err error) {
	switch {
	case flag.NArg() > 0:
		return errors.New("zones takes only flags")
	case os.Geteuid() != 0:
		return errors.New("namespaces and TUN devices need root")
	case o.dir == "":
		o.dir, err = os.MkdirTemp("", "geminga-zones-")
	default:
		o.dir, err = filepath.Abs(o.dir)
	}
	build := filepath.Join(o.dir, "build")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(build, 0o755); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(build) }()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	from, err := harness.BuildOlder(ctx, o.source, o.from, build)
	if err != nil {
		return err
	}
	log.Printf("the logs are in %s", o.dir)
	// The child and the daemons inherit this thread's priority, so that other work on the machine adds little to the pauses.
	runtime.LockOSThread()
	if err := syscall.Setpriority(syscall.PRIO_PROCESS, 0, -10); err != nil {
		log.Printf("the campaign runs at the normal priority: %v", err)
	}
	child := netns.Command(ctx, append(os.Args[1:], "-dir", o.dir, "-from", from)...)
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	return child.Run()
}
