package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

// RepairRetry is the pause after a failed repair.
const RepairRetry = 2 * time.Second

// Rebuild repairs a stopped replica whose log or snapshot is damaged: it stores a fresh snapshot of the leader, then clears
// the log. Backfill fetches the entries once the replica runs.
//
// The snapshot reaches at least the replica's last index, which the leader may still count as acknowledged. Term and vote
// are kept. If they may be lost too, the replica starts in a term above that of all other members, each of which must
// answer, because it may have voted for any of them.
type Rebuild struct {
	Opts    *settings.Options
	Group   *journal.Group
	Links   *peers.Links
	Metrics *meters.Metrics
	Log     *slog.Logger

	Info             metadata.GroupInfo
	Members          func() []string // the current ones, which may change during the rebuild
	StatusOf         func(ctx context.Context, id string) (*bookiepb.StatusResponse, error)
	FirstUnusedGroup ledger.GroupID // see replica.Set
	// Diverged means that the replica's state differs from the majority's, so its snapshots are discarded.
	Diverged bool
	// logSuspect means that the log may contradict the snapshot.
	logSuspect bool
	// ReadFailed means that a read error stopped the replica, which may be transient.
	ReadFailed bool
}

// Run retries until the replica can be opened or ctx ends. Without peers it can only rebuild the index.
func (r *Rebuild) Run(ctx context.Context) error {
	if r.resetIfNew(ctx) {
		return nil
	}
	peers := r.peers()
	r.Diverged = r.Diverged || grouplog.HasWrongState(r.Group)
	var err error
	if !r.Diverged {
		var done bool
		if done, err = r.fromJournal(ctx, len(peers) == 0); done {
			return nil
		}
		if err != nil {
			r.Log.Error("cannot rebuild an index from the journal", "group", r.Info.ID, "error", err)
		}
	}
	if len(peers) == 0 {
		return errors.Join(fmt.Errorf("%w: group %d: %w", fault.ErrDamaged, r.Info.ID, fault.ErrNoOtherReplica), err)
	}
	for {
		var errs []error
		for _, id := range r.peers() {
			err := r.fromLeader(ctx, id)
			if err == nil {
				return nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", id, err))
		}
		r.Log.Warn("a damaged replica is not repaired yet; retrying", "group", r.Info.ID, "error", errors.Join(errs...))
		if err := jobs.Pause(ctx, RepairRetry); err != nil {
			return err
		}
		if r.ReadFailed && r.Group.Damaged() == nil {
			return nil // try to reopen it: if a majority waited here, there would be no leader
		}
	}
}

func (r *Rebuild) peers() []string {
	return slices.DeleteFunc(slices.Clone(r.Members()), func(id string) bool { return id == r.Links.Self.BookieID })
}

// fromLeader rebuilds the replica from one peer, which must be the leader.
func (r *Rebuild) fromLeader(ctx context.Context, peer string) error {
	snaps, err := groupstate.OpenSnapshotStore(r.Opts.FS, groupstate.SnapshotDir(r.Opts.DataDir, r.Info.ID), r.Log)
	if err != nil {
		return err
	}
	s := grouplog.NewStore(r.Group, 1, snaps, func() uint64 { return 0 })
	before, _ := snaps.Newest()
	least := max(r.Group.LastIndex(), before.Index)
	for _, d := range snaps.Damaged() {
		least = max(least, d.Index)
	}
	term := uint64(0)
	_, stable := r.Group.GetStable([]byte(raftnode.TermKey))
	// A replica with data has a term, unless an earlier rebuild was interrupted.
	hasTerm := stable == nil || errors.Is(stable, journal.ErrNotFound) && least == 0
	if !hasTerm {
		if term, err = r.termAbove(ctx); err != nil {
			return err
		}
	}
	if err := r.quarantineIfSuspect(snaps); err != nil {
		return err
	}
	got, err := r.FetchSnapshot(ctx, peer, least, snaps)
	if err == nil && r.Diverged {
		err = snaps.KeepOnly(got)
	}
	if err != nil {
		return err
	}
	if hasTerm {
		err = s.Clear(min(before.Index, r.Group.LastIndex()))
	} else {
		term, err = max(term, got.Term), r.Group.Reset(before.Index)
	}
	if err == nil {
		err = r.adopt(s, term)
	}
	if err != nil {
		return err
	}
	r.Metrics.Repairs.Add(1)
	r.Log.Info("rebuilt a replica from its leader's snapshot", "group", r.Info.ID, "leader", peer, "index", got.Index)
	return nil
}

// quarantineIfSuspect quarantines all ledgers if the log may contradict the snapshot. The records are kept, as they may be
// the last copy. This must be stored before the log, which is the evidence, is cleared.
func (r *Rebuild) quarantineIfSuspect(snaps *groupstate.SnapshotStore) error {
	newest, ok := snaps.Newest()
	if _, err := r.Group.GetStable([]byte(raftnode.TermKey)); ok && errors.Is(err, journal.ErrNotFound) {
		r.logSuspect = true // an earlier rebuild was interrupted and lost the mark
	}
	if first := r.Group.FirstIndex(); first == 0 || first > newest.Index || r.logSuspect {
		return nil
	}
	same, err := grouplog.MatchesSnapshot(r.Group, snaps)
	if err != nil || same {
		return err
	}
	// A group that has lost records takes no stable values until its log is cleared: see adopt.
	if err := (grouplog.Quarantined{All: true}).Write(r.Group); err != nil && !errors.Is(err, journal.ErrCorrupt) {
		return err
	}
	r.logSuspect = true
	return nil
}

// adopt makes the new state the replica's, and quarantines all entries if the old state or log may differ. The quarantine is
// written before the new term (0: keep the old), so a replica with a term always has it.
func (r *Rebuild) adopt(s grouplog.Store, term uint64) error {
	if r.Diverged || r.logSuspect {
		if err := (grouplog.Quarantined{All: true}).Write(s.Group); err != nil {
			return err
		}
	}
	if term > 0 {
		if err := s.SetUint64([]byte(raftnode.TermKey), term); err != nil {
			return err
		}
	}
	if err := grouplog.MarkWrongState(s.Group, false); err != nil {
		return err
	}
	return s.Set([]byte(grouplog.BootstrapKey), []byte{1})
}

// termAbove returns a term in which no vote of this replica can still count. A bookie whose replica does not run counts no votes,
// and is not waited for: two of five may be damaged at once.
func (r *Rebuild) termAbove(ctx context.Context) (uint64, error) {
	highest := uint64(0)
	for _, id := range r.peers() {
		status, err := r.StatusOf(ctx, id)
		if err != nil {
			return 0, err
		}
		highest = max(highest, placement.GroupStatus(status, r.Info.ID).GetTerm())
	}
	return highest + 1, nil
}

// FetchSnapshot asks a peer for a snapshot of at least an index, and puts it into a store.
func (r *Rebuild) FetchSnapshot(
	ctx context.Context, peer string, least uint64, to *groupstate.SnapshotStore,
) (raft.SnapshotMeta, error) {
	var none raft.SnapshotMeta
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	stream, err := peers.OpenStream(ctx, r.Links, peer, bookiepb.RaftClient.Snapshot, &bookiepb.SnapshotRequest{
		Group: uint32(r.Info.ID), ClusterId: r.Links.Self.ClusterID, Index: least,
	})
	if err != nil {
		return none, err
	}
	first, err := stream.Recv()
	if err != nil {
		return none, err
	}
	head, err := raftnode.SnapshotHeadFromPB(first.GetHead())
	if err != nil {
		return none, err
	}
	if head.LastLogIndex < least {
		return none, fmt.Errorf("%s sent a snapshot of index %d, not %d", peer, head.LastLogIndex, least)
	}
	sink, err := to.Create(head.SnapshotVersion, head.LastLogIndex, head.LastLogTerm,
		raft.DecodeConfiguration(head.Configuration), head.ConfigurationIndex, nil)
	if err != nil {
		return none, err
	}
	n, err := io.Copy(sink, raftnode.ReadChunks(first, stream.Recv))
	if err == nil && n != head.Size {
		err = fmt.Errorf("%s sent %d bytes of a snapshot of %d", peer, n, head.Size)
	}
	if err != nil {
		return none, errors.Join(err, sink.Cancel())
	}
	return raft.SnapshotMeta{ID: sink.ID(), Index: head.LastLogIndex, Term: head.LastLogTerm}, sink.Close()
}

const snapshotTimeout = 10 * time.Minute

// fromJournal rebuilds unreadable layers of the newest snapshot. It returns false if that is not enough.
func (r *Rebuild) fromJournal(ctx context.Context, alone bool) (bool, error) {
	snaps, err := groupstate.OpenSnapshotStore(r.Opts.FS, groupstate.SnapshotDir(r.Opts.DataDir, r.Info.ID), r.Log)
	if err != nil || len(snaps.Damaged()) == 0 {
		return false, err
	}
	newest, _ := snaps.Newest()
	var unread error
	for _, m := range snaps.Damaged() {
		if m.Index < newest.Index {
			break
		}
		state, from, err := snaps.Salvage(&m.SnapshotMeta)
		if errors.Is(err, fault.ErrDamaged) { // the snapshot itself is damaged
			if errors.Is(err, vfs.ErrUnreadable) {
				unread = err
			}
			continue
		}
		if err != nil {
			return false, err
		}
		s := grouplog.NewStore(r.Group, 1, snaps, func() uint64 { return 0 })
		lost, err := (&groupstate.Reindexer{Group: r.Group, State: state, From: from, Body: s.Body, FailOnReadError: alone}).Run(ctx)
		if err != nil || lost > 0 && !alone {
			return false, err
		}
		state.Complete = state.Complete && lost == 0
		sink, err := snaps.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, nil)
		if err == nil {
			err = state.Persist(sink)
		}
		if err == nil {
			r.Metrics.Repairs.Add(1)
			r.Log.Info("rebuilt a stopped replica's index from the journal", "group", r.Info.ID, "index", m.Index, "lost", lost)
		}
		return err == nil, err
	}
	return false, unread
}

// resetIfNew resets a replica whose group was created after the journal's damage, and reports whether it did.
func (r *Rebuild) resetIfNew(ctx context.Context) bool {
	if r.FirstUnusedGroup == 0 || r.Info.ID < r.FirstUnusedGroup {
		return false
	}
	for r.Group.Damaged() != nil && r.Group.LastIndex() == 0 {
		err := r.Group.Reset(0)
		if err == nil {
			return true
		}
		r.Log.Warn("cannot reset the replica of a new group; retrying", "group", r.Info.ID, "error", err)
		if jobs.Pause(ctx, RepairRetry) != nil {
			return false
		}
	}
	return false
}
