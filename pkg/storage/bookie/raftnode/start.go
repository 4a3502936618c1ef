package raftnode

import (
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/ledger"
)

const (
	// askEvery is the pause between the questions of campaignAtStart.
	askEvery = 50 * time.Millisecond
	// askPatience keeps a voter that is down from holding up the next question to the others.
	askPatience = 200 * time.Millisecond
	// startTurn keeps the replicas of a group apart.
	startTurn = 150 * time.Millisecond
	// headStart lets the preferred replica win, even if its bookie starts a little later.
	headStart = 750 * time.Millisecond
)

// campaignAtStart spares a group whose replicas all start the wait for an election timeout. Until that timeout could fire, it
// asks the voters for pre-votes, and campaigns when it has a majority. A voter that follows a leader gives none, so a replica
// that returns to a working group disturbs nobody.
func (n *Node) campaignAtStart(timeout time.Duration, preferred bool) {
	if !preferred && n.ID != ledger.MetadataGroup && n.Raft.CurrentTerm() <= 1 {
		return // the preferred replica of a new group may not have heard of it yet
	}
	end := time.Now().Add(timeout)
	for pause := n.firstPause(timeout, preferred); ; pause = askEvery {
		select {
		case <-time.After(pause):
		case <-n.Stop:
			return
		}
		if !n.lacksLeader() || !time.Now().Before(end) {
			return
		}
		if term := n.Raft.CurrentTerm(); n.hasPreVotes(term+1) && n.Raft.CurrentTerm() == term && time.Now().Before(end) {
			n.Campaign("", time.Until(end))
			return
		}
	}
}

func (n *Node) firstPause(timeout time.Duration, preferred bool) time.Duration {
	turn := time.Duration(n.Rank("")) * startTurn
	switch {
	case preferred:
		return 0
	case n.ID == ledger.MetadataGroup:
		return turn
	}
	return turn + min(headStart, timeout/2)
}

// lacksLeader reports whether this is one of several voters, and neither follows a leader nor campaigns.
func (n *Node) lacksLeader() bool {
	return n.Leader() == "" && n.Raft.State() == raft.Follower && n.Rank("") >= 0 && !n.IsAlone()
}

// hasPreVotes reports whether a majority has said in time that it would elect this replica in that term.
func (n *Node) hasPreVotes(term uint64) bool {
	req := &raft.RequestPreVoteRequest{RPCHeader: n.Transport.timeoutNowRequest().RPCHeader, Term: term}
	req.LastLogIndex, req.LastLogTerm = n.lastEntry()
	voters := n.Voters()
	answers := make(chan bool, len(voters))
	for _, id := range voters {
		n.wg.Go(func() {
			var resp raft.RequestPreVoteResponse
			answers <- id == n.Transport.Self || n.Transport.RequestPreVote(raft.ServerID(id), "", req, &resp) == nil && resp.Granted
		})
	}
	late, missing := time.After(askPatience), len(voters)/2+1
	for range voters {
		select {
		case granted := <-answers:
			if granted {
				missing--
			}
			if missing == 0 {
				return true
			}
		case <-late:
			return false
		}
	}
	return false
}

// lastEntry is the end of the log, or of a snapshot beyond it. Raft tells the term only in its statistics.
func (n *Node) lastEntry() (index, term uint64) {
	stats := n.Raft.Stats()
	number := func(key string) uint64 {
		v, _ := strconv.ParseUint(stats[key], 10, 64) // 0 only costs the pre-votes
		return v
	}
	if number("last_snapshot_index") > number("last_log_index") {
		return number("last_snapshot_index"), number("last_snapshot_term")
	}
	return number("last_log_index"), number("last_log_term")
}
