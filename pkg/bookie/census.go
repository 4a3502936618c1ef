package bookie

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// census is what the metadata leader knows of the bookies' lives: for how long each has been silent, while this process
// looked. It begins anew with each change of leaders, so nobody is taken for dead on another's word, or because this
// process was stopped. It belongs to one goroutine.
type census struct {
	looked  time.Time
	elapsed time.Duration // that the last round counts for
	answers map[string]*bookiepb.StatusResponse
	silent  map[string]time.Duration
	cramped map[ledger.GroupID][]string // bookies whose disks filled up while these groups were to grow
	behind  map[place]standstill        // replicas of groups that change
}

// place is that of a bookie in a group.
type place struct {
	group  ledger.GroupID
	bookie string
}

// standstill is for how long a replica that is behind its leader has come no further.
type standstill struct {
	at     [3]uint64 // what it has applied, where its log ends, and what it lacks
	lasted time.Duration
}

// take enters one round: the bookies that were asked, with nil for those that did not answer. A round counts for no longer
// than most.
func (c *census) take(now time.Time, round map[string]*bookiepb.StatusResponse, most time.Duration) {
	var elapsed time.Duration
	if !c.looked.IsZero() {
		elapsed = min(now.Sub(c.looked), most)
	}
	silent := map[string]time.Duration{}
	for id, status := range round {
		if status == nil {
			silent[id] = c.silent[id] + elapsed
		}
	}
	c.looked, c.elapsed, c.answers, c.silent = now, elapsed, round, silent
}

// follow looks, once in a round, how the replicas of groups that change get on: a bookie may answer this one and be out of the
// reach of a group's leader, or be unable to open a replica.
func (c *census) follow(groups []metadata.GroupInfo) {
	behind := map[place]standstill{}
	for i := range groups {
		g := &groups[i]
		lead := c.leader(g.ID)
		if !g.Changing() {
			continue
		}
		copies := false
		for _, id := range g.Members() {
			if lead == nil || c.answers[id] == nil {
				c.remember(g, id, behind)
				continue
			}
			st := groupStatus(c.answers[id], g.ID)
			if keepsUp(st, lead) {
				continue
			}
			now, at := standstill{at: [3]uint64{st.GetApplied(), st.GetLastIndex(), st.GetMissing()}}, place{g.ID, id}
			was, known := c.behind[at]
			if known && was.at == now.at {
				now.lasted = was.lasted + c.elapsed
			}
			copies = copies || known && was.at != now.at
			behind[at] = now
		}
		if copies && len(g.Former) > 1 && len(g.Growing) == 0 {
			resetQueued(g, behind)
		}
	}
	c.behind = behind
}

// remember carries over for how long a replica has come no further when it cannot be compared with its leader just now: one answer that is
// missing is no progress. Those on their way out are to come no further.
func (c *census) remember(g *metadata.GroupInfo, id string, behind map[place]standstill) {
	at := place{g.ID, id}
	if was, known := c.behind[at]; known && slices.Contains(g.Replicas, id) {
		behind[at] = was
	}
}

// resetQueued begins anew with the replicas that have nothing yet, while another one copies the group: of those that take the places of
// others, one comes after the other.
func resetQueued(g *metadata.GroupInfo, behind map[place]standstill) {
	for _, id := range g.Replicas {
		if at := (place{g.ID, id}); behind[at].at == [3]uint64{} {
			delete(behind, at)
		}
	}
}

// keepsUp says whether a replica has about what its leader has.
func keepsUp(st, lead *bookiepb.GroupStatus) bool {
	return st.GetLeaderId() == lead.GetLeaderId() && st.GetApplied()+maxLag >= lead.GetApplied() && st.GetMissing() <= lead.GetMissing()
}

// leader is what the leader of a group says of it; nil: nobody leads it who answers.
func (c *census) leader(id ledger.GroupID) *bookiepb.GroupStatus {
	for _, status := range c.answers {
		if g := groupStatus(status, id); g.GetReady() {
			return g
		}
	}
	return nil
}

// stuck lists the groups in which a bookie is behind and has come no further for so long.
func (c *census) stuck(id string, least time.Duration) (out []ledger.GroupID) {
	for at, s := range c.behind {
		if at.bookie == id && s.lasted >= least {
			out = append(out, at.group)
		}
	}
	return out
}

