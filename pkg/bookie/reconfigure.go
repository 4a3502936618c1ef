package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/placement"
	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// lagTime is how long a replica that follows may take until it has what the others have.
const lagTime = time.Second

// reconfigurer brings the Raft configuration of a group that this bookie leads to what the group's record says.
type reconfigurer struct {
	b *Bookie
	n *raftnode.Node

	record  func() *metadata.GroupInfo // as last seen here; nil: not known
	follow  func(metadata.GroupInfo)   // takes a newer record over
	applied func() uint64              // index of what this replica has applied, as its status says
	leave   func(context.Context) bool // gives the lead away, and says whether another one has it; nil: the leader removes itself
	removed func(context.Context)      // called when it has; nil: nothing is to be done
}

// reconcile brings the configuration of the group to what its record says, one change at a time. All that it knows is in the
// record and the configuration, so whoever leads next goes on where it ended:
//
//	record       Replicas a b c               Replicas d b c, Former a                        Replicas d b c
//	             ────────────── placement ──▶ ─────────────────────────────────────── leader ▶ ──────────────
//	raft                a b c                 a b c + d(no vote) ▶ a b c d ▶ b c d
//	bookie d                                  opens an empty replica
//	bookie a                                                                                 forgets its data
//
// A newcomer gets its vote when it holds what the group has, so that a majority never hangs on an empty replica. Those of a
// group that grows get theirs together: from one replica to three the way is over two, both of which are needed, and it is to
// take two entries of the log and not the time of a copy.
//
//	record       Replicas a                   Replicas a b c, Growing                         Replicas a b c
//	raft                a                     a + b c(no vote) ▶ a b + c(no vote) ▶ a b c
//
// The record is read from the metadata before each change, not from what was seen of it: another bookie may have been chosen
// meanwhile. It is settled with its version as condition, so whoever leaves Former is in no configuration that can count:
// this leader's is committed, and its predecessors' can commit nothing any more.
func (s *reconfigurer) reconcile(ctx context.Context) error {
	for {
		seen := s.record()
		if seen == nil || placement.NextStep(seen, s.n.Configuration(), s.n.Transport.Self).Kind == placement.StepNone {
			return nil
		}
		info, version, err := s.read(ctx)
		if err != nil {
			return err
		}
		// What is in the configuration may not be committed yet, if an earlier change got no answer.
		if _, err := s.n.Await(ctx, func() raft.Future { return s.n.Raft.Barrier(s.n.Wait) }); err != nil {
			return err
		}
		st := placement.NextStep(&info, s.n.Configuration(), s.n.Transport.Self)
		switch st.Kind {
		case placement.StepNone:
			s.follow(info)
			return nil
		case placement.StepSettle:
			err = s.write(ctx, info, version)
		default:
			err = s.change(ctx, st)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", st, err)
		}
	}
}

// read returns the group's record and its version.
func (s *reconfigurer) read(ctx context.Context) (metadata.GroupInfo, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.n.Wait)
	defer cancel()
	it, err := s.b.client.Get(ctx, metadata.GroupKey(s.n.ID))
	if err != nil {
		return metadata.GroupInfo{}, 0, err
	}
	info, err := placement.GroupRecord(it)
	return info, it.Version, err
}

// write says that the change is over.
func (s *reconfigurer) write(ctx context.Context, info metadata.GroupInfo, version int64) error {
	ctx, cancel := context.WithTimeout(ctx, s.n.Wait)
	defer cancel()
	if err := s.allComplete(ctx, &info); err != nil {
		return err
	}
	next := info.Settled()
	value, err := json.Marshal(next)
	if err != nil {
		return err
	}
	key := metadata.GroupKey(s.n.ID)
	if err := s.b.client.Commit(ctx, metadata.Txn{}.If(key, version).Then(metadata.Put(key, value))); err != nil {
		return err
	}
	s.follow(next)
	s.b.log.Info("a group has its replicas", "group", raftnode.GroupName(s.n.ID), "replicas", next.Replicas, "were", info.Former)
	return nil
}

