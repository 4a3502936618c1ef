package bookie

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"geminga/pkg/bubble"
	"geminga/pkg/journal"
	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/pkg/vfs"
	"geminga/rpc/bookiepb"
)

// zeros is a snapshot of any size.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func anInstall() *raft.InstallSnapshotRequest {
	return &raft.InstallSnapshotRequest{Term: 1, Configuration: raft.EncodeConfiguration(configurationOf([]string{"a", "b"}))}
}

// raftOn serves the calls of Raft on a host of a network in memory.
func raftOn(n *simNet, host string, service bookiepb.RaftServer) (stop func()) {
	server := grpc.NewServer(append(bookiepb.ServerOptions(), grpc.Creds(insecure.NewCredentials()))...)
	bookiepb.RegisterRaftServer(server, service)
	return serveOn(n, host, server, func() {})
}

// deafRaft takes a snapshot and reads none of it.
type deafRaft struct {
	bookiepb.UnimplementedRaftServer
}

func (deafRaft) InstallSnapshot(s grpc.ClientStreamingServer[bookiepb.SnapshotChunk, bookiepb.RaftResponse]) error {
	<-s.Context().Done()
	return s.Context().Err()
}

// Raft's shutdown waits for a snapshot that is being sent. A peer that reads nothing does not hold it up.
func TestSnapshotOnItsWayEndsWithItsReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newSimNet()
		defer raftOn(n, "b", deafRaft{})()
		ls := testLinks(t, Member{ID: "b", Address: "b:1"})
		ls.conns.dial = n.dialer("a")
		tr := newTransport(1, ls, newHealth(nil), RaftOptions{SnapshotTimeout: time.Hour})
		sent := make(chan error, 1)
		go func() {
			sent <- tr.InstallSnapshot("b", "b", anInstall(), &raft.InstallSnapshotResponse{}, zeros{})
		}()
		time.Sleep(time.Minute)
		select {
		case err := <-sent:
			t.Fatalf("it did not wait: %v", err)
		default:
		}
		start := time.Now()
		tr.close()
		if err := <-sent; err == nil || time.Since(start) > time.Second {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

// Raft reads a snapshot in its main loop, and votes for nobody meanwhile. A leader that is gone half-way, of which nobody
// is told, keeps it from that for no longer than a call may take; a disk that is slow here is not the leader's fault.
func TestSnapshotFromALeaderThatIsGone(t *testing.T) {
	const rpcTimeout = 5 * time.Second
	bubble.Test(t, func(t *testing.T) {
		n := newSimNet()
		there := testLinks(t, Member{ID: "b", Address: "b:1"})
		there.self.bookieID = "b"
		o := RaftOptions{RPCTimeout: rpcTimeout, SnapshotTimeout: 10 * time.Minute}
		follower := newTransport(1, there, newHealth(nil), o)
		defer raftOn(n, "b", &raftService{
			links: there, find: func(ledger.GroupID) *transport { return follower }, opts: o,
		})()
		here := testLinks(t, Member{ID: "b", Address: "b:1"})
		here.conns.dial = n.dialer("a")
		leader := newTransport(1, here, newHealth(nil), o)
		sent := make(chan error, 1)
		go func() {
			sent <- leader.InstallSnapshot("b", "b", anInstall(), &raft.InstallSnapshotResponse{}, zeros{})
		}()
		rpc := <-follower.Consumer() // from here on this is raft's main loop
		if _, err := io.CopyN(io.Discard, rpc.Reader, 1<<20); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // the disk
		if _, err := io.CopyN(io.Discard, rpc.Reader, 1<<20); err != nil {
			t.Errorf("a slow disk ends a snapshot: %v", err)
		}
		n.setCut("a", "b", true)
		n.setCut("b", "a", true)
		start := time.Now()
		if _, err := io.Copy(io.Discard, rpc.Reader); err == nil || time.Since(start) > rpcTimeout {
			t.Errorf("%v after %v", err, time.Since(start))
		}
		rpc.Respond(&raft.InstallSnapshotResponse{}, nil)
		n.setCut("a", "b", false)
		n.setCut("b", "a", false)
		if err := <-sent; err == nil {
			t.Error("half a snapshot was taken")
		}
	})
}

// Whoever restarts one bookie after the other goes on when one is ready. It is not before it has applied what the others have
// committed while it was away: it was as soon as it knew who leads, or had a snapshot, and not yet what came behind that.
func TestReadyIsCaughtUp(t *testing.T) {
	c := newCluster(t, 3, func(o *Options) { o.TrailingLogBytes, o.RecentBytes = -1, 1 })
	c.create(7)
	victim, others := c.follower()
	c.stop(victim)
	c.write(7, 0, 50)
	for _, id := range others {
		c.compact(id)
	}
	c.write(7, 50, 5)
	committed := c.nodes[c.leader(1)].groups.get(1).raft.CommitIndex()
	c.start(victim, nil)
	c.ready(victim)
	g := c.nodes[victim].groups.get(1)
	if goal, applied := g.transport.goal.Load(), g.raft.AppliedIndex(); goal < committed || applied < goal {
		t.Errorf("it is ready and has applied %d of %d, and was told of %d", applied, committed, goal)
	}
	g.transport.goal.Store(g.raft.AppliedIndex() + 3)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if c.nodes[victim].Ready(over) == nil {
		t.Error("it is ready before it has what it was told of")
	}
	c.write(7, 55, 5)
	c.ready(victim)
}

// Whoever restarts one bookie after the other takes away most of the metadata's members that are up to date, if one is ready that is not.
// Where nobody leads them, because the others are down, nobody waits: they may be started only when this one is ready.
func TestReadyHasTheMetadata(t *testing.T) {
	c := newCluster(t, 3, nil)
	lead := c.leader(ledger.MetadataGroup)
	victim := "a"
	if lead == victim {
		victim = "b"
	}
	b := c.nodes[victim]
	m := b.meta()
	over, cancel := context.WithCancel(t.Context())
	cancel()
	ahead := func(n uint64) { m.transport.goal.Store(m.raft.LastIndex() + n) }
	c.ready(victim)
	ahead(1000)
	if b.Ready(over) == nil || !b.Status().Metadata.Behind {
		t.Error("it is ready before it has what it was told of")
	}
	ahead(3)
	for i := range 4 {
		c.commit(metadata.Txn{}.Then(metadata.Put(fmt.Sprint("/k/", i), []byte("v"))))
	}
	c.ready(victim)
	ahead(1000)
	for id := range c.nodes {
		if id != victim {
			c.stop(id)
		}
	}
	c.eventually("it waits for nobody", func() bool { return !m.leads() && !b.lacksMetadata() })
	if m.raft.AppliedIndex() >= m.transport.goal.Load() {
		t.Error("it has caught up with nobody")
	}
}

// A replica that is being mended, or starts again without what was never committed, is not open, and its group can do without no other.
// Nobody waits for one that nobody can mend, or that waits for room; but for one that is opened as soon as its log can be read.
func TestReadyIsMended(t *testing.T) {
	for err, ready := range map[error]bool{
		ErrDamaged: false, errDiverged: false, errors.Join(errAlone, ErrDamaged): true, journal.ErrNoSpace: true,
		errUnread: false, vfs.ErrTooManyOpen: false, errors.Join(journal.ErrNoSpace, vfs.ErrTooManyOpen): false,
	} {
		gs := newGroups(groupDeps{log: slog.New(slog.DiscardHandler)}, "a", nil)
		gs.synced = true
		gs.handle(1, judge(err), err)
		if errors.Is(err, errAlone) {
			gs.slots[1].state = stopped
		}
		if gs.allLed(true) != ready {
			t.Errorf("%v: ready: %t", err, !ready)
		}
	}
}
