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
	// handOverTime bounds for how long a group takes no appends because its lead is given away.
	handOverTime = time.Second
	// maxLeadTries doubles the wait between attempts that often.
	maxLeadTries = 5
)

// groupLeader looks after a ledger group that this bookie leads: its Raft configuration is to be what its record says, and its
// preferred replica is to lead.
type groupLeader struct {
	reconfigurer
	g *replica.Replica

	since time.Time // when the wish to give up the lead began
	tries int       // attempts that failed since then
}

func newGroupLeader(b *Bookie, g *replica.Replica) *groupLeader {
	s := &groupLeader{reconfigurer: reconfigurer{b: b, n: &g.Node, record: g.Info, follow: g.FollowRecord, applied: g.FSM.Applied}, g: g}
	s.leave = s.handOver
	return s
}

// tend looks after a group until it is closed.
func (b *Bookie) tend(g *replica.Replica) {
	ctx, cancel := g.UntilStopped(b.ctx)
	defer cancel()
	s := newGroupLeader(b, g)
	tick := time.NewTicker(b.opts.ProbeInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if g.Transport.Abstains.Load() {
			g.UpdateTimeouts() // it may have got what it lacked
		}
		if !g.IsReady() {
			s.since = time.Time{}
			continue
		}
		if err := s.reconcile(ctx); err != nil {
			b.log.Debug("a change of replicas; it is tried again", "group", g.ID, "error", err)
		}
		s.giveLead(ctx)
	}
}

// giveLead gives the lead to the replica that is preferred, once it has been well for LeadAfter: after a bookie was away its
// groups have gone to others, and the load with them. A bookie that takes no entries waits for nothing: its writers do.
func (s *groupLeader) giveLead(ctx context.Context) {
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

// handOver gives the lead to the first replica in the record's order that is well and takes entries. It returns whether
// another one leads now.
func (s *groupLeader) handOver(ctx context.Context) bool {
	self := s.g.Transport.Self
	for _, id := range s.g.Info().Replicas {
		if id == self {
			if !s.b.readOnly.Refuses() {
				return false // nobody before this one
			}
			continue
		}
		status, err := s.b.statusOf(ctx, id)
		if err != nil || status.GetReadOnly() || status.GetLeaving() || s.caughtUp(ctx, id) != nil || !slices.Contains(s.n.Voters(), id) {
			continue
		}
		if err := s.yield(ctx, id); err != nil {
			s.b.log.Info("could not give the lead of a group away", "group", s.g.ID, "to", id, "error", err)
			return false
		}
		s.b.log.Info("gave the lead of a group away", "group", s.g.ID, "to", id)
		return true
	}
	return false
}

// yield makes another replica lead, without the library's transfer of leadership: one that is interrupted leaves a flag
// behind with which the replica refuses proposals for good. Here the flag is the proposer's, and ends with this function.
//
//	this leader                                 the other replica
//	hold proposals; none is under way
//	its log is as long as ours?  ─────────────▶ yes
//	TimeoutNow ───────────────────────────────▶ stands for election at once, in the next term
//	steps down by its request                   wins: no log is longer
//	let proposals go: they are refused, and their streams go to the new leader
//
// The message says no more than that an election timeout is over, which may be at any time. So whatever gets lost on the
// way costs an election at worst.
func (s *groupLeader) yield(ctx context.Context, id string) error {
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
	for s.g.Leads() {
		if lifetime.Pause(ctx, 5*time.Millisecond) != nil {
			return fmt.Errorf("%w: it was not elected", errNotYet)
		}
	}
	return nil
}

// replaceLeader lets the replicas whose leader has died stand for election, one after the other in the order of their group's
// configuration: if all stood at once none might win. One whose log is too short loses, and the next is at its turn.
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
