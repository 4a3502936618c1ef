package raftnode

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// testGroup is a group of three replicas over a network in memory, in virtual time, of which only a ever stands for election.
// The replicas are the plain library, with its own transport, stores and settings, or are put together as the groups
// of a bookie are. Both have the same machine and the same disk, so a hazard shows with the first and not with the others.
type testGroup struct {
	t     *testing.T
	net   *storagetest.Net
	start func(*testGroup, *replica)
	all   map[string]*replica
}

// replica is what one of them is made of. The disk outlives a restart.
type replica struct {
	id       string
	log      *refusingLog
	trailing uint64 // entries that stay in the log behind a snapshot
	snaps    slowSnapshots
	fsm      *tally
	raft     *raft.Raft
	health   *fault.Health // nil: the library has none
	stop     func()
}

// refusingLog refuses to store some entries, as a full disk does.
type refusingLog struct {
	*raft.InmemStore
	refuse  atomic.Int64 // so many calls
	refused atomic.Int64
}

func (s *refusingLog) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *refusingLog) StoreLogs(logs []*raft.Log) error {
	if s.refuse.Add(-1) >= 0 {
		s.refused.Add(1)
		return journal.ErrNoSpace
	}
	return s.InmemStore.StoreLogs(logs)
}

// slowSnapshots take a while to read: time stands still in a bubble as long as anything goes on without waiting.
type slowSnapshots struct{ *raft.InmemSnapshotStore }

func (s slowSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.InmemSnapshotStore.Open(id)
	return meta, slowReader{r}, err
}

type slowReader struct{ io.ReadCloser }

func (r slowReader) Read(b []byte) (int, error) {
	time.Sleep(100 * time.Millisecond)
	return r.ReadCloser.Read(b)
}

// tally counts what it applies. Its snapshot is the number.
type tally struct{ applied, restored atomic.Uint64 }

func (f *tally) Apply(*raft.Log) any { return f.applied.Add(1) }

func (f *tally) Snapshot() (raft.FSMSnapshot, error) { return tallied(f.applied.Load()), nil }

func (f *tally) Restore(r io.ReadCloser) error {
	var n uint64
	err := binary.Read(r, binary.BigEndian, &n)
	f.applied.Store(n)
	f.restored.Add(1)
	return errors.Join(err, r.Close())
}

type tallied uint64

func (n tallied) Persist(sink raft.SnapshotSink) error {
	return errors.Join(binary.Write(sink, binary.BigEndian, uint64(n)), sink.Close())
}

func (tallied) Release() {}

// newTrio makes the disks of replicas that have applied nothing yet. It starts none.
func newTrio(t *testing.T, start func(*testGroup, *replica), addresses func(id string) raft.ServerAddress) *testGroup {
	c := &testGroup{t: t, net: storagetest.NewNet(), start: start, all: map[string]*replica{}}
	var conf raft.Configuration
	for _, id := range []string{"a", "b", "c"} {
		conf.Servers = append(conf.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: addresses(id)})
	}
	for _, s := range conf.Servers {
		r := &replica{
			id: string(s.ID), log: &refusingLog{InmemStore: raft.NewInmemStore()}, trailing: raft.DefaultConfig().TrailingLogs,
			snaps: slowSnapshots{raft.NewInmemSnapshotStore()}, fsm: &tally{},
		}
		first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(conf)}
		if err := errors.Join(r.log.StoreLog(first), r.setTerm(1)); err != nil {
			t.Fatal(err)
		}
		c.all[r.id] = r
	}
	return c
}

func (r *replica) setTerm(term uint64) error { return r.log.SetUint64([]byte(TermKey), term) }

// run starts replicas and waits until a leads.
func (c *testGroup) run(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		c.start(c, c.all[id])
	}
	c.within(time.Minute, "a leads", func() bool { return c.all["a"].raft.State() == raft.Leader })
}

func (c *testGroup) stopAll() {
	for _, r := range c.all {
		if r.stop != nil {
			r.stop()
			r.stop = nil
		}
	}
}

