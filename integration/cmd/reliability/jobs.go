//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"geminga/integration/internal/netns"
	"geminga/integration/internal/workload"
)

// job is the life of one cluster. The child reads the exported fields from its standard input.
type job struct {
	Options       options
	Scenario      int // in scenarioTable
	Name, Dir     string
	FirstBin      string // the daemons that it starts with
	First, Rounds int
	End           time.Time

	done    []round
	verdict *verdict // nil: the child did not get that far
	cpu     time.Duration
	err     error
}

// event is a line of the child's standard output.
type event struct {
	Round   *round
	Verdict *verdict
}

type round struct {
	What    string
	Gap     time.Duration // the longest that a topic went without a receipt
	Backoff time.Duration // how long that topic's producer slept between attempts to reconnect
}

type verdict struct {
	Receipts, Acks int64
	Tally          workload.Tally
	Failure        string
}

func (j *job) scenario() *scenario { return &scenarioTable[j.Scenario] }

// seed depends on no other job, so that -only repeats a cluster's choices.
func (j *job) seed() uint64 { return j.Options.Seed<<32 ^ uint64(crc32.ChecksumIEEE([]byte(j.Name))) }

func plan(o options, campaign string, only *regexp.Regexp) (jobs []*job) {
	for i, s := range scenarioTable {
		if s.campaign != campaign || !only.MatchString(s.name) {
			continue
		}
		rounds := int(math.Ceil(float64(s.rounds) * o.Scale))
		for first := 0; first < rounds; first += s.perCluster {
			jobs = append(jobs, &job{
				Options: o, Scenario: i, Name: fmt.Sprintf("%s-%d", s.name, first/s.perCluster+1), FirstBin: o.Bin,
				First: first, Rounds: min(s.perCluster, rounds-first),
			})
		}
	}
	return jobs
}

func runJobs(ctx context.Context, o options, jobs []*job, dir string) {
	var running sync.WaitGroup
	slots, end := make(chan struct{}, o.Clusters), time.Now().Add(o.Limit)
	for i, j := range jobs {
		slots <- struct{}{}
		if ctx.Err() != nil || time.Now().After(end) {
			break
		}
		j.Dir, j.End = filepath.Join(dir, j.Name), end
		running.Go(func() {
			defer func() { <-slots }()
			began := time.Now()
			j.err = errors.Join(j.run(ctx), j.judge())
			if j.err != nil {
				log.Printf("%s FAILED: %v", j.Name, j.err)
				return
			}
			log.Printf("%s passed in %.0f s, %.1f s of CPU (cluster %d of %d)", j.Name, time.Since(began).Seconds(),
				j.cpu.Seconds(), i+1, len(jobs))
			if !o.Keep {
				j.err = os.RemoveAll(j.Dir)
			}
		})
	}
	running.Wait()
}

// run collects the child's events as they come, so that they outlive it.
func (j *job) run(ctx context.Context) error {
	input, err := json.Marshal(j)
	if err = errors.Join(err, os.Mkdir(j.Dir, 0o755)); err != nil {
		return err
	}
	output, err := os.Create(filepath.Join(j.Dir, "client.log"))
	if err != nil {
		return err
	}
	defer output.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.Minute + 4*j.Options.Patience
	watchdog := time.AfterFunc(silence, cancel)
	defer watchdog.Stop()
	cmd := netns.Command(ctx)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), output
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	j.collect(events, func() { watchdog.Reset(silence) })
	err = cmd.Wait()
	j.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return err
}

func (j *job) collect(events io.Reader, heard func()) {
	for decoder := json.NewDecoder(events); ; heard() {
		var e event
		if decoder.Decode(&e) != nil {
			return
		}
		j.verdict = e.Verdict
		if e.Round != nil {
			j.done = append(j.done, *e.Round)
			log.Printf("%s %d/%d: %s: gap %.2f s", j.Name, len(j.done), j.Rounds, e.Round.What, e.Round.Gap.Seconds())
		}
	}
}

func (j *job) judge() error {
	switch v := j.verdict; {
	case v == nil:
		return errors.New("ended before its messages were checked")
	case j.scenario().unsynced && v.Tally.Lost == 0:
		return fmt.Errorf("no loss was found with syncing off, so the power cuts prove nothing. %s", v.Failure)
	case j.scenario().unsynced:
		return nil
	case v.Failure != "" || v.Tally != workload.Tally{}:
		return fmt.Errorf("%+v %s", v.Tally, v.Failure)
	}
	return nil
}
