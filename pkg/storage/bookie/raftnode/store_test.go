package raftnode

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

// failingStore fails as the test says.
type failingStore struct {
	Store
	err error
}

func (s *failingStore) StoreLogs([]*raft.Log) error      { return s.err }
func (s *failingStore) Set([]byte, []byte) error         { return s.err }
func (s *failingStore) SetUint64([]byte, uint64) error   { return s.err }
func (s *failingStore) GetLog(uint64, *raft.Log) error   { return s.err }
func (s *failingStore) DeleteRange(uint64, uint64) error { return s.err }

// A replica whose store failed says nothing any more: raft goes on with a lie, and the transport keeps it inside.
func TestFailedReplicaIsSilent(t *testing.T) {
	broken := errors.New("broken")
	var reported error
	h := fault.NewHealth(func(err error) { reported = err })
	s := &GuardedStore{Store: &failingStore{err: broken}, Health: h, Stop: make(chan struct{})}
	if err := s.SetUint64([]byte(TermKey), 5); err != nil {
		t.Errorf("raft would panic: %v", err)
	}
	if !errors.Is(reported, broken) || !errors.Is(reported, fault.ErrStore) || h.OK() {
		t.Errorf("reported %v", reported)
	}
	var log raft.Log
	if err := s.GetLog(9, &log); err != nil || log.Index != 9 || log.Type != raft.LogNoop {
		t.Errorf("raft would panic: %v %+v", err, log)
	}
	if err := s.StoreLogs(nil); err == nil {
		t.Error("a failed store takes writes")
	}
	if err := s.DeleteRange(1, 2); err == nil {
		t.Error("a failed store deletes")
	}
	links := peers.NewLinks(datadir.Identity{ClusterID: "c", BookieID: "a"}, nil, peers.NewConns(nil), nil)
	defer links.Close()
	tr := newTransport(1, links, h, settings.RaftOptions{RPCTimeout: time.Second})
	if err := tr.RequestVote("b", "b", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{}); !errors.Is(err, fault.ErrStopped) {
		t.Errorf("a failed replica asked for a vote: %v", err)
	}
	if _, err := tr.Serve(t.Context(), &raft.RequestVoteRequest{}, time.Second); !errors.Is(err, fault.ErrStopped) {
		t.Errorf("a failed replica answered: %v", err)
	}
}

// torn loses its power before it has written down for whom a vote is.
type torn struct{ *raft.InmemStore }

func (s torn) Set(key, val []byte) error {
	if string(key) == voteKey && len(val) > 0 {
		return errors.New("the power is off")
	}
	return s.InmemStore.Set(key, val)
}

// A replica ends in the middle of a vote. The candidate of the vote before does not get this one when it starts again, as it
// lacks entries that this replica has: it would lead without them.
func TestInterruptedVoteIsVoid(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := raft.NewInmemStore()
		first := &raft.Log{
			Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(ConfigurationOf([]string{"a", "b", "c"})),
		}
		err := errors.Join(disk.StoreLogs(append([]*raft.Log{first}, storagetest.Logs(2, 9, 5)...)), disk.SetUint64([]byte(TermKey), 5),
			disk.SetUint64([]byte(voteTermKey), 5), disk.Set([]byte(voteKey), []byte("b")))
		if err != nil {
			t.Fatal(err)
		}
		ask := func(s Store, candidate string, last uint64) (granted bool) {
			n := newSilent()
			startSilent(t, n, Options{Store: &GuardedStore{Store: s, Health: n.Health, Stop: n.Stop}})
			defer n.Close(t.Context())
			header := storagetest.Header(candidate)
			r, _ := n.Transport.Serve(t.Context(), &raft.RequestVoteRequest{
				RPCHeader: header, Term: 6, LastLogIndex: last, LastLogTerm: 5,
			}, time.Minute)
			vote, ok := r.(*raft.RequestVoteResponse) // or it has failed
			return ok && vote.Granted
		}
		if ask(torn{disk}, "c", 9) {
			t.Error("a vote was given that is not written down")
		}
		if ask(disk, "b", 8) {
			t.Error("b got the vote, though it lacks an entry")
		}
	})
}

