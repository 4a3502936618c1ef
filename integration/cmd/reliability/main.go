//go:build linux

// Command reliability puts clusters of real daemons through faults under a checked load; see docs/reference/reliability.md.
//
//	reliability [flags] faults|failover|upgrade
//
// Each cluster is run by a child process in namespaces of its own. It needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/netns"
)

type options struct {
	Source, Bin, From      string
	Seed                   uint64
	Scale                  float64
	Clusters               int
	Only                   string
	Patience, Limit        time.Duration
	Keep                   bool
	BookieSets, BrokerSets harness.Sets
}

func main() {
	log.SetFlags(log.Ltime)
	run := runCampaign
	if netns.Enter() {
		run = runChild
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func parseFlags() (o options) {
	flag.StringVar(&o.Source, "source", "..", "the repository")
	flag.StringVar(&o.Bin, "bin", "../bin", "directory of the built daemons")
	flag.StringVar(&o.From, "from", "ac7c5e3", "what to upgrade from: a commit, or a directory of built daemons")
	flag.Uint64Var(&o.Seed, "seed", rand.Uint64N(1e9), "chooses the faults")
	flag.Float64Var(&o.Scale, "scale", 1, "multiplies all numbers of rounds")
	flag.IntVar(&o.Clusters, "clusters", 10, "how many run side by side")
	flag.StringVar(&o.Only, "only", "", "run the scenarios whose names match this regular expression")
	flag.DurationVar(&o.Patience, "patience", 90*time.Second, "a round fails if service is not back after this time")
	flag.DurationVar(&o.Limit, "limit", 24*time.Hour, "begin no round after this time; check and report those that were run")
	flag.BoolVar(&o.Keep, "keep", false, "keep the logs of clusters that pass, too")
	flag.Var(&o.BookieSets, "bookie-set", "name=value for all bookies; repeatable")
	flag.Var(&o.BrokerSets, "broker-set", "name=value for all brokers; repeatable")
	flag.Parse()
	return o
}

func runCampaign() error {
	o := parseFlags()
	only, err := regexp.Compile(o.Only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	jobs := plan(o, flag.Arg(0), only)
	switch {
	case flag.NArg() != 1 || len(jobs) == 0 || o.Clusters < 1:
		return errors.New("nothing to run: name faults, failover or upgrade after the flags, and check -only, -scale and -clusters")
	case os.Geteuid() != 0:
		return errors.New("namespaces, TUN and loop devices need root")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "geminga-reliability-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(dir) }() // unless it has logs
	defer func() { _ = os.RemoveAll(dir + "/build") }()
	if err := build(ctx, o, jobs, dir+"/build"); err != nil {
		return err
	}
	log.Printf("seed %d, %d clusters, logs in %s", o.Seed, len(jobs), dir)
	began := time.Now()
	runJobs(ctx, o, jobs, dir)
	return report(o, jobs, time.Since(began))
}
