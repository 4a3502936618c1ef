package raftnode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

// What raft says of a peer that is away is for debugging; what it says of its own disk is not.
func TestRaftLogLevels(t *testing.T) {
	var out bytes.Buffer
	l := NewRaftLogger(slog.New(slog.NewTextHandler(&out, nil)))
	l.Error("failed to make requestVote RPC", "error", errors.New("connection refused"))
	l.Error("failed to heartbeat to", "peer", "b")
	l.Error("failed to get log", "error", fault.ErrStopped)
	if out.Len() != 0 {
		t.Errorf("noise: %s", &out)
	}
	l.Error("failed to commit logs", "error", errors.New("disk"))
	if !strings.Contains(out.String(), "level=INFO") || !strings.Contains(out.String(), "failed to commit logs") {
		t.Errorf("silence: %q", &out)
	}
}

// A newcomer has the beginning of the log only, by which it is the only member, or one of those of long ago. It does not stand
// for election when it starts, nor when the process of its leader is gone.
func TestNewcomerDoesNotCampaign(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, voters := range [][]string{{"a"}, {"a", "b", "c"}} {
			s := raft.NewInmemStore()
			first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(ConfigurationOf(voters))}
			if err := errors.Join(s.StoreLog(first), s.SetUint64([]byte(TermKey), 1)); err != nil {
				t.Fatal(err)
			}
			n := startSilent(t, newSilent(), Options{Store: s, Abstains: true})
			time.Sleep(time.Minute)
			n.Campaign("", time.Second)
			synctest.Wait()
			if term := n.Raft.CurrentTerm(); term != 1 {
				t.Errorf("of %v, it stood for election: term %d, %v", voters, term, n.Raft.State())
			}
			n.Close(t.Context())
		}
	})
}

// The newest snapshot is damaged, and the log does not reach back to the one before it. The replica says that it is damaged,
// where raft panics: nothing else of the process would go on, and a new member of the metadata would never begin anew.
func TestLogWithoutItsSnapshotIsDamaged(t *testing.T) {
	s := raft.NewInmemStore()
	if err := s.StoreLogs(storagetest.Logs(5, 9, 1)); err != nil {
		t.Fatal(err)
	}
	if err := tryStart(t, newSilent(), Options{Store: s}); !errors.Is(err, fault.ErrDamaged) {
		t.Errorf("it starts: %v", err)
	}
}

// twoSnapshots has a newer one than can be opened.
type twoSnapshots struct {
	*raft.InmemSnapshotStore
	newer raft.SnapshotMeta
}

func (s *twoSnapshots) List() ([]*raft.SnapshotMeta, error) {
	older, err := s.InmemSnapshotStore.List()
	return append([]*raft.SnapshotMeta{&s.newer}, older...), err
}

func (s *twoSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == s.newer.ID {
		return nil, nil, vfs.ErrUnreadable
	}
	return s.InmemSnapshotStore.Open(id)
}

// The newest snapshot cannot be opened, and what it has is not in the log: the replica does not start as one that has never had
// it.
func TestStartWithAnOlderSnapshot(t *testing.T) {
	for _, last := range []uint64{0, 7, 9} {
		s := raft.NewInmemStore()
		if err := s.StoreLogs(storagetest.Logs(5, last, 1)); err != nil {
			t.Fatal(err)
		}
		snaps := &twoSnapshots{raft.NewInmemSnapshotStore(), raft.SnapshotMeta{ID: "newer", Index: 8, Term: 1}}
		putSnapshot(t, snaps, 4, 1, binary.BigEndian.AppendUint64(nil, 4))
		n := newSilent()
		err := tryStart(t, n, Options{
			FSM: &tally{}, Store: s, Snapshots: &LockedSnapshots{SnapshotStore: snaps, Log: s, Diverged: func(err error) { t.Error(err) }},
		})
		if err == nil {
			n.Close(t.Context())
		}
		if last < 8 && (!fault.Judge(err).Retryable() || !errors.Is(err, vfs.ErrUnreadable)) || last > 8 && err != nil {
			t.Errorf("the log ends at %d: %v", last, err)
		}
	}
}

// A snapshot is opened, and then not read to its end. The replica is opened again later; it is no reason for the bookie to end.
func TestStartWithASnapshotThatIsNotRestored(t *testing.T) {
	s, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	putSnapshot(t, snaps, 4, 1, nil) // its number is missing
	n := newSilent()
	err := tryStart(t, n, Options{
		FSM: &tally{}, Store: s, Snapshots: &LockedSnapshots{SnapshotStore: snaps, Log: s, Diverged: func(err error) { t.Error(err) }},
	})
	if !fault.Judge(err).Retryable() {
		t.Errorf("it starts: %v", err)
	}
}

// Who has no vote confirms nobody, nor does an answer in another term, or to an earlier call.
func TestLeaderAcks(t *testing.T) {
	voters := []string{"a", "b", "c"} // d is a non-voter
	for _, c := range []struct {
		id         raft.ServerID
		term, call uint64
		want       bool
	}{{"b", 5, 3, true}, {"c", 5, 4, true}, {"b", 5, 2, false}, {"b", 4, 3, false}, {"b", 6, 3, false}, {"d", 5, 3, false}} {
		w := &followers{by: map[raft.ServerID]lastAnswer{}}
		w.answered(c.id, c.term, c.call, 0)
		w.answered(c.id, c.term-1, c.call+1, 0) // long on its way
		if got := w.confirm(voters, "a", 5, 2); got != c.want {
			t.Errorf("%s has answered call %d in term %d: confirmed %t", c.id, c.call, c.term, got)
		}
	}
	if w := (&followers{}); !w.confirm(voters[:1], "a", 5, 2) || w.confirm(voters[1:2], "a", 5, 2) {
		t.Error("a group of one: who is it is confirmed, who is not is not")
	}
}
