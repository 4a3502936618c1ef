//go:build synctests

package simulation

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/simnet"
	"geminga/pkg/testkit/storetest"
)

const nemesisName = "nemesis"

// fault begins in a zone, and returns what ends it.
type fault struct {
	name  path
	begin func(n *nemesis, z *zone) (end func())
}

func newFault(name string, begin func(n *nemesis, z *zone) (end func())) fault {
	return fault{newPath("fault: " + name), begin}
}

var faults = []fault{
	newFault("kill a broker", func(n *nemesis, z *zone) func() { return n.takeDown((*daemon).kill, z.broker) }),
	newFault("kill a bookie", func(n *nemesis, z *zone) func() { return n.takeDown((*daemon).kill, z.bookie) }),
	newFault("kill all brokers", func(n *nemesis, _ *zone) func() { return n.takeDown((*daemon).kill, n.brokers()...) }),
	newFault("kill two bookies", func(n *nemesis, z *zone) func() { return n.takeDown((*daemon).kill, z.bookie, n.other(z).bookie) }),
	newFault("stop a broker", func(n *nemesis, z *zone) func() { return n.takeDown((*daemon).stop, z.broker) }),
	newFault("stop a bookie", func(n *nemesis, z *zone) func() { return n.takeDown((*daemon).stop, z.bookie) }),
	newFault("power cut of a broker", func(n *nemesis, z *zone) func() { return n.takeDown(n.powerOff, z.broker) }),
	newFault("power cut of a bookie", func(n *nemesis, z *zone) func() { return n.takeDown(n.powerOff, z.bookie) }),
	newFault("power cut of a zone", func(n *nemesis, z *zone) func() { return n.takeDown(n.powerOff, z.broker, z.bookie) }),
	newFault("power cut of all zones", func(n *nemesis, _ *zone) func() { return n.takeDown(n.powerOff, n.daemons()...) }),

	newFault("cut a zone off", func(n *nemesis, z *zone) func() { return n.cut(z.hosts(), n.allHosts()) }),
	newFault("cut a broker off", func(n *nemesis, z *zone) func() { return n.cut(hostsOf(z.broker), n.allHosts()) }),
	newFault("cut a bookie off", func(n *nemesis, z *zone) func() { return n.cut(hostsOf(z.bookie), n.allHosts()) }),
	newFault("cut a broker from all bookies", func(n *nemesis, z *zone) func() {
		return n.cut(hostsOf(z.broker), hostsOf(n.bookies()...))
	}),
	newFault("cut a broker from one bookie", func(n *nemesis, z *zone) func() {
		return n.cut(hostsOf(z.broker), hostsOf(pick(n.actor, n.bookies()...)))
	}),
	newFault("cut a broker from all clients", func(n *nemesis, z *zone) func() { return n.cut(hostsOf(z.broker), n.clientHosts()) }),
	newFault("cut a broker from the clients of its zone", func(n *nemesis, z *zone) func() {
		return n.cut(hostsOf(z.broker), []*simnet.Host{z.clients})
	}),
	newFault("cut two brokers apart", func(n *nemesis, z *zone) func() { return n.cut(hostsOf(z.broker), hostsOf(n.other(z).broker)) }),
	newFault("cut two bookies apart", func(n *nemesis, z *zone) func() { return n.cut(hostsOf(z.bookie), hostsOf(n.other(z).bookie)) }),
	newFault("slow network", (*nemesis).slowNetwork),

	newFault("slow disk", (*nemesis).slowDisk),
	newFault("hung disk", (*nemesis).hungDisk),
	newFault("failing disk", (*nemesis).failingDisk),
	newFault("full disk", func(n *nemesis, z *zone) func() { return n.fill(z.bookie) }),
	newFault("all disks full", func(n *nemesis, _ *zone) func() { return n.fill(n.bookies()...) }),
	newFault("failing store", (*nemesis).failingStore),
}

var reachedOverlap = newPath("fault: two at once")

// nemesis breaks the cluster, and mends it again.
type nemesis struct {
	*actor
	faults []fault
}

// newNemesis keeps only some of the faults, so that a run repeats those often enough to find what they do together.
func newNemesis(s *run) *nemesis {
	n := &nemesis{actor: s.newActor(nemesisName)}
	wanted := regexp.MustCompile(*faultsFlag)
	n.faults = slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !wanted.MatchString(string(f.name)) })
	if len(n.faults) == 0 {
		n.Fatalf("no fault matches %q", *faultsFlag)
	}
	n.random.Shuffle(len(n.faults), func(i, j int) { n.faults[i], n.faults[j] = n.faults[j], n.faults[i] })
	n.faults = n.faults[:min(len(n.faults), pick(n.actor, 3, 8, len(faults)))]
	return n
}

