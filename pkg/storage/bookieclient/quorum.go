package bookieclient

import (
	"slices"
	"time"

	"geminga/rpc/bookiepb"
)

// Quorum is the metadata group, as the bookies' last answers describe it.
type Quorum struct {
	Leader        string // empty: it has none, and nothing else is known
	Term, Applied uint64
	Members       []QuorumMember
}

// QuorumMember is a bookie of a Quorum.
type QuorumMember struct {
	ID, Address string
	LastIndex   uint64    // at most the leader's, which may have answered earlier
	Answered    time.Time // zero: it is silent
}

// Quorum returns a view that is as old as that of Storage.
func (c *Client) Quorum() Quorum {
	leaderID, t := c.Storage().Metadata.Leader, c.topology
	t.mu.Lock()
	defer t.mu.Unlock()
	reports := map[string]statusReport{}
	for _, r := range t.statuses {
		if r.at.After(reports[r.status.BookieId].at) {
			reports[r.status.BookieId] = r
		}
	}
	of := func(id string) *bookiepb.GroupStatus { return reports[id].status.GetMetadata() }
	leader, addresses := of(leaderID), t.addressesLocked()
	if !leader.GetReady() {
		return Quorum{}
	}
	q := Quorum{Leader: leaderID, Term: leader.Term, Applied: leader.Applied}
	for _, id := range slices.Sorted(slices.Values(leader.Replicas)) {
		q.Members = append(q.Members, QuorumMember{id, addresses[id], min(of(id).GetLastIndex(), leader.LastIndex), reports[id].at})
	}
	return q
}
