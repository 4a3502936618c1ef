//go:build linux

package main

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"geminga/integration/internal/harness"
)

// scenario is a kind of fault. After each round the network is healed, what was stopped is started, and service must be back.
type scenario struct {
	campaign, name     string
	rounds, perCluster int
	run                func(c *cluster, round int) error

	disks    bool // that lose what is not synced
	unsynced bool // the bookies do not sync, and a loss must be found
	clocks   bool // can be set
}

// measures says that the times are the point: daemons and client have their default settings, and the data is on a real disk.
func (s *scenario) measures() bool { return s.campaign != "faults" }

// The clusters that take longest come first.
var scenarioTable = []scenario{
	{campaign: "faults", name: "partition", rounds: 100, perCluster: 6, run: partition},
	{campaign: "faults", name: "one-way-loss", rounds: 20, perCluster: 5, run: oneWayLoss},
	{campaign: "faults", name: "delay", rounds: 10, perCluster: 10, run: delay},
	{campaign: "faults", name: "frozen-broker", rounds: 10, perCluster: 5, run: freeze},
	{campaign: "faults", name: "clock-jump", rounds: 20, perCluster: 20, run: jump, clocks: true},
	{campaign: "faults", name: "power-cut", rounds: 200, perCluster: 20, run: powerCut, disks: true},
	{campaign: "faults", name: "control-no-sync", rounds: 1, perCluster: 1, run: powerCutUnsynced, disks: true, unsynced: true},
	{campaign: "faults", name: "kill-all", rounds: 100, perCluster: 20, run: killAll},
	{campaign: "faults", name: "kill-one", rounds: 1000, perCluster: 50, run: killOne},
	{campaign: "failover", name: "kill-owner", rounds: 50, perCluster: 17, run: killOwner},
	{campaign: "upgrade", name: "bookies-first", rounds: 6, perCluster: 6, run: upgrade},
	{
		campaign: "upgrade", name: "brokers-first", rounds: 6, perCluster: 6, run: func(c *cluster, n int) error {
			return upgrade(c, n+3)
		},
	},
}

func (c *cluster) hurry() { c.load.hurry(c.upTo(20 * time.Millisecond)) }

// killOne starts every other victim again at once, as a supervisor does; otherwise the rest must serve without it.
func killOne(c *cluster, n int) error {
	m := pick(c, c.all)
	c.note("kill %v", m)
	c.hurry()
	kill(m)
	if n%2 == 1 {
		return nil
	}
	return c.load.progress()
}

func killAll(c *cluster, _ int) error {
	c.note("kill all")
	c.hurry()
	kill(c.all...)
	return nil
}

func killOwner(c *cluster, _ int) error {
	time.Sleep(5 * time.Second) // for that long, a broker that has just started takes nobody's bundles
	r, err := c.roles()
	if err != nil {
		return err
	}
	c.note("kill %v", r.owner)
	kill(r.owner)
	return c.load.progress()
}

// powerCut hits in turn everything, all bookies, two of them, and one.
func powerCut(c *cluster, n int) error {
	one := pick(c, c.bookies)
	victims := [][]*machine{c.all, c.bookies, without(c.bookies, one), {one}}[n%4]
	c.note("cut the power of %v", victims)
	c.hurry()
	c.cut(victims, append(without(c.all), c.clients)) // a machine without power closes no connections
	kill(victims...)
	for _, m := range victims {
		if m.disk != nil {
			if err := m.disk.cutPower(); err != nil {
				return err
			}
		}
	}
	if len(victims) == 1 {
		return c.load.progress()
	}
	return nil
}

// powerCutUnsynced saves the ledgers' beginnings first, so that the topics open afterwards and the loss can be counted.
func powerCutUnsynced(c *cluster, _ int) error {
	time.Sleep(5 * time.Second) // the writes of the start are over
	for _, m := range c.bookies {
		if err := harness.Execute(exec.Command("sync", "--file-system", m.disk.files.dir)); err != nil {
			return err
		}
	}
	return errors.Join(c.load.progress(), powerCut(c, 0))
}

func freeze(c *cluster, _ int) error {
	r, err := c.roles()
	if err != nil {
		return err
	}
	c.note("freeze %v", r.owner)
	c.hurry()
	thaw := time.After(30 * time.Second)
	err = errors.Join(r.owner.Signal(syscall.SIGSTOP), c.load.fullService())
	<-thaw
	c.hurry()
	return errors.Join(err, r.owner.Signal(syscall.SIGCONT))
}

// jump leaves the clock wrong. Every other round then kills the daemon, so that others read the times that it has stored.
func jump(c *cluster, n int) error {
	r, err := c.roles()
	if err != nil {
		return err
	}
	m := pick(c, []*machine{r.owner, r.owner, r.leader, r.metadata})
	offset := pick(c, []time.Duration{
		time.Minute, time.Hour, 24 * time.Hour, 365 * 24 * time.Hour,
	}) * pick(c, []time.Duration{-1, 1})
	c.note("clock of %v off by %v", m, offset)
	c.hurry()
	if err := m.setClock(offset); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	if err := c.load.fullService(); err != nil || n%2 == 1 {
		return err
	}
	c.note("kill it")
	c.hurry()
	kill(m)
	return c.load.progress()
}

// upgrade does what docs/operating/upgrading.md says, for one daemon.
func upgrade(c *cluster, n int) error {
	m := c.all[n%len(c.all)]
	c.note("upgrade %v", m)
	time.Sleep(time.Second)
	m.running = false
	if err := m.Term(c.job.Options.Patience); err != nil {
		return fmt.Errorf("stopping: %w", err)
	}
	m.Args[m.binary] = filepath.Join(c.job.Options.Bin, filepath.Base(m.Args[m.binary]))
	if err := c.start(); err != nil {
		return err
	}
	return c.load.fullService()
}
