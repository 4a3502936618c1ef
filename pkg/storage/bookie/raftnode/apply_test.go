package raftnode

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"geminga/pkg/testkit/storagetest"
)

// A stopped raft still takes proposals into its queue, at random, and answers none of them.
func TestQueuedProposalsEnd(t *testing.T) {
	conf, store := raft.DefaultConfig(), raft.NewInmemStore()
	conf.LocalID, conf.Logger, conf.BatchApplyCh = "a", hclog.NewNullLogger(), true
	_, transport := raft.NewInmemTransport("")
	r, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{Raft: r, Stop: make(chan struct{})}
	close(n.Stop)
	if err := r.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	for range 32 {
		for _, wait := range []func() error{
			n.Barrier, n.Apply(nil, 0).Error,
			func() error { return n.Result(r.VerifyLeader()) }, func() error { return n.Result(r.Snapshot()) },
			func() error { return n.Result(r.RemoveServer("b", 0, 0)) },
		} {
			go func() { ended <- wait() }()
			select {
			case err := <-ended:
				if !errors.Is(err, raft.ErrRaftShutdown) {
					t.Fatal(err)
				}
			case <-time.After(storagetest.Patience):
				t.Fatal("a future outlives its node")
			}
		}
	}
}
