package bookie

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

var (
	simRuns = flag.Int("bookie.sims", 1, "runs of TestSimulation and TestTornEnds")
	simSeed = flag.Uint64("bookie.simseed", 1, "seed of its first run")
)

// TestSimulation runs whole clusters of three or five bookies in virtual time, over a network and disks in memory, with
// everything in them small: segments, snapshots, intervals. Writers write ledgers, fence, close and delete them, readers
// read, and meanwhile bookies lose their power (one or all of them, with what they had not synced kept, lost or torn),
// stop, are cut off in one direction or in both, have disks that fail, hang or are full, and one of them has damaged files.
// Bookies that end because of it are started again. At the end all is mended, and every replica of every ledger has to
// hold what was acknowledged, the same as the others, and nothing that nobody wrote.
//
// The metadata's log is in bbolt, which does its own I/O: it is on the real disk, and its power is never lost.
func TestSimulation(t *testing.T) {
	var acked atomic.Int64
	t.Cleanup(func() {
		if acked.Load() == 0 {
			t.Error("nothing was acknowledged")
		}
	})
	for i := range *simRuns {
		seed := *simSeed + uint64(i)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { acked.Add(int64(simulate(t, seed))) })
		})
	}
}

// sim is one run. Its bookies are touched by the test's own goroutine only; writers and readers go through the network.
type sim struct {
	*cluster
	net     *storagetest.Net
	rng     *rand.Rand
	ids     []string
	ports   map[string]*storagetest.Listener
	damaged string       // the only bookie whose files are ever damaged
	conn    *peers.Conns // of writers and readers
	said    simLog       // by the bookies

	mu      sync.Mutex
	ledgers []*simLedger
	nextID  ledger.ID
	acked   int
}

// simulate is one run; it returns how many entries were acknowledged.
func simulate(t *testing.T, seed uint64) int {
	rng := rand.New(rand.NewPCG(seed, 1))
	s := newSim(t, rng, 3+2*rng.IntN(2))
	return s.outlives(s.someFaults)
}

// outlives has writers and readers work while faults happen, and checks everything when they are over. It returns how many
// entries were acknowledged, and leaves nothing running.
func (s *sim) outlives(faults func()) int {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	defer func() { // after a failure too: nothing may stay in the bubble
		cancel()
		wg.Wait()
		s.stopAll()
	}()
	for range 3 {
		own := rand.New(rand.NewPCG(s.rng.Uint64(), 2))
		wg.Go(func() { s.write(ctx, own) })
	}
	own := rand.New(rand.NewPCG(s.rng.Uint64(), 3))
	wg.Go(func() { s.readAlways(ctx, own) })
	faults()
	s.pause(2 * time.Second)
	cancel()
	wg.Wait()
	s.allReady()
	s.check()
	s.t.Logf("%d ledgers, %d entries acknowledged, %v", len(s.ledgers), s.acked, time.Since(simEpoch).Round(time.Second))
	return s.acked
}

// allReady starts whatever has ended, and waits until each bookie is ready.
func (s *sim) allReady() {
	s.revive()
	for _, id := range s.ids {
		s.soon(id+" is ready", func() string { return "" }, func() bool {
			s.revive()
			return s.nodes[id].registration.registered.Load() && s.nodes[id].groups.Ready(false)
		})
	}
}

// simEpoch is when every bubble begins.
var simEpoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func newSim(t *testing.T, rng *rand.Rand, n int) *sim {
	s := prepareSim(t, rng, n, 3)
	for _, id := range s.ids {
		s.begin(id)
	}
	for _, id := range s.ids {
		s.ready(id)
	}
	return s
}

