package mend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/meters"
	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/bookie/settings"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
)

const (
	fetchBatch    = 1 << 20          // bytes per request, or a second's worth if that is less
	fetchRecords  = 4096             // records per request
	fetchParallel = 4                // requests in flight per group
	fetchTimeout  = 30 * time.Second // of one request
	fillRetry     = 5 * time.Second  // pause before asking again for records that no peer had
	fillPoll      = 100 * time.Millisecond
)

// Filler is a replica's backfill: it fetches from peers the indexed entries that are missing or damaged in the journal. It
// runs after a start, an installed snapshot or a report of damage, and retries what no peer had. Each round computes anew
// what is missing, so it resumes after a restart.
type Filler struct {
	Parts
	badIndex     atomic.Bool  // the index needs rebuilding
	readFailures atomic.Int32 // consecutive reindexings that met a read error

	wake        chan struct{} // capacity 1
	missing     atomic.Int64
	complete    atomic.Bool
	trusted     atomic.Bool
	asked       atomic.Bool // like complete, but ignores leaving peers, which may be dead
	Applied     atomic.Bool // the log found at the start has been applied
	Quarantine  quarantine
	lost        atomic.Pointer[loss]   // entries that no peer has; nil if none
	unverified  map[ledger.ID]struct{} // ledgers with fetched entries, not yet verified; owned by Run
	written     grouplog.Quarantined   // the quarantine as stored; owned by Run
	unavailable int                    // runs that no peer had in the last round; owned by Run

	mu          sync.Mutex
	generation  int                 // see Generation
	changing    int                 // replacements under way
	damaged     map[uint64]struct{} // log indexes reported to Repair
	peerApplied uint64              // highest applied index of a peer that answered "missing"
}

// Replica is what a Filler needs of its replica.
type Replica interface {
	Info() *metadata.GroupInfo
	Snapshot(ctx context.Context) error
	SnapshotKeeping(ctx context.Context, trailing uint64) error
	UntilStopped(ctx context.Context) (context.Context, context.CancelFunc)
	Ended() bool
}

// Parts are the dependencies of a Filler.
type Parts struct {
	Replica Replica
	ID      ledger.GroupID
	Node    *raftnode.Node
	Store   grouplog.Store
	FSM     *groupstate.FSM
	Opts    *settings.Options
	Metrics *meters.Metrics
	Reserve *datadir.Reserve
	Log     *slog.Logger
}

// NewFiller returns a Filler whose Run begins with a full check.
func NewFiller(p Parts) *Filler {
	f := &Filler{Parts: p, wake: make(chan struct{}, 1), damaged: map[uint64]struct{}{}, unverified: map[ledger.ID]struct{}{}, Quarantine: quarantine{ledgers: map[ledger.ID]int{}}}
	f.trusted.Store(true) // entries applied from the local log are present
	f.Signal()
	return f
}

// Missing counts the records still to fetch.
func (f *Filler) Missing() int64 { return f.missing.Load() }

// Complete reports whether all peers were asked since the start or the last installed snapshot.
func (f *Filler) Complete() bool { return f.complete.Load() }

// Trusted reports whether no entry is known to be missing.
func (f *Filler) Trusted() bool { return f.trusted.Load() }

// Ready reports whether backfill is far enough for the replica to count as ready.
func (f *Filler) Ready() bool {
	return f.complete.Load() || f.asked.Load() || f.trusted.Load() && f.Applied.Load()
}

// Generation changes before and after each replacement of the state or the log.
func (f *Filler) Generation() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.generation
}

func (f *Filler) isReplacing() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changing > 0
}

// setComplete records a round's result, unless the state was replaced since generation.
func (f *Filler) setComplete(generation int, whole, trusted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.generation == generation && f.changing == 0 {
		f.complete.Store(whole)
		f.trusted.Store(trusted)
		f.asked.Store(whole)
	}
}