// comesTrue waits for something.
func (c *testGroup) comesTrue(most time.Duration, cond func() bool) bool {
	for end := time.Now().Add(most); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if cond() {
			return true
		}
	}
	return false
}

func (c *testGroup) within(most time.Duration, what string, cond func() bool) {
	c.t.Helper()
	if !c.comesTrue(most, cond) {
		c.t.Fatalf("did not come true in %v: %s", most, what)
	}
}

// apply commits some proposals, all under way at once.
func (c *testGroup) apply(n int) {
	c.t.Helper()
	var all []raft.ApplyFuture
	for range n {
		all = append(all, c.all["a"].raft.Apply([]byte("x"), time.Minute))
	}
	for _, f := range all {
		if err := f.Error(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// follows reports whether b has applied what the leader has.
func (c *testGroup) follows() bool {
	return c.all["b"].fsm.applied.Load() == c.all["a"].fsm.applied.Load()
}

// startPlain starts a replica as the library's documentation does.
func startPlain(c *testGroup, r *replica) {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger, conf.TrailingLogs = raft.ServerID(r.id), hclog.NewNullLogger(), r.trailing
	if r.id != "a" {
		conf.HeartbeatTimeout, conf.ElectionTimeout = NeverCampaign, NeverCampaign
	}
	port := c.net.Listen(r.id)
	transport := &remembering{NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: simStream{port, c.net.Dialer(r.id)}, MaxPool: 3, Timeout: 10 * time.Second, Logger: conf.Logger,
	})}
	var err error
	r.raft, err = raft.NewRaft(conf, r.fsm, r.log, r.log, r.snaps, transport)
	if err != nil {
		c.t.Fatal(err)
	}
	r.stop = func() {
		transport.release()
		err := r.raft.Shutdown().Error()
		transport.CloseStreams()
		if err := errors.Join(err, transport.Close()); err != nil {
			c.t.Error(err)
		}
		port.Kill()
	}
}

func simAddress(id string) raft.ServerAddress {
	return raft.ServerAddress(storagetest.Address(id))
}

func ownAddress(id string) raft.ServerAddress { return raft.ServerAddress(id) }

// simStream is what the library's transport wants of a network.
type simStream struct {
	*storagetest.Listener
	dial settings.Dial
}

func (s simStream) Dial(to raft.ServerAddress, wait time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	return s.dial(ctx, string(to))
}

// remembering is the library's transport, and knows its pipelines: those that hang would hang for ever, and the test with
// them.
type remembering struct {
	*raft.NetworkTransport
	mu    sync.Mutex
	pipes []raft.AppendPipeline
}

func (t *remembering) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, at)
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.pipes = append(t.pipes, p)
	}
	return p, err
}

func (t *remembering) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.pipes {
		_ = p.Close() // is never an error
	}
}

