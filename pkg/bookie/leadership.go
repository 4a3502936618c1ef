package bookie

import (
	"context"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/bookie/replica"
	"geminga/pkg/lifetime"
)

const (
	// handOverTime bounds how long a handover blocks appends.
	handOverTime = time.Second
	// maxLeadTries caps the doublings of the wait between handovers.
	maxLeadTries = 5
)

// groupLeader reconfigures a ledger group that this bookie leads, and hands it over to its preferred replica.
type groupLeader struct {
	reconfigurer
	g *replica.Replica

	since time.Time // start of the wait for the next handover
	tries int       // failed handovers in a row
}

func newGroupLeader(b *Bookie, g *replica.Replica) *groupLeader {
	s := &groupLeader{reconfigurer: reconfigurer{b: b, n: &g.Node, record: g.Info, follow: g.FollowRecord, applied: g.FSM.Applied}, g: g}
	s.leave = s.handOver
	return s
}

// runGroupLeader runs a replica's groupLeader until the replica closes.
func (b *Bookie) runGroupLeader(g *replica.Replica) {
	ctx, cancel := g.UntilStopped(b.ctx)
	defer cancel()
	s := newGroupLeader(b, g)
	for range lifetime.Ticks(ctx, b.opts.ProbeInterval, nil) {
		if g.Transport.Abstains() {
			g.UpdateTimeouts() // it may have reached its join index
		}
		if !g.IsReady() {
			s.since = time.Time{}
			continue
		}
		if err := s.reconcile(ctx); err != nil {
			b.log.Debug("cannot change a group's Raft configuration; retrying", "group", g.ID, "error", err)
		}
		s.rebalance(ctx)
	}
}

// rebalance hands over to the preferred replica after LeadAfter, which rebalances the load after a restart. A read-only
// bookie hands over at once.
func (s *groupLeader) rebalance(ctx context.Context) {
	wait := s.b.opts.LeadAfter
	first := s.g.Info().Replicas[0] == s.g.Transport.Self
	switch {
	case s.b.readOnly.Refuses() && !s.g.QuorumFull():
		wait = 0
	case wait < 0 || first:
		s.since, s.tries = time.Time{}, 0
		return
	}
	if s.since.IsZero() {
		s.since = time.Now()
	}
	if time.Since(s.since) < wait<<s.tries || s.handOver(ctx) {
		return
	}
	s.since, s.tries = time.Now(), min(s.tries+1, maxLeadTries)
}

// handOver transfers leadership to the first healthy, writable voter in the record, and reports whether it did.
func (s *groupLeader) handOver(ctx context.Context) bool {
	self := s.g.Transport.Self
	for _, id := range s.g.Info().Replicas {
		if id == self {
			if !s.b.readOnly.Refuses() {
				return false // no better replica is available
			}
			continue
		}
		status, err := s.b.statusOf(ctx, id)
		if err != nil || status.GetReadOnly() || status.GetLeaving() || s.caughtUp(ctx, id) != nil || !slices.Contains(s.n.Voters(), id) {
			continue
		}
		if err := s.transferTo(ctx, id); err != nil {
			s.b.log.Info("cannot transfer leadership", "group", s.g.ID, "to", id, "error", err)
			return false
		}
		s.b.log.Info("transferred leadership", "group", s.g.ID, "to", id)
		return true
	}
	return false
}

// transferTo holds back proposals, waits until the peer has the whole log, and sends it TimeoutNow. At worst that costs an
// election, whereas raft's own transfer, if interrupted, leaves the replica refusing proposals for good.
func (s *groupLeader) transferTo(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	resume, err := s.g.Proposer.Hold(ctx)
	if err != nil {
		return err
	}
	defer resume()
	for last := s.g.Raft.LastIndex(); ; {
		g, err := s.replica(ctx, id)
		if err != nil {
			return err
		}
		if g.GetLastIndex() >= last {
			break
		}
		if lifetime.Pause(ctx, 5*time.Millisecond) != nil {
			return fmt.Errorf("%w: its log ends at %d, not %d", errNotYet, g.GetLastIndex(), last)
		}
	}
	if err := s.g.Transport.SendTimeoutNow(id); err != nil {
		return err
	}
	if lifetime.While(ctx, 5*time.Millisecond, s.g.Leads) != nil {
		return fmt.Errorf("%w: it was not elected", errNotYet)
	}
	return nil
}

// replaceLeader starts elections in the groups that a dead peer led. Followers campaign one Turn apart, in the order of the
// configuration, to avoid split votes.
func (b *Bookie) replaceLeader(peer string) {
	b.log.Warn("a bookie refuses connections: its groups elect other leaders", "peer", peer)
	left := slices.DeleteFunc(b.raftNodes(), func(n *raftnode.Node) bool { return n.Leader() != peer })
	for round := 0; len(left) > 0; round++ {
		left = slices.DeleteFunc(left, func(n *raftnode.Node) bool {
			rank := n.Rank(peer)
			if rank == round {
				n.Campaign(peer, b.opts.Raft.Turn)
			}
			return rank <= round
		})
		if lifetime.Pause(b.ctx, b.opts.Raft.Turn) != nil {
			return
		}
	}
}