// strikeFor leaves the cluster without faults for more than quiet between two episodes.
func (n *nemesis) strikeFor(length time.Duration) {
	for began := time.Now(); time.Since(began) < length; {
		time.Sleep(n.between(quiet+2*time.Second, 2*quiet))
		for range pick(n.actor, 1, 2, 3, 6) {
			n.episode()
			time.Sleep(n.between(0, 3*time.Second))
		}
	}
}

// letLast often ends a fault after about as long as an election or a suspicion takes. As often, it keeps the fault until the clients
// have got over it, so that one which never does breaks the rule on progress.
func (n *nemesis) letLast() {
	switch kind := n.random.IntN(12); {
	case kind < 2:
		time.Sleep(n.between(0, time.Second))
	case kind < 6:
		time.Sleep(n.between(time.Second, 12*time.Second))
	case kind < 7:
		time.Sleep(n.between(15*time.Second, longestBound+30*time.Second))
	default:
		time.Sleep(n.between(12*time.Second, 20*time.Second))
		for n.clientWaits.Load() {
			time.Sleep(time.Second)
		}
	}
}

func (n *nemesis) episode() {
	ends := []func(){n.strike()}
	if n.oneIn(4) {
		time.Sleep(n.between(0, 10*time.Second))
		ends = append(ends, n.strike())
		n.reach(reachedOverlap)
	}
	n.letLast()
	for _, end := range slices.Backward(ends) {
		end()
		time.Sleep(n.between(0, time.Second))
	}
}

func (n *nemesis) strike() (end func()) {
	f, z := pick(n.actor, n.faults...), n.aim()
	n.note("%s, in zone %s", f.name, z.name)
	n.reach(f.name)
	n.change(func() {
		if n.conditions.faults == 0 {
			n.conditions.episode++
		}
		n.conditions.faults++
	})
	mend := f.begin(n, z)
	return func() {
		mend()
		n.note("end of %s", f.name)
		n.change(func() { n.conditions.faults-- })
	}
}

// moments are phrases of the steps and log lines after which something is under way for some milliseconds.
var moments = regexp.MustCompile(
	`ledger full|managed ledger open|ledgers trimmed|bundle |offload|compact|msg=Audit|` +
		`^.{31}(produce|end |it commits|it ack|it finishes|run the job|delete |truncate|create |operator: )`)

// aim often waits for such a moment, since a fault at a random time nearly always meets a cluster that is between two things.
// It returns the zone for the fault.
func (n *nemesis) aim() *zone {
	z := pick(n.actor, n.zones...)
	skip, aims, follows := n.random.IntN(6), !n.oneIn(4), n.oneIn(2)
	delay := n.between(0, pick[time.Duration](n.actor, 5, 20, 80)*time.Millisecond)
	if aims {
		e := n.history.await(func(e event) bool {
			if moments.MatchString(e.text) {
				skip--
			}
			return skip < 0
		}, 15*time.Second)
		if i := slices.IndexFunc(n.zones, func(z *zone) bool { return z.broker.name == e.who }); i >= 0 && follows {
			z = n.zones[i]
		}
	}
	n.warnStreams()
	time.Sleep(delay)
	return z
}

func (n *nemesis) other(z *zone) *zone {
	other := pick(n.actor, slices.DeleteFunc(slices.Clone(n.zones), func(o *zone) bool { return o == z })...)
	n.note("the other zone is %s", other.name)
	return other
}

// markUnwell returns those of the daemons that no other fault has, and what ends the mark.
func (n *nemesis) markUnwell(daemons ...*daemon) (marked []*daemon, end func()) {
	n.change(func() {
		marked = slices.DeleteFunc(slices.Clone(daemons), func(d *daemon) bool { return n.unwell[d] > 0 })
		for _, d := range marked {
			n.unwell[d]++
		}
	})
	return marked, func() {
		n.change(func() {
			for _, d := range marked {
				n.unwell[d]--
			}
		})
	}
}

func (n *nemesis) powerOff(d *daemon) { d.powerOff(n.random.Uint64()) }

func (n *nemesis) takeDown(how func(*daemon), daemons ...*daemon) (end func()) {
	daemons, unmark := n.markUnwell(daemons...)
	for _, d := range daemons {
		how(d)
	}
	return func() {
		var wg sync.WaitGroup
		for _, d := range daemons {
			wg.Go(d.start)
		}
		wg.Wait()
		unmark()
	}
}

func hostsOf(daemons ...*daemon) (hosts []*simnet.Host) {
	for _, d := range daemons {
		hosts = append(hosts, d.host)
	}
	return hosts
}