// quiet lists the bookies that have been silent for so long.
func (c *census) quiet(least time.Duration) map[string]bool {
	out := map[string]bool{}
	for id, d := range c.silent {
		if d >= least {
			out[id] = true
		}
	}
	return out
}

// lacks lists the groups of which a bookie that takes no entries lacks some.
func (c *census) lacks(id string) (out []ledger.GroupID) {
	for _, g := range c.answers[id].GetGroups() {
		if c.answers[id].GetReadOnly() && g.GetMissing() > 0 {
			out = append(out, ledger.GroupID(g.GetGroup()))
		}
	}
	return out
}

// cram notes whose disks are too small for a group that grows. It is not tried again with them before another one leads the
// metadata: they would fill up again and again, and take no entries meanwhile.
func (c *census) cram(b *board) {
	for i := range b.groups {
		g := &b.groups[i]
		for _, id := range g.Members() {
			if len(g.Growing) == 0 || !b.filled(id) || slices.Contains(c.cramped[g.ID], id) {
				continue
			}
			if c.cramped == nil {
				c.cramped = map[ledger.GroupID][]string{}
			}
			c.cramped[g.ID] = append(c.cramped[g.ID], id)
		}
	}
}

// idle are the groups in which nothing is copied, as far as is known: nobody who answers leads them, or their leader lacks
// entries itself. Those may be lost, and a change would wait for them.
func (c *census) idle(groups []metadata.GroupInfo) map[ledger.GroupID]bool {
	return c.without(groups, func(g *bookiepb.GroupStatus) bool { return g.GetReady() && g.GetMissing() == 0 })
}

// leaderless are the groups that nobody who answers leads.
func (c *census) leaderless(groups []metadata.GroupInfo) map[ledger.GroupID]bool {
	return c.without(groups, (*bookiepb.GroupStatus).GetReady)
}

// without lists the groups of which no replica says something.
func (c *census) without(groups []metadata.GroupInfo, says func(*bookiepb.GroupStatus) bool) map[ledger.GroupID]bool {
	out := map[ledger.GroupID]bool{}
	for i := range groups {
		out[groups[i].ID] = true
	}
	for _, status := range c.answers {
		for _, g := range status.GetGroups() {
			if says(g) {
				delete(out, ledger.GroupID(g.GetGroup()))
			}
		}
	}
	return out
}

// probe asks all bookies for their status, at the same time.
func (b *Bookie) probe(ctx context.Context, ids []string) map[string]*bookiepb.StatusResponse {
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		round = map[string]*bookiepb.StatusResponse{}
	)
	for _, id := range ids {
		wg.Go(func() {
			status, err := b.statusOf(ctx, id)
			if err != nil {
				b.log.Debug("a bookie does not tell its status", "peer", id, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			round[id] = status
		})
	}
	wg.Wait()
	return round
}

// statusOf asks one bookie, this one included. An answer under the id of another bookie counts as none, and so does that of a wiped one:
// started again and again, it would pass for the bookie that is lost, whose replicas nobody would replace.
func (b *Bookie) statusOf(ctx context.Context, id string) (*bookiepb.StatusResponse, error) {
	if id == b.self.bookieID {
		return b.Status(), nil
	}
	ctx, cancel := context.WithTimeout(b.self.outgoing(ctx), b.opts.Raft.RPCTimeout)
	defer cancel()
	addr, ok := b.book.address(id)
	if !ok {
		return nil, errUnavailable
	}
	conn, err := b.conns.get(addr)
	if err != nil {
		return nil, err
	}
	var head grpcmeta.MD
	status, err := bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{}, grpc.Header(&head))
	if err != nil {
		return nil, err
	}
	if status.GetBookieId() != id || status.GetClusterId() != b.self.clusterID {
		b.links.misled(conn, status.GetBookieId())
		return nil, errStranger
	}
	if err := b.book.vouch(head); err != nil {
		return nil, err
	}
	return status, nil
}

// groupStatus finds a group in a bookie's status, nil when it holds no replica.
func groupStatus(s *bookiepb.StatusResponse, id ledger.GroupID) *bookiepb.GroupStatus {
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