// allComplete returns nil when all replicas of a ledger group hold all entries: what a former one forgets might be nowhere else.
// And they know of the configuration without it: one that does not would ask it for its vote, should it be placed here again
// and be empty. The metadata have no entries beside their log, and their newcomers no vote: see member.
func (s *reconfigurer) allComplete(ctx context.Context, info *metadata.GroupInfo) error {
	if info.ID == ledger.MetadataGroup {
		return nil
	}
	at := s.n.Raft.AppliedIndex() // behind a barrier, so the configuration is not after it
	for _, id := range info.Replicas {
		if err := s.holdsAll(ctx, id, at); err != nil {
			return err
		}
	}
	return nil
}

// holdsAll returns nil when a replica has everything up to an index. It waits lagTime, as one always lags under load.
func (s *reconfigurer) holdsAll(ctx context.Context, id string, at uint64) error {
	ctx, cancel := context.WithTimeout(ctx, lagTime)
	defer cancel()
	for {
		g, err := s.replica(ctx, id)
		switch {
		case err != nil:
			return err
		case !isComplete(g) && (g.GetFilling() || g.GetUnreadable() == ""): // what nobody has is not waited for
			return fmt.Errorf("%w: bookie %s lacks entries of %d records", errNotYet, id, g.GetMissing())
		case g.GetLeaderId() != s.n.Transport.Self:
			return fmt.Errorf("%w: bookie %s does not follow", errNotYet, id)
		case g.GetLastIndex() >= at:
			return nil
		case lifetime.Pause(ctx, 5*time.Millisecond) != nil:
			return fmt.Errorf("%w: the log of bookie %s ends at %d, not %d", errNotYet, id, g.GetLastIndex(), at)
		}
	}
}

// keepsQuorum returns nil when most of those that have a vote after a change follow this leader now. Otherwise the change could
// not be committed, nor could anything after it, before somebody comes back.
//
//	a is dead      a b c + d(no vote)      b and c follow: 2 of 3
//	d gets a vote  a b c d                 b, c and d have to: 3 of 4
//	a is removed   b c d                   any 2 of 3
func (s *reconfigurer) keepsQuorum(ctx context.Context, servers []raft.Server, st placement.Step) error {
	votes, follow := 0, 0
	for _, server := range servers {
		id := string(server.ID)
		if id == st.ID && st.Kind == placement.StepRemove || id != st.ID && server.Suffrage != raft.Voter {
			continue
		}
		votes++
		if id == s.n.Transport.Self {
			follow++
		} else if g, err := s.replica(ctx, id); err == nil && g.GetLeaderId() == s.n.Transport.Self {
			follow++
		}
	}
	if 2*follow <= votes {
		return fmt.Errorf("%w: only %d of %d votes would be here", errNotYet, follow, votes)
	}
	return nil
}

