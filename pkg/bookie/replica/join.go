package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/raftnode"
)

// recordJoin writes that down, before raft gets the first entry.
//
// A replica that comes with nothing gets the log from its beginning, and old configurations with it. In one of them it may have been
// the only replica, before it left and forgot all:
//
//	the group           a ▶ a b c ▶ d b c ▶ d b c + a(no vote)
//	what a has of it    a
//
// It would elect itself when its leader falls silent, and acknowledge entries alone. So it abstains until it reaches that index.
//
// A restarted leader knows no commit index at first. Its calls are refused until it does, for which it needs no empty replica.
func (g *Replica) recordJoin(committed uint64, s *raftnode.GuardedStore) error {
	newest, _ := g.Snapshots.Newest()
	switch {
	case g.joinIndex.Load() != 0 || max(g.Store.Group.LastIndex(), newest.Index) != 0:
		return nil
	case committed == 0:
		return errCommitUnknown
	}
	_ = s.SetUint64([]byte(grouplog.JoinIndexKey), committed) // is never an error
	g.joinIndex.Store(committed)
	g.Tune()
	return nil
}

// errCommitUnknown: an empty replica waits for the leader's commit index.
var errCommitUnknown = errors.New("the leader does not say yet what is committed")

// joining reports whether the replica has not yet what the group had committed when it came.
func (g *Replica) joining() bool {
	newest, _ := g.Snapshots.Newest()
	return max(g.Store.Group.LastIndex(), newest.Index) < g.joinIndex.Load()
}

// timeout is the one for elections.
func (g *Replica) timeout() time.Duration {
	if g.joining() {
		return raftnode.NeverCampaign
	}
	return groupTimeout(g.Transport.Self, g.Info().Replicas, g.Opts.Raft)
}

// Tune brings the election timeout, and whether the replica abstains, up to date.
func (g *Replica) Tune() {
	if g.Raft.ReloadableConfig().ElectionTimeout == g.timeout() {
		return
	}
	err := g.ReloadConfig(func(c *raft.ReloadableConfig) { // all of it here: others may do the same
		c.ElectionTimeout = g.timeout()
		c.HeartbeatTimeout = c.ElectionTimeout
		g.Transport.Abstains.Store(c.ElectionTimeout == raftnode.NeverCampaign)
	})
	if err != nil {
		g.Log.Error("cannot change the timeouts of a group", "group", g.ID, "error", err)
	}
}

// admits reports whether the replica takes a peer's calls and asks for its vote. A replica that starts empty may be a former
// member that has forgotten its votes. With a peer cut off since then, it would be a majority of the old configuration:
//
//	a, cut off            b                          the group
//	a b c                 a b c                      a b c ▶ d b c ▶ d e c
//	                      forgets all                ▶ d b c
//	vote for me! ───────▶ knows nobody better
//	leads a b, which the group knows nothing of
//
// So only members of the record count until it is settled. Raft's configuration cannot tell: the same one may recur.
func (g *Replica) admits(peer string) bool {
	if g.established.Load() {
		return true
	}
	info := g.Info()
	if !info.Changing() || info.Founding(g.Transport.Self) != nil { // or it has been here since the group began
		g.established.Store(true)
		return true
	}
	return slices.Contains(info.Members(), peer)
}
