package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

const (
	fillRetry = 5 * time.Second // pause before asking again for records that no peer had
	fillPoll  = 100 * time.Millisecond
)

// Backfiller fetches from peers the indexed entries that are missing or damaged in the journal. It runs after a start, an
// installed snapshot or a report of damage, and retries what no peer had. Each round computes anew what is missing, so it
// resumes after a restart.
type Backfiller struct {
	Deps
	Index    *IndexRepairer
	Verifier *Verifier

	fetcher     fetcher
	unavailable int // runs that no peer had in the last round; owned by Run
}

// NewBackfiller returns a Backfiller whose Run begins with a full check.
func NewBackfiller(d Deps) *Backfiller {
	d.Progress = &Progress{wake: make(chan struct{}, 1), damaged: map[uint64]struct{}{}}
	d.trusted.Store(true) // entries applied from the local log are present
	d.Signal()
	index := &IndexRepairer{Deps: d}
	verifier := &Verifier{
		Deps: d, index: index, unverified: map[ledger.ID]struct{}{}, Quarantine: quarantine{ledgers: map[ledger.ID]int{}},
	}
	return &Backfiller{Deps: d, Index: index, Verifier: verifier, fetcher: fetcher{Deps: d}}
}

// AwaitsLost reports whether lost entries may still turn up, on a leaving replica whose disk fails only for a while.
func (f *Backfiller) AwaitsLost() bool {
	l := f.lost.Load()
	return l != nil && time.Since(l.since) < f.Opts.LostAfter
}

// Unreadable describes the damage that no peer can repair, or returns "".
func (f *Backfiller) Unreadable() string {
	if l := f.lost.Load(); l != nil {
		return l.what
	}
	if f.Index.damaged.Load() && len(f.peerIDs()) == 0 {
		return "the index is damaged"
	}
	return ""
}

// Run backfills whenever it is signalled, until the replica stops.
func (f *Backfiller) Run(ctx context.Context) {
	ctx, cancel := f.Replica.UntilStopped(ctx)
	defer cancel()
	// The log may have been applied up to its end before a restart; an uncommitted tail may yet be truncated.
	end := f.Store.Group.LastIndex()
	replaying := func() bool { return f.Node.Raft.AppliedIndex() < min(end, f.Node.Raft.LastIndex()) }
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		if jobs.While(ctx, fillPoll, replaying) != nil {
			return
		}
		f.Replayed.Store(true)
		left, err := f.RunOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil || left > 0 || f.lost.Load() != nil { // lost entries are retried until their ledger is deleted
			f.Log.Warn("entries are missing here and could not be fetched; retrying", "group", f.ID, "records", left, "error", err)
			if jobs.Pause(ctx, fillRetry) != nil {
				return
			}
			f.Signal()
		}
	}
}

// RunOnce fetches missing records from the peers and returns how many none of them had.
func (f *Backfiller) RunOnce(ctx context.Context) (int, error) {
	if err := f.Store.ClearIfBehind(f.FSM.Applied()); err != nil {
		return 0, err
	}
	began, generation := time.Now(), f.Generation()
	if f.changing.Load() > 0 {
		return 0, nil // Replacing signals when it is done
	}
	f.Verifier.saveQuarantine()
	defer f.Verifier.saveQuarantine()
	if err := errors.Join(f.Index.rebuildIfDamaged(ctx), f.compactDamaged(ctx)); err != nil {
		return 0, err
	}
	missing, more, coverage, err := f.FindMissing()
	if err != nil {
		return 0, err
	}
	f.missing.Store(int64(len(missing)))
	records := len(missing)
	total := f.Verifier.markUnverified(missing)
	if records > 0 {
		f.setComplete(generation, false, false)
		f.Log.Info("fetching entries from other replicas", "group", f.ID, "records", records, "bytes", total)
	}
	missing, asked, err := f.fetchFromPeers(ctx, missing)
	if ctx.Err() != nil {
		return len(missing), ctx.Err()
	}
	f.missing.Store(int64(len(missing)))
	runs := runsIn(missing)
	if f.outdated(runs, coverage) {
		f.Signal()
		return 0, err
	}
	if err == nil {
		f.unavailable = len(runs)
	}
	if more {
		f.Signal()
		return len(missing), err
	}
	if !f.Verifier.verifyFetched(ctx, generation, runs) {
		f.setComplete(generation, false, false)
		return len(missing), ctx.Err()
	}
	lost := lostEntries(runs, coverage)
	f.conclude(generation, lost, asked, err)
	if records > 0 && lost == "" {
		f.Log.Info("all entries are here again", "group", f.ID, "records", records, "bytes", total, "took", time.Since(began))
	}
	return len(missing), err
}