// prepareSim makes the disks of n bookies, the first of which are to hold the metadata. None of them runs.
func prepareSim(t *testing.T, rng *rand.Rand, n, members int) *sim {
	s := &sim{net: storagetest.NewNet(), rng: rng, ports: map[string]*storagetest.Listener{}}
	s.cluster = &cluster{t: t, dir: t.TempDir(), nodes: map[string]*testBookie{}}
	snapshot, replace := int64(16<<10<<rng.IntN(3)), time.Duration(-1)
	if n > 3 && rng.IntN(2) == 0 {
		replace = 6 * time.Second
	}
	s.change = func(o *Options) {
		o.Dial = nil // set for each
		o.Journal.SegmentSize, o.SnapshotLogBytes, o.TrailingLogBytes = 64<<10, snapshot, -1
		o.ProbeInterval, o.ReclaimInterval, o.LeadAfter, o.ReplaceAfter = 500*time.Millisecond, time.Second, 2*time.Second, replace
		o.ScrubBytesPerSecond = 64 << 10
		o.MinFreeSpace, o.MinFreeSpaceLwm, o.Reserve = 256<<10, 512<<10, 256<<10
	}
	s.conn = peers.NewConns(s.net.Dialer("client"))
	for i := range n {
		id := string(rune('a' + i))
		s.ids = append(s.ids, id)
		s.nodes[id] = newTestBookie(id, storagetest.Address(id))
		if i < members {
			s.members = append(s.members, Member{ID: id, Address: storagetest.Address(id)})
		}
	}
	for _, id := range s.ids {
		s.init(s.nodes[id])
	}
	return s
}

// begin starts a bookie over what is on its disk.
func (s *sim) begin(id string) {
	s.t.Helper()
	if err := s.tryBegin(id); err != nil {
		s.t.Fatalf("%s does not start: %v", id, err)
	}
}

func (s *sim) tryBegin(id string) (err error) {
	b := s.nodes[id]
	s.ports[id] = s.net.Listen(id)
	o := s.options(b, s.ports[id])
	o.AdvertisedAddress, o.Dial = b.addr, s.net.Dialer(id)
	o.Logger = s.said.logger()
	b.Bookie, err = Open(context.Background(), o)
	if err != nil {
		s.ports[id].Kill()
	}
	return err
}

// powerOff takes the power from some bookies, all at the same moment.
func (s *sim) powerOff(ids ...string) {
	for _, id := range ids {
		s.nodes[id].disk.PowerOffAfter(0)
		s.ports[id].Kill()
	}
	for _, id := range ids {
		s.end(id)
		b := s.nodes[id]
		b.disk = b.disk.Crash(s.rng.Uint64())
		b.fs = simdisk.NewInject(b.disk)
	}
}

// end closes a bookie that may have failed.
func (s *sim) end(id string) {
	b := s.nodes[id]
	if b.Bookie == nil {
		return
	}
	_ = b.Close(context.Background()) // what it says is what was done to it
	b.Bookie = nil
	s.ports[id].Kill()
	b.fs.Heal()
}

// revive does what an operator's supervisor does: a process that has ended is started again.
func (s *sim) revive() {
	for _, id := range s.ids {
		if s.nodes[id].Bookie == nil {
			s.begin(id)
		} else {
			s.restartIfFailed(id)
		}
	}
}

func (s *sim) restartIfFailed(id string) {
	if b := s.nodes[id]; b.Bookie != nil && len(b.Failed()) > 0 {
		s.t.Logf("%v: %s ended: %v", time.Since(simEpoch).Round(time.Millisecond), id, <-b.Failed())
		s.powerOff(id)
		s.begin(id)
	}
}

// someFaults runs a few of simFaults, one after the other.
func (s *sim) someFaults() {
	for range 4 + s.rng.IntN(6) {
		s.pause(2 * time.Second)
		fault := simFaults[s.rng.IntN(len(simFaults))]
		s.t.Logf("%v: %s", time.Since(simEpoch).Round(time.Millisecond), fault.name)
		fault.run(s)
		s.revive()
	}
}

// damageFiles stops the one bookie whose files are ever damaged, and flips some bits in them.
func (s *sim) damageFiles() {
	if s.damaged == "" {
		s.damaged = s.some()
	}
	s.end(s.damaged)
	for range 1 + s.rng.IntN(4) {
		s.flip(s.nodes[s.damaged].disk)
	}
}

func (s *sim) pause(most time.Duration) {
	time.Sleep(time.Duration(s.rng.Int64N(int64(most))))
}

func (s *sim) some() string { return s.ids[s.rng.IntN(len(s.ids))] }

