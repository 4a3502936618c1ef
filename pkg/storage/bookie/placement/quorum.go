package placement

import (
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

// Quorum is a group as one of its replicas sees it.
type Quorum struct {
	Group   ledger.GroupID
	Voters  []string
	Applied uint64 // a voter that is far behind this index does not count
}

// Answers holds the status of bookies by id, and nil for those that do not answer.
type Answers = map[string]*bookiepb.StatusResponse

func (q Quorum) majority() int { return len(q.Voters)/2 + 1 }

// WaitsFor returns the voters that must recover before the group can do without self, or nil if it can now. A group of fewer than
// three never can, so there is nothing to wait for.
func (q Quorum) WaitsFor(self string, answers Answers) []string {
	if len(q.Voters) < 3 || !slices.Contains(q.Voters, self) {
		return nil
	}
	var unwell, full []string
	for _, id := range without(q.Voters, self) {
		switch {
		case !q.follows(answers[id]):
			unwell = append(unwell, id)
		case answers[id].GetDiskFull() && q.Group != ledger.MetadataGroup:
			full = append(full, id)
		}
	}
	well := len(q.Voters) - 1 - len(unwell)
	// If the group takes no entries even with self, the restart may be what gives it larger disks.
	endsWrites := !answers[self].GetDiskFull() && well-len(full) == q.majority()-1
	if well < q.majority() || endsWrites {
		return append(unwell, full...)
	}
	return nil
}

func (q Quorum) follows(bookie *bookiepb.StatusResponse) bool {
	g := GroupStatus(bookie, q.Group)
	return !bookie.GetStopping() && g.GetLeaderId() != "" && !g.GetBehind() && !g.GetFilling() && g.GetApplied()+MaxLag >= q.Applied
}

// Lost reports whether too few voters answer for a majority.
func (q Quorum) Lost(answers Answers) bool {
	return len(slices.DeleteFunc(slices.Clone(q.Voters), func(id string) bool { return answers[id] == nil })) < q.majority()
}
