//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"geminga/integration/internal/harness"
	"geminga/pkg/remote/adminclient"
)

// campaign is the schedule of one run.
type campaign struct {
	*load
	out              io.Writer
	levels           levels
	began, upgraded  time.Time
	pruned, replayed time.Time
	rounds           int
	holder           string // the UUID of the restored cluster, until its hold on the objects is released
}

func runCampaign(o *options) error {
	progress, err1 := os.Create(filepath.Join(o.dir, "campaign.log"))
	clients, err2 := os.Create(filepath.Join(o.dir, "clients.log"))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	log.SetOutput(io.MultiWriter(os.Stderr, progress))
	cluster, err := newCluster(o)
	if err != nil {
		return err
	}
	defer cluster.Kill()
	found := &violations{}
	c := &campaign{out: io.MultiWriter(os.Stdout, progress), began: time.Now(), load: &load{
		cluster: cluster, found: found, history: &history{streams: map[string]*stream{}, found: found},
		pauses: &pauses{longest: map[[2]string][]time.Duration{}}, log: slog.New(slog.NewTextHandler(clients, nil)),
	}}
	if err := c.start(); err != nil {
		return err
	}
	if err := c.begin(); err != nil {
		return err
	}
	if o.control {
		o.patience = min(o.patience, 20*time.Second) // what its clients lose would be waited for again and again
	}
	c.run()
	if o.control {
		return found.controlVerdict()
	}
	return found.verdict()
}

// run goes through every phase at least once, however short the duration is.
func (c *campaign) run() {
	c.await("the start", nil)
	if !c.sameBuild() {
		for c.rounds == 0 || c.before(0.05) {
			c.round("older build: ", c.rounds%2 == 1)
		}
		c.upgrade()
	}
	c.upgraded = time.Now()
	c.near.Store(0)
	c.far.Store(0)
	for first := true; first || c.before(0.5); first = false {
		c.round("", false)
		c.round("", true)
	}
	var err error
	c.holder, err = c.restore(c.upgraded)
	c.found.check(notRestored, "the restore", err)
	// From here on no daemon is started again, which would hide what it leaks.
	settled := time.Since(c.upgraded) > 3*c.opts.retention()+3*time.Minute
	c.sample()
	for first := true; first || c.before(1); first = false {
		c.round("", true)
		if c.opts.control {
			c.leak()
		}
		c.sample()
	}
	c.checkStore()
	c.finish()
	c.checkFeatures(c.began)
	c.found.check(daemonFault, "the logs", (&harness.Cluster{Brokers: append(c.All(), c.spare.Proc)}).Faults())
	c.report(settled)
}

// sameBuild reports that -from names the directory of -bin, so that there is nothing to upgrade.
func (c *campaign) sameBuild() bool { return filepath.Clean(c.opts.from) == filepath.Clean(c.opts.bin) }

// before reports that less than a part of the duration is over.
func (c *campaign) before(part float64) bool {
	return time.Since(c.began).Seconds() < part*c.opts.duration.Seconds()
}

// await waits until every client outside the lost zone makes progress in each stream, twice: the first may have been under
// way.
func (c *campaign) await(what string, lost *zone) {
	for range 2 {
		since := time.Now()
		err := retry(c.opts.patience, func(context.Context) error { return c.pauses.stalled(lost, since) })
		if !c.found.check(noService, what, err) {
			return
		}
	}
}

func (c *campaign) note(event string, lost, z *zone) {
	loads, _ := os.ReadFile("/proc/loadavg") // it only helps to judge a pause
	load, _, _ := strings.Cut(string(loads), " ")
	log.Printf("%v, %d violations, load %s: %s: %s: %s", time.Since(c.began).Round(time.Second), c.found.count(), load, z.name,
		event, c.pauses.record(event, lost))
}

// recover starts what is stopped. It also starts a daemon that has ended by itself, so that the run can go on.
func (c *campaign) recover(what string) {
	for _, m := range append(c.bookies(), c.brokers()...) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
		if m.running {
			if code, err := m.Exited(ctx); err == nil {
				c.found.add(daemonFault, m.Name, "it has ended with the code %d:\n%s", code, m.Tail(5))
				m.running = false
			}
		}
		cancel()
	}
	c.found.check(noService, what, c.start())
}

