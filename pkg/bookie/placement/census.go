package placement

import (
	"slices"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// Census tracks how long each bookie has been silent or stuck, as seen by this metadata leader. Time under another leader,
// or while this process was paused, does not count. It is not safe for concurrent use.
type Census struct {
	lastRound time.Time
	elapsed   time.Duration // length of the last round
	Answers   map[string]*bookiepb.StatusResponse
	Silent    map[string]time.Duration
	TooSmall  map[ledger.GroupID][]string // bookies that filled up while the group grew onto them
	behind    map[replicaKey]stall        // lagging replicas of changing groups

	spreading spreading
}

type replicaKey struct {
	group  ledger.GroupID
	bookie string
}

// stall is how long a lagging replica has made no progress.
type stall struct {
	at     [3]uint64 // applied index, last index, missing records
	lasted time.Duration
}

// Record records a round of probes, nil for no answer. A round counts for no longer than limit.
func (c *Census) Record(now time.Time, round map[string]*bookiepb.StatusResponse, limit time.Duration) {
	var elapsed time.Duration
	if !c.lastRound.IsZero() {
		elapsed = min(now.Sub(c.lastRound), limit)
	}
	silent := map[string]time.Duration{}
	for id, status := range round {
		if status == nil {
			silent[id] = c.Silent[id] + elapsed
		}
	}
	c.lastRound, c.elapsed, c.Answers, c.Silent = now, elapsed, round, silent
}

// TrackProgress tracks the progress of replicas in changing groups, once a round. A bookie may answer probes and yet be cut off
// from a group's leader, or unable to open its replica.
func (c *Census) TrackProgress(groups []metadata.GroupInfo) {
	behind := map[replicaKey]stall{}
	for i := range groups {
		g := &groups[i]
		lead := c.leader(g.ID)
		if !g.Changing() {
			continue
		}
		copying := false
		for _, id := range g.Members() {
			if lead == nil || c.Answers[id] == nil {
				c.keepStall(g, id, behind)
				continue
			}
			st := GroupStatus(c.Answers[id], g.ID)
			if keepsUp(st, lead) {
				continue
			}
			now, at := stall{at: [3]uint64{st.GetApplied(), st.GetLastIndex(), st.GetMissing()}}, replicaKey{g.ID, id}
			was, known := c.behind[at]
			if known && was.at == now.at {
				now.lasted = was.lasted + c.elapsed
			}
			copying = copying || known && was.at != now.at
			behind[at] = now
		}
		if copying && len(g.Former) > 1 && len(g.Growing) == 0 {
			resetQueued(g, behind)
		}
	}
	c.behind = behind
}

// keepStall carries a replica's stall over a round in which it or its leader gave no answer, which is no progress.
func (c *Census) keepStall(g *metadata.GroupInfo, id string, behind map[replicaKey]stall) {
	at := replicaKey{g.ID, id}
	if was, known := c.behind[at]; known && slices.Contains(g.Replicas, id) {
		behind[at] = was
	}
}

// resetQueued restarts the clock of empty replicas that wait their turn while another one copies the group.
func resetQueued(g *metadata.GroupInfo, behind map[replicaKey]stall) {
	for _, id := range g.Replicas {
		if at := (replicaKey{g.ID, id}); behind[at].at == [3]uint64{} {
			delete(behind, at)
		}
	}
}

// keepsUp reports whether a replica is within MaxLag of its leader and lacks no more records.
func keepsUp(st, lead *bookiepb.GroupStatus) bool {
	return st.GetLeaderId() == lead.GetLeaderId() && st.GetApplied()+MaxLag >= lead.GetApplied() && st.GetMissing() <= lead.GetMissing()
}

// leader returns the status of a group at its leader; nil if no leader has answered.
func (c *Census) leader(id ledger.GroupID) *bookiepb.GroupStatus {
	for _, status := range c.Answers {
		if g := GroupStatus(status, id); g.GetReady() {
			return g
		}
	}
	return nil
}

// Stuck lists the groups in which a bookie lags and has made no progress for least.
func (c *Census) Stuck(id string, least time.Duration) (out []ledger.GroupID) {
	for at, s := range c.behind {
		if at.bookie == id && s.lasted >= least {
			out = append(out, at.group)
		}
	}
	return out
}

// Lacks lists the groups whose entries a read-only bookie is still missing.
func (c *Census) Lacks(id string) (out []ledger.GroupID) {
	for _, g := range c.Answers[id].GetGroups() {
		if c.Answers[id].GetReadOnly() && g.GetMissing() > 0 {
			out = append(out, ledger.GroupID(g.GetGroup()))
		}
	}
	return out
}

// NoteTooSmall records bookies that filled up while a group grew onto them. This leader does not try them again.
func (c *Census) NoteTooSmall(b *Planner) {
	for i := range b.groups {
		g := &b.groups[i]
		for _, id := range g.Members() {
			if len(g.Growing) == 0 || !b.diskFull(id) || slices.Contains(c.TooSmall[g.ID], id) {
				continue
			}
			if c.TooSmall == nil {
				c.TooSmall = map[ledger.GroupID][]string{}
			}
			c.TooSmall[g.ID] = append(c.TooSmall[g.ID], id)
		}
	}
}

// Idle returns the groups that copy nothing now: no leader has answered, or the leader itself lacks entries.
func (c *Census) Idle(groups []metadata.GroupInfo) map[ledger.GroupID]bool {
	return c.groupsWithout(groups, func(g *bookiepb.GroupStatus) bool { return g.GetReady() && g.GetMissing() == 0 })
}

// Leaderless returns the groups of which no leader has answered.
func (c *Census) Leaderless(groups []metadata.GroupInfo) map[ledger.GroupID]bool {
	return c.groupsWithout(groups, (*bookiepb.GroupStatus).GetReady)
}

// groupsWithout returns the groups in which no replica's status satisfies match.
func (c *Census) groupsWithout(groups []metadata.GroupInfo, match func(*bookiepb.GroupStatus) bool) map[ledger.GroupID]bool {
	out := map[ledger.GroupID]bool{}
	for i := range groups {
		out[groups[i].ID] = true
	}
	for _, status := range c.Answers {
		for _, g := range status.GetGroups() {
			if match(g) {
				delete(out, ledger.GroupID(g.GetGroup()))
			}
		}
	}
	return out
}

// GroupStatus finds a group in a bookie's status, nil when it holds no replica.
func GroupStatus(s *bookiepb.StatusResponse, id ledger.GroupID) *bookiepb.GroupStatus {
	if id == ledger.MetadataGroup {
		return s.GetMetadata()
	}
	for _, g := range s.GetGroups() {
		if ledger.GroupID(g.GetGroup()) == id {
			return g
		}
	}
	return nil
}

// MaxLag is how many proposals a replica may lag when it becomes a voter or the leader.
const MaxLag = 64
