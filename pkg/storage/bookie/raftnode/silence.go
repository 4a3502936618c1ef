package raftnode

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft alone needs up to three election timeouts to notice that a leader is silent, and a replica that notices first is refused
// by those that have not. A group whose leader is cut off would have none for 3 to 9 seconds. The functions here elect another
// after one timeout. Pre-votes still keep a replica that is cut off by itself from disturbing the group.

// silence returns for how long this follower has not heard from its leader. It is 0 if it has no leader.
func (n *Node) silence() time.Duration {
	if n.Raft.State() != raft.Follower || n.Leader() == "" {
		return 0
	}
	return time.Since(n.Raft.LastContact())
}

// replaceSilentLeaders campaigns when the leader has been silent for the group's shortest timeout, if a majority would vote.
func (n *Node) replaceSilentLeaders(shortest time.Duration) {
	for pause := shortest; ; {
		select {
		case <-time.After(min(pause, shortest)):
		case <-n.Stop:
			return
		}
		leader, term := n.Leader(), n.Raft.CurrentTerm()
		// A replica that is not preferred has twice the timeout.
		timeout := max(shortest, n.Raft.ReloadableConfig().ElectionTimeout/2)
		if pause = timeout - n.silence(); pause > 0 {
			continue
		}
		rank := n.Rank(leader)
		if rank < 0 || n.Transport.Abstains() {
			pause = timeout
			continue
		}
		if pause += time.Duration(rank) * startTurn; pause > 0 {
			continue
		}
		if n.hasPreVotes(term+1) && n.Raft.CurrentTerm() == term && n.silence() >= timeout {
			n.Campaign(leader, timeout)
		}
		pause = 2 * startTurn
	}
}

// silentVoter lets a follower vote once its leader has been silent for as long as that leader's lease, as the Raft thesis allows
// (4.2.3). The library refuses until the follower's own timer has fired.
type silentVoter struct {
	*Node
	lease time.Duration
}

func (v *silentVoter) mayVote() bool { return v != nil && v.silence() >= v.lease }

// grants decides a pre-vote that the library has refused.
func (v *silentVoter) grants(req *raft.RequestPreVoteRequest) bool {
	if !v.mayVote() || req.Term < v.Raft.CurrentTerm() || !slices.Contains(v.Voters(), string(req.ID)) {
		return false
	}
	index, term := v.lastEntry()
	return req.LastLogTerm > term || req.LastLogTerm == term && req.LastLogIndex >= index
}
