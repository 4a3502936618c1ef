package metagroup

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

// soleMember returns the leader of a metadata group that has no other member.
func soleMember(t *testing.T) *Group {
	t.Helper()
	o := &settings.Options{FS: simdisk.NewMem(), DataDir: "/data", MetadataDir: t.TempDir(), QueueTimeout: storagetest.Patience}
	o.Raft.MetadataTimeout = 100 * time.Millisecond
	o.EnsureDefaults()
	cluster := &datadir.Cluster{Identity: datadir.Identity{BookieID: "a"}, Metadata: []datadir.Member{{ID: "a"}}}
	if err := Bootstrap(o.MetadataDir, cluster); err != nil {
		t.Fatal(err)
	}
	links := peers.NewLinks(cluster.Identity, peers.NewAddressBook(nil), nil, storagetest.Logger(t))
	t.Cleanup(links.Close)
	g, err := Open(Deps{
		Opts: o, Links: links, Reserve: &datadir.Reserve{}, OnReady: func(bool) {}, Failed: func(err error) { t.Error(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := g.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	storagetest.Eventually(t, "it leads", g.IsReady)
	return g
}

// Far more commits come than can be carried out, and who asked gives up. Those that raft has not taken yet are not done: it would
// have no time for those that somebody waits for.
func TestCommitsThatNobodyWaitsFor(t *testing.T) {
	g := soleMember(t)
	ctx, giveUp := context.WithCancel(t.Context())
	thaw := g.FSM.Freeze() // the machine stands still
	var wg sync.WaitGroup
	for i := range 3 * MaxCommits {
		wg.Go(func() {
			txn := metadata.Txn{}.Then(metadata.Put(fmt.Sprint("/k/", i), nil))
			if _, err := g.Commit(ctx, &txn); err == nil {
				t.Error("a commit is answered that was not done")
			}
		})
	}
	storagetest.Eventually(t, "raft has enough", func() bool { return len(g.slots) == MaxCommits })
	giveUp()
	wg.Wait()
	thaw()
	storagetest.Eventually(t, "all are done that raft has", func() bool { return len(g.slots) == 0 })
	if n := len(g.Below("/k/")); n > MaxCommits {
		t.Errorf("%d commits were done, and nobody waited for any", n)
	}
	if err := g.Put(t.Context(), "/k/last", 0, "v"); err != nil {
		t.Errorf("a commit afterwards: %v", err)
	}
}
