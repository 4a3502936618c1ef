package raftnode

import (
	"errors"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// zeros is a snapshot of any size.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func anInstall() *raft.InstallSnapshotRequest {
	return &raft.InstallSnapshotRequest{
		LastLogIndex: 1, Term: 1, Configuration: raft.EncodeConfiguration(ConfigurationOf([]string{"a", "b"})),
	}
}

// raftOn serves the calls of Raft on a host of a network in memory.
func raftOn(n *storagetest.Net, host string, service bookiepb.RaftServer) (stop func()) {
	server := grpc.NewServer(append(bookiepb.ServerOptions(), grpc.Creds(insecure.NewCredentials()))...)
	bookiepb.RegisterRaftServer(server, service)
	return storagetest.ServeOn(n, host, server, func() {})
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
		n := storagetest.NewNet()
		defer raftOn(n, "b", deafRaft{})()
		ls := linksToB(t, n)
		tr := newTransport(1, ls, fault.NewHealth(nil), settings.RaftOptions{SnapshotTimeout: time.Hour})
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
		close(tr.closed)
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
		n := storagetest.NewNet()
		o := settings.RaftOptions{RPCTimeout: rpcTimeout, SnapshotTimeout: 10 * time.Minute}
		service, follower := serviceOfB(t, o)
		defer raftOn(n, "b", service)()
		here := linksToB(t, n)
		leader := newTransport(1, here, fault.NewHealth(nil), o)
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
		n.SetCut("a", "b", true)
		n.SetCut("b", "a", true)
		start := time.Now()
		if _, err := io.Copy(io.Discard, rpc.Reader); err == nil || time.Since(start) > rpcTimeout {
			t.Errorf("%v after %v", err, time.Since(start))
		}
		rpc.Respond(&raft.InstallSnapshotResponse{}, nil)
		n.SetCut("a", "b", false)
		n.SetCut("b", "a", false)
		if err := <-sent; err == nil {
			t.Error("half a snapshot was taken")
		}
	})
}

// A log that disagrees with the newest snapshot goes before raft sees it; one that agrees stays.
func TestHealLog(t *testing.T) {
	for _, c := range []struct {
		term uint64 // of the snapshot's last entry
		want uint64 // last index afterwards
	}{{1, 9}, {2, 0}} {
		store := raft.NewInmemStore()
		if err := store.StoreLogs(storagetest.Logs(1, 9, 1)); err != nil {
			t.Fatal(err)
		}
		snapshots := raft.NewInmemSnapshotStore()
		id := putSnapshot(t, snapshots, 5, c.term, nil)
		var reported error
		locked := &LockedSnapshots{SnapshotStore: snapshots, Log: store, Diverged: func(err error) { reported = err }}
		if _, r, err := locked.Open(id); err != nil || r.Close() != nil || (reported != nil) != (c.term == 2) {
			t.Errorf("term %d: reported %v (%v)", c.term, reported, err)
		}
		if err := HealLog(store, snapshots, storagetest.Logger(t)); err != nil {
			t.Fatal(err)
		}
		if last, _ := store.LastIndex(); last != c.want {
			t.Errorf("term %d: the log ends at %d, want %d", c.term, last, c.want)
		}
	}
}

// A replica takes a snapshot and is sent a newer one meanwhile. The late one is not kept, neither of ledgers nor of the metadata:
// see errSuperseded.
func TestLateSnapshotIsNotKept(t *testing.T) {
	files, err := raft.NewFileSnapshotStore(t.TempDir(), 2, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	_, trans := raft.NewInmemTransport("a")
	ours, err := groupstate.OpenSnapshotStore(simdisk.NewMem(), "/s", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, store := range []raft.SnapshotStore{ours, files} {
		s, f := &LockedSnapshots{SnapshotStore: store}, groupstate.NewFSM(fault.NewHealth(nil))
		late, err := s.Create(1, 5, 1, ConfigurationOf([]string{"a"}), 1, trans)
		if err != nil {
			t.Fatal(err)
		}
		newer, err := s.Create(1, 80, 2, ConfigurationOf([]string{"a"}), 1, trans)
		if err == nil {
			err = f.View().Persist(newer)
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := f.View().Persist(late); !errors.Is(err, errSuperseded) {
			t.Errorf("%T: raft is told that it was taken: %v", store, err)
		}
		if all, err := s.List(); err != nil || len(all) != 1 || all[0].Index != 80 {
			t.Errorf("%T: %v, %v", store, all, err)
		}
	}
}

// putSnapshot stores a snapshot and returns its id.
func putSnapshot(t *testing.T, s raft.SnapshotStore, index, term uint64, data []byte) string {
	t.Helper()
	sink, err := s.Create(1, index, term, raft.Configuration{}, 1, &Transport{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(data); errors.Join(err, sink.Close()) != nil {
		t.Fatal("cannot write a snapshot: ", err)
	}
	return sink.ID()
}