// fetchFromPeers fetches from each peer in turn and returns the records that none had. The error names unreachable peers; asked
// is true if all of those are leaving the group.
func (f *Backfiller) fetchFromPeers(ctx context.Context, missing []runindex.Record) (_ []runindex.Record, asked bool, _ error) {
	var errs []error
	asked = true
	peers := f.peerIDs()
	if turn := f.Verifier.Quarantine.peersTried(); turn < len(peers) {
		peers = slices.Concat(peers[turn:], peers[:turn])
	}
	for _, peer := range peers {
		if len(missing) == 0 || ctx.Err() != nil {
			break
		}
		left, err := f.fetcher.fetchAll(ctx, peer, missing)
		missing = left
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", peer, err))
			asked = asked && !slices.Contains(f.Replica.Info().Replicas, peer)
		}
	}
	if missing = slices.DeleteFunc(missing, f.isReadable); len(missing) == 0 {
		return nil, true, nil
	}
	if err := f.fetcher.awaitPeerIndex(ctx); err != nil {
		return missing, false, errors.Join(append(errs, err)...)
	}
	return missing, asked, errors.Join(errs...)
}

// outdated reports whether a ledger with missing entries was deleted or truncated during the round. Peers may then have
// answered "missing" for a record whose live parts they hold, so the round must be repeated.
func (f *Backfiller) outdated(missing []runindex.LedgerRun, coverage *groupstate.Coverage) bool {
	for id, gaps := range coverage.Gaps {
		if slices.ContainsFunc(gaps, func(s groupstate.EntryRange) bool { return f.gone(id, s.First) }) {
			return true
		}
	}
	return slices.ContainsFunc(missing, func(n runindex.LedgerRun) bool { return f.gone(n.Ledger, n.Run.First) })
}

// isReadable reports whether a record is readable locally after all, as after a transient disk error.
func (f *Backfiller) isReadable(l runindex.Record) bool {
	whole := grouplog.RecordReader{Store: f.Store} // the damage may lie outside the runs
	defer whole.Close()
	for _, n := range l.Runs {
		b, err := whole.Body(n.Run)
		if err != nil || n.Run.Check(b) != nil || f.Verifier.Quarantine.Contains(n.Ledger) {
			return false
		}
	}
	f.clearDamaged(l.Index)
	return true
}

// compactDamaged compacts applied, damaged records out of the log, so that fetched copies can replace them.
func (f *Backfiller) compactDamaged(ctx context.Context) error {
	highest, applied := uint64(0), f.Node.Raft.AppliedIndex()
	for i := range f.DamagedRecords() {
		if i <= applied {
			highest = max(highest, i)
		}
	}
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

// Serve reads a record for another replica. It returns an error, not "missing", while it cannot tell, as for a record beyond the
// applied index: when all peers say "missing", the last replica that has it may be removed. The data is in buf if it fits.
func (f *Backfiller) Serve(r *bookiepb.FetchRecord, buf []byte) (*bookiepb.FetchResponse, error) {
	out := &bookiepb.FetchResponse{Data: buf[:0]}
	if applied := f.FSM.Applied(); r.GetIndex() > applied {
		return nil, status.Errorf(codes.Unavailable, "group %d has applied %d here, not %d", f.ID, applied, r.GetIndex())
	}
	if len(r.GetLengths()) != len(r.GetOffsets()) || f.Verifier.Quarantine.all.Load() {
		return &bookiepb.FetchResponse{Missing: true, Applied: f.FSM.Applied()}, nil
	}
	from := grouplog.RecordReader{Store: f.Store}
	defer from.Close()
	for i, off := range r.GetOffsets() {
		b, err := from.Body(runindex.Run{Index: r.GetIndex(), Offset: off, Length: r.GetLengths()[i]})
		if err != nil && !fault.IsLost(err) { // too many open files, for example
			return nil, status.Errorf(codes.Unavailable, "record %d of group %d cannot be read now: %s", r.GetIndex(), f.ID, err)
		}
		if err != nil {
			if errors.Is(err, journal.ErrCorrupt) {
				f.Repair(r.GetIndex())
			}
			return &bookiepb.FetchResponse{Missing: true, Applied: f.FSM.Applied()}, nil
		}
		out.Data = append(out.Data, b...)
	}
	return out, nil
}