// startAsBookie starts a replica as a bookie does, and again when it has failed.
func startAsBookie(c *testGroup, r *replica) {
	log := slog.New(slog.DiscardHandler)
	if err := HealLog(r.log, r.snaps, log); err != nil {
		c.t.Fatal(err)
	}
	var members []datadir.Member
	for id := range c.all {
		members = append(members, datadir.Member{ID: id, Address: storagetest.Address(id)})
	}
	conns := peers.NewConns(c.net.Dialer(r.id))
	links := peers.NewLinks(datadir.Identity{ClusterID: "test", BookieID: r.id},
		peers.OpenAddressBook(simdisk.NewMem(), "/data", members, log), conns, log)
	r.health = fault.NewHealth(nil)
	n := &Node{Health: r.health, Log: log, Wait: 10 * time.Second, Stop: make(chan struct{})}
	o := settings.Options{Raft: settings.RaftOptions{RPCTimeout: 10 * time.Second, SnapshotTimeout: time.Minute}}
	o.EnsureDefaults()
	timeout := o.Raft.PreferredTimeout
	if r.id != "a" {
		timeout = NeverCampaign
	}
	err := n.Start(links, o.Raft, Options{
		ID: 1, Timeout: timeout, FSM: r.fsm, Trailing: r.trailing,
		Store:     &GuardedStore{Store: r.log, Health: r.health, Stop: n.Stop},
		Snapshots: &LockedSnapshots{SnapshotStore: r.snaps, Log: r.log, Diverged: r.health.Fail},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	r.raft = n.Raft
	service := &Service{Links: links, Find: func(ledger.GroupID) *Transport { return n.Transport }, Opts: o.Raft}
	lanes := peers.NewLanes(service.Exchange, log)
	server := grpc.NewServer(append(bookiepb.ServerOptions(), grpc.Creds(lanes))...)
	bookiepb.RegisterRaftServer(server, service)
	stopServing := storagetest.ServeOn(c.net, r.id, server, lanes.Stop)
	r.stop = func() {
		n.Close(context.Background())
		links.Close()
		conns.Close()
		stopServing()
	}
}

// supervise starts replicas again that have failed.
func (c *testGroup) supervise() {
	for _, r := range c.all {
		if r.stop != nil && r.health != nil && !r.health.OK() {
			r.stop()
			c.start(c, r)
		}
	}
}

// tailed gives b a tail of entries that the others, which are in a later term, never had.
func (c *testGroup) tailed() *replica {
	b := c.all["b"]
	err := errors.Join(c.all["a"].setTerm(9), c.all["c"].setTerm(9), b.log.StoreLogs(storagetest.Logs(2, 60, 2)), b.setTerm(2))
	if err != nil {
		c.t.Fatal(err)
	}
	return b
}

// Raft issue #697. A replica comes back with a tail of entries that were never committed, beyond the end of the snapshot that
// it is sent because the leader's log begins behind it. The library takes the snapshot, keeps its own entry at the snapshot's
// end, refuses what comes next, and is sent the snapshot again: for hours. Ours starts again without the tail.
func TestSnapshotLivelock(t *testing.T) {
	diverged := func(t *testing.T, start func(*testGroup, *replica), addresses func(string) raft.ServerAddress) *testGroup {
		c := newTrio(t, start, addresses)
		c.all["a"].trailing = 0
		b := c.tailed()
		c.run("a", "c")
		c.apply(20)
		if err := c.all["a"].raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		c.apply(20)
		time.Sleep(time.Minute) // calls from before the snapshot are over: one of them could cut the tail
		c.start(c, b)
		return c
	}
	t.Run("library", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c := diverged(t, startPlain, simAddress)
			defer c.stopAll()
			b := c.all["b"]
			if c.comesTrue(time.Minute, c.follows) {
				t.Fatal("the library has no such hazard any more: what is done about it may go")
			}
			if b.fsm.restored.Load() < 20 || b.raft.LastContact().Before(time.Now().Add(-time.Minute)) {
				t.Errorf("it was sent the snapshot %d times, last contact %v ago", b.fsm.restored.Load(), time.Since(b.raft.LastContact()))
			}
			t.Logf("it was sent the snapshot %d times", b.fsm.restored.Load())
		})
	})
	t.Run("ours", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c := diverged(t, startAsBookie, ownAddress)
			defer c.stopAll()
			b := c.all["b"]
			c.within(time.Minute, "b follows", func() bool {
				c.supervise()
				return c.follows()
			})
			c.apply(20)
			c.within(time.Minute, "b goes on following", c.follows)
			if n := b.fsm.restored.Load(); n > 2 { // when it was sent, and when b started again
				t.Errorf("the snapshot was restored %d times", n)
			}
			metas, err := b.snaps.List()
			if err != nil || len(metas) != 1 {
				t.Fatal(metas, err)
			}
			if other, err := Disagrees(b.log, metas[0]); err != nil || other {
				t.Errorf("the log still disagrees with the snapshot: %t, %v", other, err)
			}
		})
	})
}

