package placement

import (
	"maps"
	"slices"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// Census tracks how long each bookie has been silent or stuck, as seen by this metadata leader. Time under another leader,
// or while this process was paused, does not count. It is not safe for concurrent use.
type Census struct {
	lastRound time.Time
	elapsed   time.Duration // length of the last round
	Answers   map[string]*bookiepb.StatusResponse
	Silent    map[string]time.Duration
	tooSmall  map[ledger.GroupID][]string // bookies that filled up while the group grew onto them
	behind    map[replicaKey]stall        // lagging replicas of changing groups

	spreading spreading
}

type replicaKey struct {
	group  ledger.GroupID
	bookie string
}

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
	for _, g := range groups {
		copying := g.Changing() && c.trackGroup(&g, behind)
		if copying && len(g.Former) > 1 && len(g.Growing) == 0 { // empty replicas wait their turn while another one copies the group
			maps.DeleteFunc(behind, func(k replicaKey, s stall) bool {
				return k.group == g.ID && slices.Contains(g.Replicas, k.bookie) && s.at == [3]uint64{}
			})
		}
	}
	c.behind = behind
}

// trackGroup adds a group's lagging replicas to behind, and reports whether one of them has made progress.
func (c *Census) trackGroup(g *metadata.GroupInfo, behind map[replicaKey]stall) (copying bool) {
	lead := c.find(g.ID, (*bookiepb.GroupStatus).GetReady)
	for _, id := range g.Members() {
		key, st := replicaKey{g.ID, id}, GroupStatus(c.Answers[id], g.ID)
		was, known := c.behind[key]
		now := [3]uint64{st.GetApplied(), st.GetLastIndex(), st.GetMissing()}
		switch {
		case lead == nil || c.Answers[id] == nil: // a missed answer is no progress
			if known && slices.Contains(g.Replicas, id) {
				behind[key] = was
			}
		case keepsUp(st, lead):
		case known && was.at == now:
			behind[key] = stall{now, was.lasted + c.elapsed}
		default:
			behind[key], copying = stall{at: now}, copying || known
		}
	}
	return copying
}

// keepsUp reports whether a replica is within MaxLag of its leader and lacks no more records.
func keepsUp(st, lead *bookiepb.GroupStatus) bool {
	return st.GetLeaderId() == lead.GetLeaderId() && st.GetApplied()+MaxLag >= lead.GetApplied() &&
		st.GetMissing() <= lead.GetMissing()
}

// find returns the status of any replica of a group that matches, or nil.
func (c *Census) find(id ledger.GroupID, match func(*bookiepb.GroupStatus) bool) *bookiepb.GroupStatus {
	for _, status := range c.Answers {
		if g := GroupStatus(status, id); match(g) {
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

// NewPlanner returns a planner that knows what the last round has found. It notes the bookies that filled up while a group grew
// onto them, and this leader does not try them again.
func (c *Census) NewPlanner(hosts []Host, groups []metadata.GroupInfo, factor int) *Planner {
	if c.tooSmall == nil {
		c.tooSmall = map[ledger.GroupID][]string{}
	}
	b := newPlanner(hosts, groups, factor)
	b.idle, b.leaderless, b.tooSmall = map[ledger.GroupID]bool{}, map[ledger.GroupID]bool{}, c.tooSmall
	for _, g := range groups {
		b.leaderless[g.ID] = c.find(g.ID, (*bookiepb.GroupStatus).GetReady) == nil
		b.idle[g.ID] = c.find(g.ID, func(st *bookiepb.GroupStatus) bool { return st.GetReady() && st.GetMissing() == 0 }) == nil
		for _, id := range g.Members() {
			if len(g.Growing) > 0 && b.diskFull(id) && !slices.Contains(c.tooSmall[g.ID], id) {
				c.tooSmall[g.ID] = append(c.tooSmall[g.ID], id)
			}
		}
	}
	return b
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