// conclude records the result of asking all peers; err names those that could not be asked.
func (f *Filler) conclude(generation int, lost string, asked bool, err error) {
	switch was := f.lost.Load(); { // first: see AwaitsLost
	case err == nil && lost == "":
		f.lost.Store(nil)
	case err == nil && (was == nil || was.what != lost):
		f.lost.Store(&loss{lost, time.Now()})
	case err != nil && was != nil: // a peer could not confirm the loss, so its clock restarts
		f.lost.Store(&loss{was.what, time.Now()})
	}
	if err == nil {
		f.setComplete(generation, true, lost == "")
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.generation == generation && f.changing == 0 {
		f.asked.Store(asked)
	}
}

// Signal makes Run check again.
func (f *Filler) Signal() { lifetime.Signal(f.wake) }

// Repair schedules a damaged record to be fetched from a peer.
func (f *Filler) Repair(index uint64) {
	f.mu.Lock()
	_, known := f.damaged[index]
	f.damaged[index] = struct{}{}
	f.mu.Unlock()
	if !known {
		f.Log.Warn("fetching a damaged record from other replicas", "group", f.ID, "index", index)
		f.Signal()
	}
}

// Replacing invalidates all results while a snapshot replaces the state or the log is cleared. trusted means that the
// snapshot was taken here with nothing missing; the replica may then serve while it is checked again.
func (f *Filler) Replacing() (done func(trusted bool)) {
	f.replace(1, false)
	return func(trusted bool) {
		f.replace(-1, trusted)
		f.Signal()
	}
}

func (f *Filler) replace(changing int, trusted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.generation++
	f.changing += changing
	f.complete.Store(false)
	f.asked.Store(false)
	f.trusted.Store(trusted)
}

// Run backfills whenever it is signalled, until the replica stops.
func (f *Filler) Run(ctx context.Context) {
	ctx, cancel := f.Replica.UntilStopped(ctx)
	defer cancel()
	behind := f.Store.Group.LastIndex()                                                                   // what may have been applied before a restart
	replaying := func() bool { return f.Node.Raft.AppliedIndex() < min(behind, f.Node.Raft.LastIndex()) } // an uncommitted tail may be truncated
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		if lifetime.While(ctx, fillPoll, replaying) != nil {
			return
		}
		f.Applied.Store(true)
		left, err := f.Backfill(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil || left > 0 || f.lost.Load() != nil { // lost entries are retried until their ledger is deleted
			f.Log.Warn("entries are missing here and could not be fetched; retrying", "group", f.ID, "records", left, "error", err)
			if lifetime.Pause(ctx, fillRetry) != nil {
				return
			}
			f.Signal()
		}
	}
}

// Backfill fetches missing records from the peers and returns how many none of them had.
func (f *Filler) Backfill(ctx context.Context) (int, error) {
	if err := f.Store.ClearIfBehind(f.FSM.Applied()); err != nil {
		return 0, err
	}
	began, generation := time.Now(), f.Generation()
	if f.isReplacing() {
		return 0, nil // Replacing signals when it is done
	}
	f.saveQuarantine()
	defer f.saveQuarantine()
	if err := errors.Join(f.reindexIfDamaged(ctx), f.compactDamaged(ctx)); err != nil {
		return 0, err
	}
	lacks, more, coverage, err := f.FindMissing()
	if err != nil {
		return 0, err
	}
	f.missing.Store(int64(len(lacks)))
	first := len(lacks)
	total := f.markUnverified(lacks)
	if first > 0 {
		f.setComplete(generation, false, false)
		f.Log.Info("fetching entries from other replicas", "group", f.ID, "records", first, "bytes", total)
	}
	lacks, asked, err := f.fetchFromPeers(ctx, lacks)
	if ctx.Err() != nil {
		return len(lacks), ctx.Err()
	}
	f.missing.Store(int64(len(lacks)))
	runs := runsIn(lacks)
	if f.outdated(runs, coverage) {
		f.Signal()
		return 0, err
	}
	if err == nil {
		f.unavailable = len(runs)
	}
	if more {
		f.Signal()
		return len(lacks), err
	}
	if !f.checkQuarantine(ctx, generation, runs) {
		f.setComplete(generation, false, false)
		return len(lacks), ctx.Err()
	}
	lost := lostEntries(runs, coverage)
	f.conclude(generation, lost, asked, err)
	if first > 0 && lost == "" {
		f.Log.Info("all entries are here again", "group", f.ID, "records", first, "bytes", total, "took", time.Since(began))
	}
	return len(lacks), err
}

// fetchFromPeers fetches from each peer in turn and returns the records that none had. The error names unreachable peers; asked is true
// if all of those are leaving the group.
func (f *Filler) fetchFromPeers(ctx context.Context, lacks []runindex.Record) (_ []runindex.Record, asked bool, _ error) {
	var errs []error
	asked = true
	peers := f.peerIDs()
	if turn := f.Quarantine.peersTried(); turn < len(peers) {
		peers = slices.Concat(peers[turn:], peers[:turn])
	}
	for _, peer := range peers {
		if len(lacks) == 0 || ctx.Err() != nil {
			break
		}
		left, err := f.fetchAll(ctx, peer, lacks)
		if lacks = left; err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", peer, err))
			asked = asked && !slices.Contains(f.Replica.Info().Replicas, peer)
		}
	}
	if lacks = slices.DeleteFunc(lacks, f.readsAgain); len(lacks) == 0 {
		return nil, true, nil
	}
	if err := f.awaitPeerIndex(ctx); err != nil {
		return lacks, false, errors.Join(append(errs, err)...)
	}
	return lacks, asked, errors.Join(errs...)
}

