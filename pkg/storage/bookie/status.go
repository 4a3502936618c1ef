package bookie

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

// Status describes this bookie and its replicas.
func (b *Bookie) Status() *bookiepb.StatusResponse {
	out := &bookiepb.StatusResponse{
		ClusterId: b.self.ClusterID, ClusterUuid: b.self.UUID.Get(), BookieId: b.self.BookieID, Address: b.address,
		ReadOnly: b.readOnly.Refuses(), Leaving: b.registration.leaving.Load(), Room: b.disks.room.Load(),
		StopRequested: b.stop.requested.Load(), Stopping: b.stop.stopping.Load(), DiskFull: b.readOnly.DiskFull.Load(),
	}
	for _, g := range b.groups.All() {
		st := b.nodeStatus(&g.Node)
		g.Describe(st)
		out.Groups = append(out.Groups, st)
	}
	slices.SortFunc(out.Groups, func(x, y *bookiepb.GroupStatus) int { return cmp.Compare(x.Group, y.Group) })
	if m := b.meta(); m != nil {
		out.Metadata = b.nodeStatus(&m.Node)
		out.Metadata.Applied, out.Metadata.LastIndex = m.Raft.AppliedIndex(), m.Raft.LastIndex()
		out.Metadata.Replicas, out.Metadata.Filling, out.Metadata.Behind = m.Servers(), m.Transport.Abstains(), b.member.behind()
		if info := m.Record(); info != nil {
			out.Metadata.Growing = len(info.Growing) > 0
		}
	}
	return out
}

func (b *Bookie) nodeStatus(n *raftnode.Node) *bookiepb.GroupStatus {
	st := &bookiepb.GroupStatus{Group: uint32(n.ID), LeaderId: n.Leader(), Term: n.Raft.CurrentTerm(), Ready: n.IsReady()}
	st.Leader, _ = b.book.Address(st.LeaderId)
	if st.LeaderId == b.self.BookieID && n.Raft.State() == raft.Leader {
		st.Leader = b.address
	}
	return st
}

// statusFunc asks a bookie, possibly this one, for its status.
type statusFunc = func(ctx context.Context, id string) (*bookiepb.StatusResponse, error)

func (b *Bookie) statusOf(ctx context.Context, id string) (*bookiepb.StatusResponse, error) {
	if id == b.self.BookieID {
		return b.Status(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, b.opts.Raft.RPCTimeout)
	defer cancel()
	return b.links.Status(ctx, id)
}

// probe asks bookies for their status, all at once.
func probe(ctx context.Context, statusOf statusFunc, bookies []string, log *slog.Logger) placement.Answers {
	var wg sync.WaitGroup
	var mu sync.Mutex
	round := placement.Answers{}
	for _, peer := range bookies {
		wg.Go(func() {
			status, err := statusOf(ctx, peer)
			if err != nil {
				log.Debug("cannot get the status of a bookie", "peer", peer, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			round[peer] = status
		})
	}
	wg.Wait()
	return round
}

// Decommissioned returns an error if the bookie was started after an operator had decommissioned it. It holds nothing and gets
// nothing. One that has just given its replicas away is as its operator expects, and passes.
func (b *Bookie) Decommissioned() error {
	if !b.registration.leaving.Load() || b.heldReplica.Load() || b.meta() != nil {
		return nil
	}
	return fmt.Errorf("bookie %[1]s is decommissioned, and holds nothing: stop it, or take it back with \"bookied decommission "+
		"--cancel --id %[1]s\"", b.self.BookieID)
}

// Warnings lists problems that do not affect readiness.
func (b *Bookie) Warnings() (all []string) {
	if reason := b.stop.reason.Load(); reason != nil {
		all = append(all, *reason)
	}
	if b.readOnly.ByOperator.Load() {
		all = append(all, fmt.Sprintf("bookie %s is set read-only: \"bookied read-only --off\" ends that", b.self.BookieID))
	}
	for _, f := range b.followerStates() {
		if f.silent {
			all = append(all, fmt.Sprintf("bookie %s does not answer bookie %s, which leads a group of it", f.bookie, b.self.BookieID))
		}
	}
	for _, g := range b.groups.All() {
		if g.IsReady() && g.QuorumFull() {
			all = append(all,
				fmt.Sprintf("ledger group %d takes no entries: no majority of its replicas answers and has room on its disk", g.ID))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// raftNodes returns the running replicas, by group id.
func (b *Bookie) raftNodes() (nodes []*raftnode.Node) {
	if m := b.meta(); m != nil {
		nodes = append(nodes, &m.Node)
	}
	for _, g := range b.groups.All() {
		nodes = append(nodes, &g.Node)
	}
	slices.SortFunc(nodes, func(x, y *raftnode.Node) int { return cmp.Compare(x.ID, y.ID) })
	return nodes
}

// leaderless returns the replicas that know no leader, except empty ones that have yet to be added to their group.
func (b *Bookie) leaderless() []*raftnode.Node {
	return slices.DeleteFunc(b.raftNodes(), func(n *raftnode.Node) bool {
		return n.Leader() != "" || n.Raft.LastIndex() == 0
	})
}

// leaderlessSeconds delays the warning beyond a normal election.
const leaderlessSeconds = 5

// logLeaderless logs once that a group has no leader, and once that it has one again.
func (b *Bookie) logLeaderless() {
	var seconds map[*raftnode.Node]int
	for jobs.Pause(b.ctx, time.Second) == nil {
		next := map[*raftnode.Node]int{}
		for _, n := range b.leaderless() {
			next[n] = seconds[n] + 1
			if next[n] == leaderlessSeconds {
				b.log.Warn("a group has no leader: a majority of its replicas must run, reach each other and have space on their disks",
					"group", raftnode.GroupName(n.ID), "replicas", n.Servers())
			}
		}
		for _, n := range b.raftNodes() {
			if seconds[n] >= leaderlessSeconds && next[n] == 0 {
				b.log.Info("a group has a leader again", "group", raftnode.GroupName(n.ID))
			}
		}
		seconds = next
	}
}

// Unreadable reports damaged or missing entries that no peer can supply. All others are still served.
func (b *Bookie) Unreadable() error { return errors.Join(b.groups.Unreadable()...) }

type followerState struct {
	group, bookie string
	lag           uint64 // log records
	silent        bool
}

func (b *Bookie) followerStates() (all []followerState) {
	for _, n := range b.raftNodes() {
		if !n.IsReady() {
			continue
		}
		end := n.Raft.LastIndex()
		for _, id := range n.Servers() {
			if id != b.self.BookieID {
				last := n.Transport.Followers.Last(raft.ServerID(id), end)
				all = append(all, followerState{
					raftnode.GroupName(n.ID), id, end - min(end, last.Index), time.Since(last.At) > b.opts.Raft.FollowerTimeout,
				})
			}
		}
	}
	return all
}