// An answer that raft gives while the replica fails does not leave it.
func TestAnswerAfterFailureIsDropped(t *testing.T) {
	h := fault.NewHealth(nil)
	links := peers.NewLinks(datadir.Identity{ClusterID: "c", BookieID: "a"}, nil, peers.NewConns(nil), nil)
	defer links.Close()
	tr := newTransport(1, links, h, settings.RaftOptions{RPCTimeout: time.Second})
	go func() {
		rpc := <-tr.Consumer()
		h.Fail(errors.New("the vote was not persisted"))
		rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
	}()
	if resp, err := tr.Serve(t.Context(), &raft.RequestVoteRequest{}, time.Second); err == nil {
		t.Errorf("a vote left: %+v", resp)
	}
}

// A full disk passes: an append is refused, a term is kept when there is room again.
func TestFullDiskPasses(t *testing.T) {
	h := fault.NewHealth(nil)
	inner := &spaceStore{full: 3}
	s := &GuardedStore{Store: inner, Health: h, Stop: make(chan struct{})}
	if err := s.StoreLogs(nil); !errors.Is(err, journal.ErrNoSpace) || !h.OK() {
		t.Errorf("append on a full disk: %v", err)
	}
	if err := s.SetUint64([]byte(TermKey), 1); err != nil || !h.OK() || inner.kept != 1 {
		t.Errorf("term on a disk that was full for a while: %v, kept %d", err, inner.kept)
	}
}

type spaceStore struct {
	Store
	full, kept int
}

func (s *spaceStore) StoreLogs([]*raft.Log) error { return s.try() }

func (s *spaceStore) SetUint64([]byte, uint64) error {
	err := s.try()
	if err == nil {
		s.kept++
	}
	return err
}

func (s *spaceStore) try() error {
	if s.full > 0 {
		s.full--
		return journal.ErrNoSpace
	}
	return nil
}

// A process that has no descriptor left to read with has no damaged log. What is applied waits for one, and so does a snapshot.
func TestReadWithoutADescriptor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &GuardedStore{Store: &busyStore{}, Health: fault.NewHealth(nil), Stop: make(chan struct{})}
		log := new(raft.Log)
		if err := s.GetLog(7, log); err != nil || log.Index != 7 || string(log.Data) != "read" {
			t.Errorf("%+v: %v", log, err)
		}
		if err := s.Health.Err(); err != nil {
			t.Error(err)
		}
		snapshots := raft.NewInmemSnapshotStore()
		id := putSnapshot(t, snapshots, 7, 0, nil)
		locked := &LockedSnapshots{SnapshotStore: snapshots, Log: &busyStore{}, Diverged: s.Health.Fail, RetryRead: s.RetryRead}
		if _, r, err := locked.Open(id); err != nil || r.Close() != nil || !s.Health.OK() {
			t.Errorf("a snapshot that was installed: %v, %v", err, s.Health.Err())
		}
	})
}

// busyStore reads at the third try.
type busyStore struct {
	Store
	tries int
}

func (s *busyStore) GetLog(index uint64, log *raft.Log) error {
	s.tries++
	if s.tries < 3 {
		return fmt.Errorf("open a segment: %w", vfs.ErrTooManyOpen)
	}
	*log = raft.Log{Index: index, Data: []byte("read")}
	return nil
}

func TestDeadlineStore(t *testing.T) {
	release := make(chan struct{})
	defer close(release)
	asked := 0
	s := WithDeadline(&hangingStore{release: release}, 10*time.Millisecond, func() bool {
		asked++
		return asked < 3
	})
	if err := s.StoreLogs(nil); err == nil || asked != 3 || !strings.Contains(err.Error(), "journalWriteTimeoutSeconds") {
		t.Errorf("after %d deadlines: %v", asked, err)
	}
}

type hangingStore struct {
	Store
	release chan struct{}
}

func (s *hangingStore) StoreLogs([]*raft.Log) error {
	<-s.release
	return nil
}
