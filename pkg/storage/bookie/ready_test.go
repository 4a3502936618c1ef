package bookie

import (
	"context"
	"fmt"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
)

// Whoever restarts one bookie after the other goes on when one is ready. It is not before it has applied what the others have
// committed while it was away: it was as soon as it knew who leads, or had a snapshot, and not yet what came behind that.
func TestReadyIsCaughtUp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, noTrailingLog)
		c.create(7)
		victim, others := c.follower()
		c.stop(victim)
		c.write(7, 0, 50)
		for _, id := range others {
			c.compact(id)
		}
		c.write(7, 50, 5)
		committed := c.nodes[c.leader(1)].groups.Get(1).Raft.CommitIndex()
		c.startReady(victim)
		g := c.nodes[victim].groups.Get(1)
		if goal, applied := g.Transport.CatchUpTo.Load(), g.Raft.AppliedIndex(); goal < committed || applied < goal {
			t.Errorf("it is ready and has applied %d of %d, and was told of %d", applied, committed, goal)
		}
		g.Transport.CatchUpTo.Store(g.Raft.AppliedIndex() + 3)
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if c.nodes[victim].Ready(over) == nil {
			t.Error("it is ready before it has what it was told of")
		}
		c.write(7, 55, 5)
		c.ready(victim)
	})
}

// Whoever restarts one bookie after the other takes away most of the metadata's members that are up to date, if one is ready that
// is not. Where nobody leads them, because the others are down, nobody waits: they may be started only when this one is ready.
func TestReadyHasTheMetadata(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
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
		ahead := func(n uint64) { m.Transport.CatchUpTo.Store(m.Raft.LastIndex() + n) }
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
		c.eventually("it waits for nobody", func() bool { return !m.Leads() && !b.member.behind() })
		if m.Raft.AppliedIndex() >= m.Transport.CatchUpTo.Load() {
			t.Error("it has caught up with nobody")
		}
	})
}
