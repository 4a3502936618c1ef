package bookie

import (
	"context"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/sys/jobs"
)

const (
	// handOverTime bounds how long a handover blocks appends.
	handOverTime = time.Second
	// maxHandOverTries caps the doublings of the wait between handovers.
	maxHandOverTries = 5
)

// groupLeader reconfigures a ledger group that this bookie leads, and hands it over to its preferred replica.
type groupLeader struct {
	reconfigurer
	g        *replica.Replica
	opts     *Options
	readOnly *datadir.ReadOnly

	since time.Time // start of the wait for the next handover
	tries int       // failed handovers in a row
}

func newGroupLeader(b *Bookie, g *replica.Replica) *groupLeader {
	s := &groupLeader{g: g, opts: &b.opts, readOnly: &b.readOnly, reconfigurer: reconfigurer{
		n: &g.Node, client: b.client, statusOf: b.statusOf, record: g.Info, follow: g.FollowRecord, applied: g.FSM.Applied,
	}}
	s.transfer = s.handOver
	return s
}

func (s *groupLeader) run(ctx context.Context) {
	g := s.g
	ctx, cancel := g.UntilStopped(ctx)
	defer cancel()
	for range jobs.Ticks(ctx, s.opts.ProbeInterval, nil) {
		if g.Transport.Abstains() {
			g.UpdateTimeouts() // it may have reached its join index
		}
		if !g.IsReady() {
			s.since = time.Time{}
			continue
		}
		if err := s.reconcile(ctx); err != nil {
			g.Log.Debug("cannot change a group's Raft configuration; retrying", "group", g.ID, "error", err)
		}
		s.rebalance(ctx)
	}
}

// rebalance hands over to the preferred replica after LeadAfter, which rebalances the load after a restart. A read-only
// bookie hands over at once.
func (s *groupLeader) rebalance(ctx context.Context) {
	wait := s.opts.LeadAfter
	first := s.g.Info().Replicas[0] == s.g.Transport.Self
	switch {
	case s.readOnly.Refuses() && !s.g.QuorumFull():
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
	s.since, s.tries = time.Now(), min(s.tries+1, maxHandOverTries)
}

// handOver transfers leadership to the first healthy, writable voter in the record, and reports whether it did.
func (s *groupLeader) handOver(ctx context.Context) bool {
	self := s.g.Transport.Self
	for _, id := range s.g.Info().Replicas {
		if id == self {
			if !s.readOnly.Refuses() {
				return false // no better replica is available
			}
			continue
		}
		status, err := s.statusOf(ctx, id)
		if err != nil || status.GetReadOnly() || status.GetLeaving() || s.caughtUp(ctx, id) != nil ||
			!slices.Contains(s.n.Voters(), id) {
			continue
		}
		if err := s.transferTo(ctx, id); err != nil {
			s.g.Log.Info("cannot transfer leadership", "group", s.g.ID, "to", id, "error", err)
			return false
		}
		s.g.Log.Info("transferred leadership", "group", s.g.ID, "to", id)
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
	s.g.Transport.Hurry()
	for last := s.g.Raft.LastIndex(); ; {
		g, err := s.replica(ctx, id)
		if err != nil {
			return err
		}
		if g.GetLastIndex() >= last {
			break
		}
		if jobs.Pause(ctx, 5*time.Millisecond) != nil {
			return fmt.Errorf("%w: its log ends at %d, not %d", errNotYet, g.GetLastIndex(), last)
		}
	}
	if err := s.g.Transport.SendTimeoutNow(id); err != nil {
		return err
	}
	if jobs.While(ctx, 5*time.Millisecond, s.g.Leads) != nil {
		return fmt.Errorf("%w: it was not elected", errNotYet)
	}
	return nil
}
