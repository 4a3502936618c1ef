package metagroup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// Who gives a slow disk more time for a write gets it everywhere: for the metadata, and before a leader is taken for one that
// stands still.
func TestSlowDisksHaveTime(t *testing.T) {
	o := settings.Options{Journal: settings.JournalOptions{WriteTimeout: time.Minute}}
	o.EnsureDefaults()
	if got := boltDeadline(&o); got < o.Journal.WriteTimeout {
		t.Errorf("the metadata have %s", got)
	}
	if o.StallTimeout <= o.Journal.WriteTimeout {
		t.Errorf("a leader has %s", o.StallTimeout)
	}
}

// A watcher that does not keep up is cut off, not waited for.
func TestSlowWatcherIsCutOff(t *testing.T) {
	f := newMetaFSM(fault.NewHealth(nil), 10)
	_, slow := f.Watch("/a/")
	_, other := f.Watch("/b/")
	for i := range 12 {
		txn := metadata.Txn{}.Then(metadata.Put(fmt.Sprint("/a/", i), nil))
		f.Apply(&raft.Log{Type: raft.LogCommand, Data: txn.Encode()})
	}
	if ev, _, ended := slow.Take(); !ended || len(ev) != 0 {
		t.Errorf("slow watcher: %d events, ended %t", len(ev), ended)
	}
	if _, _, ended := other.Take(); ended || len(f.watchers) != 1 {
		t.Error("the other watcher was cut off, too")
	}
}

// A round of verification answers only those who came before it began.
func TestVerifierCoalesces(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rounds := make(chan chan error)
		v := newVerifier(func(context.Context) error {
			answer := make(chan error)
			rounds <- answer
			return <-answer
		})
		defer v.close()
		var mu sync.Mutex
		var done []string
		read := func(name string) {
			go func() {
				err := v.Verify(context.Background())
				mu.Lock()
				defer mu.Unlock()
				done = append(done, fmt.Sprint(name, err))
			}()
			synctest.Wait()
		}
		read("a")
		first := <-rounds
		read("b")
		read("b")
		first <- nil
		second := <-rounds
		synctest.Wait()
		mu.Lock()
		storagetest.WantSlice(t, "after one round", done, "a<nil>")
		mu.Unlock()
		second <- ledger.ErrNotLeader
		synctest.Wait()
		mu.Lock()
		storagetest.WantSlice(t, "after two rounds", done, "a<nil>", "b"+ledger.ErrNotLeader.Error(), "b"+ledger.ErrNotLeader.Error())
		mu.Unlock()
	})
}

func TestVerifierRespectsContext(t *testing.T) {
	v := newVerifier(func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := v.Verify(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("verify: %v", err)
	}
	v.close()
	if err := v.Verify(t.Context()); !errors.Is(err, fault.ErrStopped) {
		t.Errorf("after close: %v", err)
	}
}

// What is written of a place outlives a restart, and an empty log is accepted only while nobody counts on it.
func TestMembershipFile(t *testing.T) {
	fs := simdisk.NewMem()
	if err := fs.MkdirAll("/data"); err != nil {
		t.Fatal(err)
	}
	member := &datadir.Cluster{Identity: datadir.Identity{BookieID: "a"}, Metadata: []datadir.Member{{ID: "a"}}}
	other := &datadir.Cluster{Identity: datadir.Identity{BookieID: "b"}, Metadata: member.Metadata}
	for _, c := range []struct {
		file string
		c    *datadir.Cluster
		want string
	}{
		{"", member, "held"},
		{"", other, "left"},
		{`{"state":"left","version":7}`, member, "left"},
		{`{"state":"joining","version":7}`, other, "joining"},
		{`{"state":"held","version":7}`, other, "held"},
		{`{"state":"hel`, other, ""},
		{`{"state":"founder"}`, other, ""},
	} {
		if c.file != "" {
			if err := datadir.WriteFile(fs, "/data/"+datadir.MembershipFile, []byte(c.file)); err != nil {
				t.Fatal(err)
			}
		}
		got, err := datadir.ReadMembership(fs, "/data", c.c)
		if (err != nil) != (c.want == "") || err == nil && string(got.State) != c.want {
			t.Errorf("%s: %v %v, want %q", c.file, got, err, c.want)
		}
	}
	empty, snapshots := raft.NewInmemStore(), raft.NewDiscardSnapshotStore()
	if mayOpen(empty, snapshots, false) == nil || mayOpen(empty, snapshots, true) != nil {
		t.Error("a log that is gone passes, or an empty newcomer does not")
	}
}

// A leader of the metadata that finds its disk full has done nothing and steps down: the caller is to ask the next one. A bookie
// that registers would end by anything else.
func TestMetadataOnAFullDiskIsAskedElsewhere(t *testing.T) {
	full := false
	log := storagetest.NewFullStore(func() bool { return full }, journal.ErrNoSpace)
	conf, snapshots := raft.DefaultConfig(), raft.NewInmemSnapshotStore()
	conf.LocalID, conf.Logger = "a", raftnode.NewRaftLogger(slog.New(slog.DiscardHandler))
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 50*time.Millisecond,
		50*time.Millisecond, 50*time.Millisecond
	_, transport := raft.NewInmemTransport("a")
	if err := raft.BootstrapCluster(conf, log, log, snapshots, transport, raftnode.ConfigurationOf([]string{"a"})); err != nil {
		t.Fatal(err)
	}
	g := &Group{
		opts: &settings.Options{
			MaxMetadataCommandBytes: 1 << 20, QueueTimeout: storagetest.Patience,
		}, reserve: &datadir.Reserve{}, slots: make(chan struct{}, 1),
	}
	g.Health, g.Wait, g.Stop = fault.NewHealth(nil), storagetest.Patience, make(chan struct{})
	var err error
	g.Raft, err = raft.NewRaft(conf, newMetaFSM(g.Health, 1), log, log, snapshots, transport)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = g.Raft.Shutdown().Error() }() // is never an error
	<-g.Raft.LeaderCh()
	if err := g.Raft.Barrier(storagetest.Patience).Error(); err != nil {
		t.Fatal(err)
	}
	g.Ready.Store(g.Raft.CurrentTerm())
	full = true // the barrier was before it
	txn := metadata.Txn{}.Then(metadata.Put("/k", nil))
	if _, err := g.Commit(t.Context(), &txn); !errors.Is(err, ledger.ErrNotLeader) {
		t.Errorf("%v, want %v", err, ledger.ErrNotLeader)
	}
}