// soon waits for something that must come true when nothing is broken any more.
func (s *sim) soon(what string, state func() string, cond func() bool) {
	s.t.Helper()
	for range 6000 {
		if cond() {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	s.t.Fatalf("did not come true in five minutes without faults: %s\n%s\n%s", what, state(), s.said.last())
}

// simFaults end with the network whole and the disks well, but perhaps with bookies that have ended.
var simFaults = []struct {
	name string
	run  func(*sim)
}{
	{"power of one", func(s *sim) {
		s.powerOff(s.some())
		s.pause(10 * time.Second)
	}},
	{"power of all", func(s *sim) {
		s.powerOff(s.ids...)
	}},
	{"one stops", func(s *sim) {
		s.end(s.some())
		s.pause(10 * time.Second)
	}},
	{"one is cut off", func(s *sim) { s.cutOff(true, true) }},
	{"one hears nothing", func(s *sim) { s.cutOff(false, true) }},
	{"one is not heard", func(s *sim) { s.cutOff(true, false) }},
	{"a write or sync fails", func(s *sim) {
		b := s.nodes[s.some()]
		b.fs.FailIf(simdisk.Nth(1+s.rng.Int64N(20), simdisk.Kinds(simdisk.OpWrite, simdisk.OpSync)), errors.New("input/output error"))
		s.pause(5 * time.Second)
		b.fs.Heal()
	}},
	{"a disk hangs", func(s *sim) {
		b := s.nodes[s.some()]
		// Not of snapshots: they are written under a lock, and who waits for a lock stops virtual time.
		hang := b.fs.HangIf(func(op simdisk.Op) bool {
			return strings.HasSuffix(op.Name, ".seg") && (op.Kind == simdisk.OpWrite || op.Kind == simdisk.OpSync)
		})
		s.pause(5 * time.Second)
		b.fs.Heal()
		hang.Release()
	}},
	{"a disk is full", func(s *sim) { // however often it starts, there is room for that
		id := s.some()
		b := s.nodes[id]
		b.setFree(s.rng.Int64N(1 << (10 + s.rng.IntN(10))))
		s.pause(10 * time.Second)
		for range s.rng.IntN(4) {
			s.end(id)
			s.begin(id)
			s.pause(10 * time.Second)
		}
		b.disk.SetCapacity(1 << 50)
	}},
	{"files of one are damaged", (*sim).damageFiles},
}

// cutOff separates a bookie from all the others, and from writers and readers.
func (s *sim) cutOff(out, in bool) {
	one := s.some()
	s.separate(one, out, in)
	s.pause(10 * time.Second)
	s.separate(one, false, false)
}

// separate holds back what a bookie sends, and what it is sent, or lets it go.
func (s *sim) separate(one string, out, in bool) {
	for _, id := range append([]string{"client"}, s.ids...) {
		if id != one {
			s.net.SetCut(one, id, out)
			s.net.SetCut(id, one, in)
		}
	}
}

// files lists what a bookie has on its disk, by kind.
func (s *sim) files(disk *simdisk.Mem) map[string][]string {
	kinds := map[string][]string{}
	dirs := []string{"/data/journal"}
	for i := range s.ids {
		dirs = append(dirs, groupstate.SnapshotDir("/data", ledger.GroupID(i+1)))
	}
	for _, dir := range dirs {
		names, err := disk.List(dir)
		if err != nil {
			continue // it holds no replica of this group
		}
		for _, name := range names {
			switch kind := filepath.Ext(name); kind {
			case ".seg", ".sum", groupstate.FileSuffix, groupstate.LayerSuffix:
				kinds[kind] = append(kinds[kind], filepath.Join(dir, name))
			}
		}
	}
	return kinds
}

// flip turns a bit of some file.
func (s *sim) flip(disk *simdisk.Mem) {
	kinds := s.files(disk)
	names := kinds[slices.Sorted(maps.Keys(kinds))[s.rng.IntN(len(kinds))]]
	s.harm(disk, names[s.rng.IntN(len(names))], false)
}

// harm turns a bit of a file, or cuts it off, anywhere.
func (s *sim) harm(disk *simdisk.Mem, name string, cut bool) {
	f, err := disk.Open(name)
	if err != nil {
		s.t.Fatal(err)
	}
	size, err := f.Size()
	if err == nil && size > 0 {
		at, b := s.rng.Int64N(size), []byte{0}
		if cut {
			err = f.Truncate(at)
		} else {
			_, err = f.ReadAt(b, at)
			b[0] ^= 1 << s.rng.IntN(8)
			if err == nil {
				_, err = f.WriteAt(b, at)
			}
		}
		s.t.Logf("%v: %s at %d of %d, cut %t", time.Since(simEpoch).Round(time.Millisecond), name, at, size, cut)
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		s.t.Fatal(err)
	}
}