// awaitPeerIndex waits to apply what the peers had applied when they lacked a record: its ledgers may have been deleted.
func (f *Filler) awaitPeerIndex(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fillRetry)
	defer cancel()
	f.mu.Lock()
	index := f.peerApplied
	f.mu.Unlock()
	if lifetime.While(ctx, fillPoll, func() bool { return f.FSM.Applied() < index }) != nil {
		return fmt.Errorf("the ledgers may have been deleted: peers had applied index %d, this replica only %d", index, f.FSM.Applied())
	}
	return nil
}

// outdated reports whether a ledger with missing entries was deleted or truncated during the round. Peers may then have
// answered "missing" for a record whose live parts they hold, so the round must be repeated.
func (f *Filler) outdated(lacks []runindex.LedgerRun, coverage *groupstate.Coverage) bool {
	for id, gaps := range coverage.Gaps {
		if slices.ContainsFunc(gaps, func(s groupstate.EntryRange) bool { return f.gone(id, s.First) }) {
			return true
		}
	}
	return slices.ContainsFunc(lacks, func(n runindex.LedgerRun) bool { return f.gone(n.Ledger, n.Run.First) })
}

// gone reports whether an entry has been deleted or truncated away.
func (f *Filler) gone(id ledger.ID, entry ledger.EntryID) bool {
	st, there := f.FSM.State(id)
	return !there || entry > st.Last
}

// readsAgain reports whether a record is readable locally after all, as after a transient disk error.
func (f *Filler) readsAgain(l runindex.Record) bool {
	whole := grouplog.RecordReader{Store: f.Store} // the damage may lie outside the runs
	for _, n := range l.Runs {
		b, err := whole.Body(n.Run)
		if err != nil || n.Run.Check(b) != nil || f.Quarantine.Contains(n.Ledger) {
			return false
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.damaged, l.Index)
	return true
}

// markUnverified marks the ledgers of missing records for verification, and returns the missing bytes.
func (f *Filler) markUnverified(lacks []runindex.Record) (bytes int64) {
	for i := range lacks {
		bytes += lacks[i].Bytes()
		for _, n := range lacks[i].Runs {
			f.unverified[n.Ledger] = struct{}{}
		}
	}
	return bytes
}

// peerIDs returns the peers, former ones included. The leader is first, as the least likely to lack anything.
func (f *Filler) peerIDs() []string {
	out := []string{f.Node.Leader()}
	for _, id := range slices.Concat(f.Node.Servers(), f.Replica.Info().Members()) {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return slices.DeleteFunc(out, func(id string) bool { return id == "" || id == f.Node.Transport.Self })
}

// compactDamaged compacts applied, damaged records out of the log, so that fetched copies can replace them.
func (f *Filler) compactDamaged(ctx context.Context) error {
	highest, applied := uint64(0), f.Node.Raft.AppliedIndex()
	f.mu.Lock()
	for i := range f.damaged {
		if i <= applied {
			highest = max(highest, i)
		}
	}
	f.mu.Unlock()
	if first := f.Store.Group.FirstIndex(); first == 0 || highest < first {
		return nil
	}
	for range groupstate.SnapshotKept {
		if err := f.Replica.SnapshotKeeping(ctx, f.Store.Group.LastIndex()-highest); err != nil {
			return err
		}
	}
	if len(f.peerIDs()) == 0 {
		return nil // there is no copy to fetch
	}
	return f.Store.CompactTo(highest)
}

// DamagedRecords returns the indexes of the records that were found damaged and not fetched since.
func (f *Filler) DamagedRecords() map[uint64]struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.damaged)
}