// round takes the next zone away, brings it back, and then does what an operator does between two faults.
func (c *campaign) round(builds string, cut bool) {
	z := c.zones[c.rounds%len(c.zones)]
	c.rounds++
	c.loseZone(builds, z, cut)
	// After a fetch, a topic keeps its messages for a minute. With more replays, retention would never delete them.
	if time.Since(c.replayed) > 3*time.Minute {
		c.replayFrom(z)
		c.replayed = time.Now()
	}
	if builds == "" {
		c.prune()
	}
	time.Sleep(c.opts.duration / 240) // leaders and topics move back meanwhile
}

func (c *campaign) loseZone(builds string, z *zone, cut bool) {
	event, hold := builds+"killed", 6*time.Second
	if cut {
		event, hold = builds+"cut off", 14*time.Second // a broker gives up after ten seconds without bookies
	}
	what := fmt.Sprintf("%s %s at %s", z.name, event, time.Now().Format(time.TimeOnly))
	log.Print(what)
	c.pauses.reset()
	if cut {
		c.cutOff(z)
	} else {
		z.kill()
	}
	time.Sleep(hold + rand.N(c.opts.duration/240+1))
	c.await(what, z)
	c.note(event, z, z)
	_, err := c.network.Heal()
	c.found.check(noService, "the network", err)
	c.recover("after " + what)
	c.await("after "+what, nil)
	c.note("zone returns", z, z)
}

// upgrade restarts one zone after the other with the new build. While only the last has the older one, the first is cut off.
func (c *campaign) upgrade() {
	for i, z := range c.zones {
		if i == len(c.zones)-1 {
			c.loseZone("mixed builds: ", c.zones[0], true)
		}
		c.pauses.reset()
		for _, m := range z.machines() {
			c.found.check(daemonFault, "stopping "+m.Name, m.Term(c.opts.patience))
			m.bin, m.running = c.opts.bin, false
			c.recover("upgrading " + m.Name)
		}
		c.await("upgrading "+z.name, nil)
		c.note("upgrade", nil, z)
	}
}

// prune deletes old backups, because backupRetentionHours cannot be less than an hour. A call that fails is repeated in the next
// round, and the level of the objects shows if all fail.
func (c *campaign) prune() {
	if time.Since(c.pruned) < c.opts.retention()/3 {
		return
	}
	c.pruned = time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), c.opts.patience)
	defer cancel()
	requests := []adminclient.BackupRequest{{Kind: "prune", OlderThanSeconds: int64(c.opts.retention().Seconds())}}
	if c.holder != "" {
		requests = []adminclient.BackupRequest{{Kind: "release", Holder: c.holder}, requests[0]}
	}
	for _, r := range requests {
		if _, err := backupJob(ctx, c.admin(time.Minute, c.brokers()...), r); err != nil {
			log.Printf("%s: %v", r.Kind, err)
		} else if r.Holder != "" {
			c.holder = ""
		}
	}
}

func (c *campaign) sample() {
	c.found.check(noService, "measuring the levels", retry(c.opts.patience, func(ctx context.Context) error {
		text, err := c.levels.sample(ctx, c.cluster)
		if err == nil {
			log.Print(text)
		}
		return err
	}))
}

func (c *campaign) report(settled bool) {
	c.pauses.print(c.out)
	c.levels.judge(c.out, settled, c.found)
	cpu := time.Duration(0)
	for _, pid := range append(c.pids(), os.Getpid()) {
		if usage, err := harness.UsageOf(pid); err == nil {
			cpu += usage.CPU
		}
	}
	near, far := c.near.Load(), c.far.Load()
	fmt.Fprintf(c.out, "\n%d records were acknowledged in %v, and %d readers checked them. The scalable topic changed %d times.\n"+
		"After the upgrade, Kafka consumers with a rack fetched %d %% of their records in their own zone.\n"+
		"The clients and the daemons that run now have used %v of CPU time. Violations: %d. The logs are in %s.\n",
		c.history.acknowledgedRecords(), time.Since(c.began).Round(time.Second), len(c.readers), c.reshaped.Load(),
		100*near/max(near+far, 1), cpu.Round(time.Second), c.found.count(), c.opts.dir)
}

func (c *campaign) pids() (all []int) {
	for _, m := range slices.Concat(c.bookies(), c.brokers()) {
		if m.running {
			all = append(all, m.PID())
		}
	}
	return all
}
