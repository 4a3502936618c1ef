package bookie

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

const followerWait = time.Second

// reconfigurer changes the Raft configuration of a group that this bookie leads to match the group's record.
type reconfigurer struct {
	n        *raftnode.Node
	client   *peers.MetaClient
	statusOf statusFunc

	record   func() *metadata.GroupInfo // cached; may return nil
	follow   func(metadata.GroupInfo)   // adopts a newer record
	applied  func() uint64              // the applied index, as in the status
	transfer func(context.Context) bool // tries to hand over leadership; nil: the leader removes itself
	removed  func(context.Context)      // called after the leader has removed itself; may be nil
}

// reconcile makes one change at a time. Its only state is the record and the configuration, so the next leader resumes it.
//
//	record       Replicas a b c               Replicas d b c, Former a                        Replicas d b c
//	             ────────────── placement ──▶ ─────────────────────────────────────── leader ▶ ──────────────
//	raft                a b c                 a b c + d(no vote) ▶ a b c d ▶ b c d
//	bookie d                                  opens an empty replica
//	bookie a                                                                                 deletes its data
//
// A newcomer becomes a voter once it has caught up, so no quorum depends on an empty replica. When a group grows, all
// newcomers catch up first, which keeps the fragile stage of two voters short.
//
//	record       Replicas a                   Replicas a b c, Growing                         Replicas a b c
//	raft                a                     a + b c(no vote) ▶ a b + c(no vote) ▶ a b c
//
// It reads the record afresh before each change and settles it by compare-and-set. A bookie dropped from Former is
// therefore in no configuration that can still commit.
func (s *reconfigurer) reconcile(ctx context.Context) error {
	for {
		seen := s.record()
		if seen == nil || placement.NextStep(seen, s.n.Configuration(), s.n.Transport.Self).Kind == placement.StepNone {
			return nil
		}
		info, version, err := s.client.GroupRecord(ctx, s.n.ID, s.n.Wait)
		if err != nil {
			return err
		}
		// The configuration may be uncommitted if an earlier change timed out.
		if _, err := s.n.Await(ctx, s.n.Barrier); err != nil {
			return err
		}
		st := placement.NextStep(&info, s.n.Configuration(), s.n.Transport.Self)
		switch st.Kind {
		case placement.StepNone:
			s.follow(info)
			return nil
		case placement.StepSettle:
			err = s.settle(ctx, info, version)
		default:
			err = s.change(ctx, st)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", st, err)
		}
	}
}

// settle marks the record as settled, which lets former replicas delete their data.
func (s *reconfigurer) settle(ctx context.Context, info metadata.GroupInfo, version int64) error {
	ctx, cancel := context.WithTimeout(ctx, s.n.Wait)
	defer cancel()
	if err := s.allComplete(ctx, &info); err != nil {
		return err
	}
	next := info.Settled()
	if err := s.client.Put(ctx, metadata.GroupKey(s.n.ID), version, next); err != nil {
		return err
	}
	s.follow(next)
	s.n.Log.Info("finished changing a group's replicas", "group", raftnode.GroupName(s.n.ID), "replicas",
		next.Replicas, "were", info.Former)
	return nil
}

// allComplete returns nil when all replicas hold all entries, so that no former replica has the last copy. They must also
// have the new configuration, or they might ask a former replica for its vote after it returns empty. The metadata group
// needs neither check: see member.
func (s *reconfigurer) allComplete(ctx context.Context, info *metadata.GroupInfo) error {
	if info.ID == ledger.MetadataGroup {
		return nil
	}
	at := s.n.Raft.AppliedIndex() // after a barrier, so it covers the configuration
	for _, id := range info.Replicas {
		if err := s.awaitAllEntries(ctx, id, at); err != nil {
			return err
		}
	}
	return nil
}

// awaitAllEntries returns nil when a replica has everything up to an index. It waits followerWait, as one always lags under load.
func (s *reconfigurer) awaitAllEntries(ctx context.Context, id string, at uint64) error {
	ctx, cancel := context.WithTimeout(ctx, followerWait)
	defer cancel()
	for {
		g, err := s.replica(ctx, id)
		switch {
		case err != nil:
			return err
		case !isComplete(g) && (g.GetFilling() || g.GetUnreadable() == ""): // do not wait for entries that no replica has
			return fmt.Errorf("%w: bookie %s lacks entries of %d records", errNotYet, id, g.GetMissing())
		case g.GetLeaderId() != s.n.Transport.Self:
			return fmt.Errorf("%w: bookie %s does not follow", errNotYet, id)
		case g.GetLastIndex() >= at:
			return nil
		case jobs.Pause(ctx, 5*time.Millisecond) != nil:
			return fmt.Errorf("%w: the log of bookie %s ends at %d, not %d", errNotYet, id, g.GetLastIndex(), at)
		}
	}
}

// keepsQuorum returns nil if a majority of the voters after a change follow this leader now. Otherwise the change would
// block all commits.
func (s *reconfigurer) keepsQuorum(ctx context.Context, servers []raft.Server, st placement.Step) error {
	voters, following := 0, 0
	for _, server := range servers {
		id := string(server.ID)
		if id == st.ID && st.Kind == placement.StepRemove || id != st.ID && server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if id == s.n.Transport.Self || s.follower(ctx, id) != nil {
			following++
		}
	}
	if 2*following <= voters {
		return fmt.Errorf("%w: only %d of %d voters would be reachable", errNotYet, following, voters)
	}
	return nil
}

