//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime"
	"strings"
	"time"
)

func runChild() error {
	runtime.GOMAXPROCS(1) // idle threads that look for work would cost more than the load does
	var j job
	if err := json.NewDecoder(os.Stdin).Decode(&j); err != nil {
		return err
	}
	var v verdict
	events := json.NewEncoder(os.Stdout)
	if err := runCluster(&j, events, &v); err != nil {
		log.Print(err)
		v.Failure, _, _ = strings.Cut(err.Error(), "\n")
	}
	return events.Encode(event{Verdict: &v})
}

func runCluster(j *job, events *json.Encoder, v *verdict) error {
	c, err := newCluster(j)
	if err != nil {
		return err
	}
	defer c.Kill()
	if err := c.start(); err != nil {
		return err
	}
	c.load, err = startLoad(c)
	if err != nil {
		return err
	}
	errs := []error{c.runRounds(events)}
	// The messages are checked after a failed round too.
	_, err = c.network.Heal()
	errs = append(errs, err, c.start(), c.load.check(v))
	return errors.Join(append(errs, c.Faults())...)
}

func (c *cluster) runRounds(events *json.Encoder) error {
	if err := c.load.progress(); err != nil {
		return fmt.Errorf("before any fault: %w", err)
	}
	for n := 0; n < c.job.Rounds && time.Now().Before(c.job.End); n++ {
		c.notes = nil
		c.load.longestGap()
		err := c.job.scenario().run(c, c.job.First+n)
		if err == nil {
			err = c.restore()
		}
		r := c.load.longestGap()
		r.What = strings.Join(c.notes, ", ")
		if err != nil {
			return fmt.Errorf("round %d, %s: %w", n+1, r.What, err)
		}
		if err := events.Encode(event{Round: &r}); err != nil {
			return err
		}
	}
	return nil
}