func (c *cluster) clientHosts() (hosts []*simnet.Host) {
	for _, z := range c.zones {
		hosts = append(hosts, z.clients)
	}
	return hosts
}

func (c *cluster) allHosts() []*simnet.Host {
	return append(hostsOf(c.daemons()...), c.clientHosts()...)
}

// cut drops the packets between some hosts and others, in both directions or in one.
func (n *nemesis) cut(inner, outer []*simnet.Host) (end func()) {
	direction := pick(n.actor, "in and out", "in and out", "in", "out")
	n.note("drop packets %s, between %s and %s", direction, ipsOf(inner), ipsOf(outer))
	var links [][2]*simnet.Host
	for _, a := range inner {
		for _, b := range outer {
			if direction != "in" && !slices.Contains(inner, b) {
				links = append(links, [2]*simnet.Host{a, b})
			}
			if direction != "out" && !slices.Contains(inner, b) {
				links = append(links, [2]*simnet.Host{b, a})
			}
		}
	}
	add := func(count int) {
		n.change(func() {
			for _, l := range links {
				n.cuts[l] += count
				n.net.SetCut(l[0], l[1], n.cuts[l] > 0)
			}
		})
	}
	add(1)
	return func() { add(-1) }
}

func ipsOf(hosts []*simnet.Host) string {
	if len(hosts) > 3 {
		return "all others"
	}
	var ips []string
	for _, h := range hosts {
		ips = append(ips, h.IP())
	}
	return strings.Join(ips, ", ")
}

func (n *nemesis) slowNetwork(*zone) (end func()) {
	delay := n.between(10*time.Millisecond, 120*time.Millisecond)
	n.note("a packet takes %v between zones", delay)
	n.setDelays(delay)
	return func() { n.setDelays(time.Millisecond) }
}

// isJournalIO leaves out snapshots: they are written under a lock, and a goroutine that waits for a lock stops virtual time.
func isJournalIO(op simdisk.Op) bool {
	return strings.HasSuffix(op.Name, ".seg") && (op.Kind == simdisk.OpWrite || op.Kind == simdisk.OpSync)
}

func (n *nemesis) breakDisks(apply func(*simdisk.Inject), bookies ...*daemon) (broken []*daemon, end func()) {
	broken, unmark := n.markUnwell(bookies...)
	for _, d := range broken {
		d.setDiskFault(apply)
	}
	return broken, func() {
		for _, d := range broken {
			d.setDiskFault(nil)
		}
		unmark()
	}
}

func (n *nemesis) slowDisk(z *zone) (end func()) {
	delay := pick(n.actor, 20*time.Millisecond, 150*time.Millisecond, 600*time.Millisecond, 1500*time.Millisecond)
	n.note("a write or a sync takes %v", delay)
	_, end = n.breakDisks(func(disk *simdisk.Inject) { disk.DelayIf(isJournalIO, delay) }, z.bookie)
	return end
}

func (n *nemesis) hungDisk(z *zone) (end func()) {
	released := make(chan struct{})
	_, mend := n.breakDisks(func(disk *simdisk.Inject) {
		hang := disk.HangIf(isJournalIO)
		go func() {
			<-released
			hang.Release()
		}()
	}, z.bookie)
	return func() {
		mend()
		close(released)
	}
}

func (n *nemesis) failingDisk(z *zone) (end func()) {
	nth := 1 + n.random.Int64N(200)
	_, end = n.breakDisks(func(disk *simdisk.Inject) {
		disk.FailIf(simdisk.Nth(nth, simdisk.Kinds(simdisk.OpWrite, simdisk.OpSync)), nil)
	}, z.bookie)
	return end
}

func (n *nemesis) fill(bookies ...*daemon) (end func()) {
	full, mend := n.breakDisks(func(*simdisk.Inject) {}, bookies...)
	for _, d := range full {
		d.setFreeSpace(n.random.Int64N(1 << (10 + n.random.IntN(11))))
	}
	return func() {
		for _, d := range full {
			d.setFreeSpace(-1)
		}
		mend()
	}
}

func (n *nemesis) failingStore(*zone) (end func()) {
	kinds := []storetest.Fault{storetest.Refuses, storetest.LosesAnswer, storetest.WrongBytes, storetest.Forgets, storetest.Hangs}
	random, oneIn := rand.New(rand.NewPCG(n.random.Uint64(), 0)), pick(n.actor, 1, 3)
	n.change(func() { n.storeBad++ })
	n.objects.SetFaults(func(string, string) storetest.Fault {
		if random.IntN(oneIn) > 0 {
			return storetest.Works
		}
		return kinds[random.IntN(len(kinds))]
	})
	return func() {
		n.objects.SetFaults(nil)
		n.change(func() { n.storeBad-- })
	}
}