// follower returns the status of another replica if it answers and follows this leader.
func (s *reconfigurer) follower(ctx context.Context, id string) *bookiepb.GroupStatus {
	if g, _ := s.replica(ctx, id); id != s.n.Transport.Self && g.GetLeaderId() == s.n.Transport.Self {
		return g
	}
	return nil
}

// mayRemoveSelf returns nil if the other voters are a majority without this leader. Otherwise it asks one to take over. If
// a, of voters a and b, removed itself and stepped down before b had that entry, a would not campaign, and would refuse b
// its vote for having the shorter log.
func (s *reconfigurer) mayRemoveSelf(ctx context.Context) error {
	voters, following, next := s.n.Voters(), 0, ""
	for _, id := range voters {
		if g := s.follower(ctx, id); g != nil {
			following++
			if g.GetLastIndex() >= s.n.Raft.LastIndex() {
				next = id
			}
		}
	}
	if 2*following > len(voters) {
		return nil
	}
	if next != "" {
		if err := s.n.Transport.SendTimeoutNow(next); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the other voters are no quorum, so leadership must move first", errNotYet)
}

// errNotYet means that a step has to wait, usually for a replica to catch up.
var errNotYet = errors.New("not yet")

func (s *reconfigurer) change(ctx context.Context, st placement.Step) (err error) {
	id, addr := raft.ServerID(st.ID), raft.ServerAddress(st.ID)
	var change func() raft.Future
	switch st.Kind {
	case placement.StepAdd:
		_, err = s.replica(ctx, st.ID) // it must run, or raft would back off from it
		change = func() raft.Future { return s.n.Raft.AddNonvoter(id, addr, 0, s.n.Wait) }
	case placement.StepPromote:
		err = s.mayPromote(ctx, st)
		change = func() raft.Future { return s.n.Raft.AddVoter(id, addr, 0, s.n.Wait) }
	default:
		err = s.mayRemove(ctx, st)
		change = func() raft.Future { return s.n.Raft.RemoveServer(id, 0, s.n.Wait) }
	}
	if err != nil {
		return err
	}
	if err := s.n.Reconfigure(ctx, change); err != nil {
		return err
	}
	s.n.Log.Info("changed the replicas of a group", "group", raftnode.GroupName(s.n.ID), "change", st.String())
	if st.Kind == placement.StepRemove && st.ID == s.n.Transport.Self && s.removed != nil {
		s.removed(ctx)
	}
	return nil
}

func (s *reconfigurer) mayRemove(ctx context.Context, st placement.Step) error {
	err := s.keepsQuorum(ctx, s.n.Configuration(), st)
	switch {
	case err != nil || st.ID != s.n.Transport.Self:
		return err
	case s.transfer != nil && s.transfer(ctx):
		return ledger.ErrNotLeader // the new leader removes this one
	}
	return s.mayRemoveSelf(ctx)
}

// mayPromote returns nil when all non-voters have caught up. To join a single voter they must also pass checkWritable.
func (s *reconfigurer) mayPromote(ctx context.Context, st placement.Step) error {
	alone := s.n.IsAlone()
	for _, server := range s.n.Configuration() {
		if server.Suffrage == raft.Voter {
			continue
		}
		err := s.caughtUp(ctx, string(server.ID))
		if err == nil && alone {
			err = s.checkWritable(ctx, string(server.ID))
		}
		if err != nil {
			return err
		}
	}
	return s.keepsQuorum(ctx, s.n.Configuration(), st)
}

// checkWritable returns nil if a replica has all entries and its bookie is writable.
func (s *reconfigurer) checkWritable(ctx context.Context, id string) error {
	status, err := s.statusOf(ctx, id)
	if err != nil {
		return err
	}
	if status.GetReadOnly() {
		return fmt.Errorf("%w: bookie %s takes no entries", errNotYet, id)
	}
	return s.awaitAllEntries(ctx, id, s.n.Raft.AppliedIndex())
}

func (s *reconfigurer) replica(ctx context.Context, id string) (*bookiepb.GroupStatus, error) {
	status, err := s.statusOf(ctx, id)
	if err != nil {
		return nil, err
	}
	g := placement.GroupStatus(status, s.n.ID)
	if g == nil {
		return nil, fmt.Errorf("%w: bookie %s runs no replica", errNotYet, id)
	}
	return g, nil
}

// caughtUp returns nil if a replica is within MaxLag of this leader and has finished its backfill.
func (s *reconfigurer) caughtUp(ctx context.Context, id string) error {
	applied := s.applied()
	g, err := s.replica(ctx, id)
	if err != nil {
		return err
	}
	// an empty replica lags even behind a short log
	if g.GetApplied()+placement.MaxLag < applied || g.GetApplied() == 0 && applied > 0 {
		return fmt.Errorf("%w: bookie %s has applied %d of %d", errNotYet, id, g.GetApplied(), applied)
	}
	// Entries that the leader lacks too may be lost, and must not block a promotion.
	if own, _ := s.replica(ctx, s.n.Transport.Self); !isComplete(g) && (g.GetMissing() == 0 || g.GetMissing() > own.GetMissing()) {
		return fmt.Errorf("%w: bookie %s lacks entries of %d records", errNotYet, id, g.GetMissing())
	}
	return nil
}

func isComplete(st *bookiepb.GroupStatus) bool { return !st.GetFilling() && st.GetMissing() == 0 }