// Raft issue #612. A replica refuses some entries, because its disk is full for a moment. The library's pipeline may then wait
// for ever, both ends for each other: the replica gets no entries any more, though its leader's heartbeats go on and all the
// others follow. We use no pipeline.
func TestFrozenFollower(t *testing.T) {
	const rounds = 200
	// frozen refuses a few entries under load, again and again, until b does not come back.
	frozen := func(c *testGroup) (round int) {
		for round = range rounds {
			c.all["b"].log.refuse.Store(int64(1 + round%3))
			c.apply(50)
			c.all["b"].log.refuse.Store(0)
			c.apply(1)
			if !c.comesTrue(time.Minute, c.follows) {
				return round
			}
		}
		return rounds
	}
	t.Run("library", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c := newTrio(t, startPlain, simAddress)
			defer c.stopAll()
			c.run("a", "b", "c")
			round := frozen(c)
			if round == rounds {
				t.Fatal("the library has no such hazard any more: what is done about it may go")
			}
			t.Logf("frozen in round %d", round)
			b := c.all["b"]
			had := b.fsm.applied.Load()
			c.apply(50)
			time.Sleep(10 * time.Minute)
			if got := b.fsm.applied.Load(); got != had || time.Since(b.raft.LastContact()) > time.Minute {
				t.Errorf("applied %d, then %d; last contact %v ago", had, got, time.Since(b.raft.LastContact()))
			}
		})
	})
	t.Run("ours", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c := newTrio(t, startAsBookie, ownAddress)
			defer c.stopAll()
			c.run("a", "b", "c")
			if round := frozen(c); round != rounds {
				b := c.all["b"]
				t.Errorf("frozen in round %d: failed %v, last contact %v ago", round, b.health.Err(), time.Since(b.raft.LastContact()))
			}
			if n := c.all["b"].log.refused.Load(); n < rounds/2 {
				t.Errorf("only %d calls were refused", n)
			}
		})
	})
}

// A replica comes back with a tail that was never committed, and its disk is full just when the leader's entries take the
// tail's place. The library has cut its log then and still believes that it ends where the tail ended: it refuses whatever
// comes, for ever. Ours writes nothing else before the entries are there.
func TestFullDiskBehindACutTail(t *testing.T) {
	const full = 7 // calls that are refused
	cut := func(t *testing.T, start func(*testGroup, *replica), addresses func(string) raft.ServerAddress) *testGroup {
		c := newTrio(t, start, addresses)
		b := c.tailed()
		b.log.refuse.Store(full)
		c.run("a", "c")
		c.apply(20)
		c.start(c, b)
		return c
	}
	t.Run("library", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c := cut(t, startPlain, simAddress)
			defer c.stopAll()
			if c.comesTrue(time.Minute, c.follows) {
				t.Fatal("the library has no such hazard any more: what is done about it may go")
			}
		})
	})
	t.Run("ours", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c := cut(t, startAsBookie, ownAddress)
			defer c.stopAll()
			c.within(time.Minute, "b follows", c.follows)
			if n := c.all["b"].log.refused.Load(); n != full {
				t.Errorf("%d calls were refused", n)
			}
		})
	})
}

// One of two replicas leads, removes itself, and loses the lead before the other has heard of that. The library elects nobody any
// more: the one has no vote by its own log, the other gets none from it because its log is shorter. Ours has the other one lead
// first, see TestOneOfTwoMembersDoesNotRemoveItself.
func TestOneOfTwoRemovesItself(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTrio(t, startPlain, simAddress)
		defer c.stopAll()
		left, gone := c.all["a"], c.all["b"]
		entry := func(index uint64, servers ...raft.Server) *raft.Log {
			return &raft.Log{
				Index: index, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: servers}),
			}
		}
		a, b := raft.Server{ID: "a", Address: simAddress("a")}, raft.Server{ID: "b", Address: simAddress("b")}
		err := errors.Join(left.log.StoreLog(entry(1, a, b)), gone.log.StoreLogs([]*raft.Log{entry(1, a, b), entry(2, a)}))
		if err != nil {
			t.Fatal(err)
		}
		c.start(c, left)
		c.start(c, gone)
		if c.comesTrue(10*time.Minute, func() bool { return left.raft.State() == raft.Leader }) {
			t.Fatal("the library has no such hazard any more: what is done about it may go")
		}
	})
}
