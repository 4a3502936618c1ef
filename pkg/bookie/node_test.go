package bookie

import (
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/vfs"
)

// Who changes one of raft's settings does not put back what others have changed meanwhile.
func TestSettingsOfRaftAreChangedOneAtATime(t *testing.T) {
	c := newCluster(t, 1, nil)
	g := c.nodes["a"].groups.get(1)
	before := g.raft.ReloadableConfig()
	const rounds = 2000
	var wg sync.WaitGroup
	change := func(f func(c *raft.ReloadableConfig, i int)) {
		wg.Go(func() {
			for i := range rounds {
				if err := g.retune(func(c *raft.ReloadableConfig) { f(c, i) }); err != nil {
					t.Error(err)
				}
			}
		})
	}
	change(func(c *raft.ReloadableConfig, i int) {
		if want := before.TrailingLogs + uint64(i); c.TrailingLogs != want {
			t.Errorf("%d logs stay, not %d", c.TrailingLogs, want)
		}
		c.TrailingLogs++
	})
	change(func(c *raft.ReloadableConfig, i int) {
		if want := before.SnapshotInterval + time.Duration(i); c.SnapshotInterval != want {
			t.Errorf("a snapshot each %v, not %v", c.SnapshotInterval, want)
		}
		c.SnapshotInterval++
	})
	wg.Wait()
}

// The newest snapshot is damaged, and the log does not reach back to the one before it. The replica says that it is damaged, where raft
// panics: nothing else of the process would go on, and a new member of the metadata would never begin anew.
func TestLogWithoutItsSnapshotIsDamaged(t *testing.T) {
	s, links := raft.NewInmemStore(), testLinks(t, Member{})
	if err := s.StoreLogs(testLogs(5, 9, 1)); err != nil {
		t.Fatal(err)
	}
	n := node{health: newHealth(nil), log: links.log, wait: time.Second, stop: make(chan struct{})}
	err := n.start(links, RaftOptions{PreferredTimeout: time.Second, RPCTimeout: time.Second, MaxAppendEntries: 1}, nodeOptions{
		id: 1, timeout: neverStand, fsm: newMetaFSM(n.health, 1), store: s, snapshots: raft.NewInmemSnapshotStore(),
	})
	if !errors.Is(err, ErrDamaged) {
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

// The newest snapshot cannot be opened, and what it has is not in the log: the replica does not start as one that has never had it.
func TestStartWithAnOlderSnapshot(t *testing.T) {
	for _, last := range []uint64{0, 7, 9} {
		s, links := raft.NewInmemStore(), testLinks(t, Member{})
		if err := s.StoreLogs(testLogs(5, last, 1)); err != nil {
			t.Fatal(err)
		}
		snaps := &twoSnapshots{raft.NewInmemSnapshotStore(), raft.SnapshotMeta{ID: "newer", Index: 8, Term: 1}}
		_, trans := raft.NewInmemTransport("a")
		sink, err := snaps.Create(1, 4, 1, raft.Configuration{}, 1, trans)
		if err != nil {
			t.Fatal(err)
		}
		if err := tallied(4).Persist(sink); err != nil {
			t.Fatal(err)
		}
		n := node{health: newHealth(nil), log: links.log, wait: time.Second, stop: make(chan struct{})}
		err = n.start(links, RaftOptions{PreferredTimeout: time.Second, RPCTimeout: time.Second, MaxAppendEntries: 1}, nodeOptions{
			id: 1, timeout: neverStand, fsm: &tally{}, store: s,
			snapshots: &lockedSnapshots{SnapshotStore: snaps, log: s, diverged: func(err error) { t.Error(err) }},
		})
		if err == nil {
			n.close(t.Context())
		}
		if last < 8 && (!judge(err).transient() || !errors.Is(err, vfs.ErrUnreadable)) || last > 8 && err != nil {
			t.Errorf("the log ends at %d: %v", last, err)
		}
	}
}

// A snapshot is opened, and then not read to its end. The replica is opened again later; it is no reason for the bookie to end.
func TestStartWithASnapshotThatIsNotRestored(t *testing.T) {
	s, snaps, links := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), testLinks(t, Member{})
	_, trans := raft.NewInmemTransport("a")
	sink, err := snaps.Create(1, 4, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil { // its number is missing
		t.Fatal(err)
	}
	n := node{health: newHealth(nil), log: links.log, wait: time.Second, stop: make(chan struct{})}
	err = n.start(links, RaftOptions{PreferredTimeout: time.Second, RPCTimeout: time.Second, MaxAppendEntries: 1}, nodeOptions{
		id: 1, timeout: neverStand, fsm: &tally{}, store: s,
		snapshots: &lockedSnapshots{SnapshotStore: snaps, log: s, diverged: func(err error) { t.Error(err) }},
	})
	if !judge(err).transient() {
		t.Errorf("it starts: %v", err)
	}
}