// mayRemoveSelf returns nil when the others could elect a leader without this one, which is to remove itself. Otherwise one of them is to lead
// first, and to remove it:
//
//	a, of a b        writes that only b is left, and loses the lead before b has that
//	a                has no vote any more, and stands for no election
//	b                needs a's vote, and does not get it: its log is shorter
func (s *reconfigurer) mayRemoveSelf(ctx context.Context) error {
	votes, follow, next := 0, 0, ""
	for _, server := range s.n.Configuration() {
		if server.Suffrage != raft.Voter {
			continue
		}
		votes++
		id := string(server.ID)
		if id == s.n.Transport.Self {
			continue
		}
		if g, err := s.replica(ctx, id); err == nil && g.GetLeaderId() == s.n.Transport.Self {
			follow++
			if g.GetLastIndex() >= s.n.Raft.LastIndex() {
				next = id
			}
		}
	}
	if 2*follow > votes {
		return nil
	}
	if next != "" {
		if err := s.n.Transport.SendTimeoutNow(next); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the others could elect nobody without this one, so one of them is to lead first", errNotYet)
}

// errNotYet: a replica is not as far as it has to be.
var errNotYet = errors.New("not yet")

// change carries a step out.
func (s *reconfigurer) change(ctx context.Context, st placement.Step) error {
	id, addr := raft.ServerID(st.ID), raft.ServerAddress(st.ID)
	change := func() raft.Future { return s.n.Raft.RemoveServer(id, 0, s.n.Wait) }
	switch st.Kind {
	case placement.StepAdd:
		// Not before it listens: the library waits ever longer for one that does not.
		if _, err := s.replica(ctx, st.ID); err != nil {
			return err
		}
		change = func() raft.Future { return s.n.Raft.AddNonvoter(id, addr, 0, s.n.Wait) }
	case placement.StepPromote:
		if err := s.mayPromote(ctx); err != nil {
			return err
		}
		if err := s.keepsQuorum(ctx, s.n.Configuration(), st); err != nil {
			return err
		}
		change = func() raft.Future { return s.n.Raft.AddVoter(id, addr, 0, s.n.Wait) }
	case placement.StepRemove:
		if err := s.removable(ctx, st); err != nil {
			return err
		}
	}
	if _, err := s.n.Await(ctx, func() raft.Future { return raftnode.StoredChange{Future: change(), Health: s.n.Health} }); err != nil {
		return err
	}
	s.b.log.Info("changed the replicas of a group", "group", raftnode.GroupName(s.n.ID), "change", st.String())
	if st.Kind == placement.StepRemove && st.ID == s.n.Transport.Self && s.removed != nil {
		s.removed(ctx)
	}
	return nil
}

// removable returns nil when a replica can be removed now, be it this one.
func (s *reconfigurer) removable(ctx context.Context, st placement.Step) error {
	err := s.keepsQuorum(ctx, s.n.Configuration(), st)
	switch {
	case err != nil || st.ID != s.n.Transport.Self:
		return err
	case s.leave != nil && s.leave(ctx):
		return ledger.ErrNotLeader // the new leader removes this one
	}
	return s.mayRemoveSelf(ctx)
}

// mayPromote returns nil when all non-voters have caught up. Beside a single voter they must also be fit.
func (s *reconfigurer) mayPromote(ctx context.Context) error {
	alone := s.n.IsAlone()
	for _, server := range s.n.Configuration() {
		if server.Suffrage == raft.Voter {
			continue
		}
		if err := s.caughtUp(ctx, string(server.ID)); err != nil {
			return err
		}
		if !alone {
			continue
		}
		if err := s.fit(ctx, string(server.ID)); err != nil {
			return err
		}
	}
	return nil
}

// fit returns nil when a replica has everything, and room for more.
func (s *reconfigurer) fit(ctx context.Context, id string) error {
	status, err := s.b.statusOf(ctx, id)
	if err != nil {
		return err
	}
	if status.GetReadOnly() {
		return fmt.Errorf("%w: bookie %s takes no entries", errNotYet, id)
	}
	return s.holdsAll(ctx, id, s.n.Raft.AppliedIndex())
}

// replica asks a bookie about its replica of the group.
func (s *reconfigurer) replica(ctx context.Context, id string) (*bookiepb.GroupStatus, error) {
	status, err := s.b.statusOf(ctx, id)
	if err != nil {
		return nil, err
	}
	g := placement.GroupStatus(status, s.n.ID)
	if g == nil {
		return nil, fmt.Errorf("%w: bookie %s runs no replica", errNotYet, id)
	}
	return g, nil
}

// caughtUp returns nil when a replica is as far as this one was when the question was asked.
func (s *reconfigurer) caughtUp(ctx context.Context, id string) error {
	applied := s.applied()
	g, err := s.replica(ctx, id)
	if err != nil {
		return err
	}
	if g.GetApplied()+placement.MaxLag < applied || g.GetApplied() == 0 && applied > 0 { // a short log is one, too
		return fmt.Errorf("%w: bookie %s has applied %d of %d", errNotYet, id, g.GetApplied(), applied)
	}
	// What this one lacks as well may be lost, and is no reason to do without another vote.
	if own := placement.GroupStatus(s.b.Status(), s.n.ID); !isComplete(g) && (g.GetMissing() == 0 || g.GetMissing() > own.GetMissing()) {
		return fmt.Errorf("%w: bookie %s lacks entries of %d records", errNotYet, id, g.GetMissing())
	}
	return nil
}

// isComplete reports whether the replica has all entries of the ledgers that it knows.
func isComplete(st *bookiepb.GroupStatus) bool { return !st.GetFilling() && st.GetMissing() == 0 }
