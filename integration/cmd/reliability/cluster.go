//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/netns"
)

// cluster is three bookies, three brokers and the clients, each on a host of its own.
type cluster struct {
	harness.Cluster
	job                   *job
	random                *rand.Rand
	network               *netns.Network
	clients               *machine
	all, bookies, brokers []*machine
	load                  *load
	notes                 []string // of this round
}

type machine struct {
	*harness.Proc
	addr    netip.Addr
	binary  int // its index in Args
	running bool
	disk    *disk // of a bookie whose power can be cut
}

func (m *machine) String() string { return m.Name }

func newCluster(j *job) (*cluster, error) {
	network, self, err := netns.NewNetwork(j.seed())
	if err != nil {
		return nil, err
	}
	c := &cluster{job: j, random: rand.New(rand.NewPCG(j.seed(), 1)), network: network}
	c.clients = &machine{Proc: &harness.Proc{Name: "clients"}, addr: self}
	for i := range 6 {
		role := []string{"bookie", "broker"}[i/3]
		if err := c.addMachine(fmt.Sprintf("%s-%d", role, i%3+1), role+"d"); err != nil {
			return nil, err
		}
	}
	c.bookies, c.brokers = c.all[:3:3], c.all[3:]
	data := filepath.Join(j.Dir, "data")
	if err := os.Mkdir(data, 0o755); err != nil {
		return nil, err
	}
	if !j.scenario().measures() {
		if err := unix.Mount("tmpfs", data, "tmpfs", 0, "size=4g"); err != nil {
			return nil, fmt.Errorf("mount %s: %w", data, err)
		}
	}
	for _, m := range c.brokers {
		c.prepareBroker(m)
	}
	for _, m := range c.bookies {
		if err := c.prepareBookie(m, filepath.Join(data, m.Name)); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *cluster) addMachine(name, daemon string) error {
	addr, prefix, err := c.network.AddHost()
	m := &machine{addr: addr, binary: len(prefix), Proc: &harness.Proc{
		Name: name, Args: append(prefix, filepath.Join(c.job.FirstBin, daemon), "run"), Log: filepath.Join(c.job.Dir, name+".log"),
	}}
	m.set("advertisedAddress=" + addr.String())
	c.all = append(c.all, m)
	if err == nil && c.job.scenario().clocks {
		m.Env = append(m.Env, "CLOCK_OFFSET_FILE="+m.clockFile())
		err = m.writeClock(0)
	}
	return err
}

func (m *machine) set(settings ...string) {
	for _, s := range settings {
		m.Args = append(m.Args, "--set", s)
	}
}

func addresses(machines []*machine, port uint16) string {
	var all []string
	for _, m := range machines {
		all = append(all, netip.AddrPortFrom(m.addr, port).String())
	}
	return strings.Join(all, ",")
}

func (c *cluster) prepareBroker(m *machine) {
	m.HTTP = m.addr.String() + ":8080"
	c.Brokers, c.URLs = append(c.Brokers, m.Proc), append(c.URLs, "pulsar://"+m.addr.String()+":6650")
	m.set("metadataStoreUrl=bookied:"+addresses(c.bookies, 3181), "gossipJoin="+addresses(c.bookies, 7946),
		"brokerDeduplicationEnabled=true", "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
	if s := c.job.scenario(); !s.measures() && !s.unsynced { // so that a light load meets rollovers and snapshots
		m.set("managedLedgerMaxEntriesPerLedger=100", "managedLedgerMinLedgerRolloverTimeMinutes=0",
			"managedLedgerCursorMaxEntriesPerLedger=100", "brokerDeduplicationEntriesInterval=70")
	}
	if c.job.speaksKafka() {
		m.set("kafkaListeners=PLAINTEXT://:9092")
	}
	m.set(c.job.Options.BrokerSets...)
}

func (c *cluster) prepareBookie(m *machine, dir string) (err error) {
	m.HTTP = m.addr.String() + ":8000"
	c.Bookies = append(c.Bookies, m.Proc)
	s := c.job.scenario()
	if s.disks {
		m.disk, err = newDisk(dir)
		if err != nil {
			return err
		}
		dir = filepath.Join(m.disk.files.dir, "bookie")
	}
	m.Args = append(m.Args, "--data", dir)
	m.set("gossipJoin="+addresses(c.bookies, 7946), fmt.Sprint("journalSyncData=", !s.unsynced))
	if !s.measures() {
		m.set("journalMaxSizeMB=4", "ledgerGroupSnapshotLogSizeMB=1", "ledgerGroupTrailingLogSizeMB=1", "gcWaitTime=10000")
	}
	m.set(c.job.Options.BookieSets...)
	var members []string
	for _, b := range c.bookies {
		members = append(members, fmt.Sprintf("%s=%s:3181", b.Name, b.addr))
	}
	return harness.Execute(exec.Command(m.Args[m.binary], "init", "--data", dir, "--id", m.Name, "--cluster-id", "faults",
		"--members", strings.Join(members, ",")))
}

func (c *cluster) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
	log.Printf("FAULT "+format, args...)
}

// start starts those that were stopped, and waits until all are ready. A daemon that has ended by itself is an error.
func (c *cluster) start() error {
	for _, m := range c.all {
		if !m.running {
			if err := m.Start(); err != nil {
				return err
			}
			m.running = true
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.job.Options.Patience)
	defer cancel()
	return c.WaitReady(ctx)
}

func kill(machines ...*machine) {
	for _, m := range machines {
		_ = m.Signal(unix.SIGKILL) // all at once, before any is waited for
	}
	for _, m := range machines {
		m.Kill()
		m.running = false
	}
}

// restore ends a round.
func (c *cluster) restore() error {
	log.Print("FAULT ends")
	if _, err := c.network.Heal(); err != nil {
		return err
	}
	if err := c.start(); err != nil {
		return err
	}
	if err := c.load.progress(); err != nil {
		return fmt.Errorf("after the fault: %w", err)
	}
	return nil
}

// roles are the machines on which one of the topics depends.
type roles struct{ owner, leader, metadata *machine }

func (c *cluster) roles() (r roles, err error) {
	topic := pick(c, c.load.topics).log.Topic
	named := func(name string) *machine {
		return c.all[slices.IndexFunc(c.all, func(m *machine) bool { return m.Name == name })]
	}
	err = retry(c.job.Options.Patience, func(ctx context.Context) error {
		owner, err1 := c.OwnerOf(ctx, topic)
		leader, err2 := c.LeaderOf(ctx, topic)
		metadata, err3 := harness.MetadataLeader(ctx, c.Bookies)
		if err := errors.Join(err1, err2, err3); err != nil || metadata == "" {
			return errors.Join(errors.New("no owner or no leader"), err)
		}
		r = roles{named(owner.Name), named(leader.Name), named(metadata)}
		return nil
	})
	return r, err
}

func pick[T any](c *cluster, from []T) T { return from[c.random.IntN(len(from))] }

func (c *cluster) upTo(d time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(d)))
}

func without(all []*machine, these ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(all), func(m *machine) bool { return slices.Contains(these, m) })
}

func retry(limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for {
		if err := try(ctx); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}
