package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

// Verifier compares the running checksums of a replica's ledgers with the committed ones, and quarantines those that differ.
type Verifier struct {
	Deps
	Quarantine quarantine
	index      *IndexRepairer
	unverified map[ledger.ID]struct{} // ledgers with fetched entries; owned by Backfiller.Run
	written    grouplog.Quarantined   // the quarantine as stored; owned by Backfiller.Run
}

// VerifyAll checks the running checksums of all ledgers, at rate bytes a second, and returns how many were wrong.
func (v *Verifier) VerifyAll(ctx context.Context, rate int64) (wrong int) {
	ctx, cancel := v.Replica.UntilStopped(ctx) // a removed replica's data is deleted
	defer cancel()
	state, all := v.FSM.View(), []ledger.ID(nil)
	for id := range state.Machine.Ledgers() {
		all = append(all, id)
	}
	for _, ids := range v.batches(state, all) {
		if ctx.Err() != nil || v.Replica.Ended() || !v.Node.Health.OK() {
			return wrong
		}
		generation := v.Generation() // read first: it changes before any record is dropped
		if !v.complete.Load() {
			continue
		}
		for _, id := range ids {
			v.Quarantine.resetTries(id)
		}
		wrong += v.VerifyLedgers(ctx, state, ids, Verification{Generation: generation, rate: rate})
	}
	if v.Replayed.Load() { // until then the log may still create the ledgers
		v.Quarantine.prune(v.FSM.View().Machine)
	}
	return wrong
}

// batches sorts ledgers and splits them into batches whose runs fit into memory.
func (v *Verifier) batches(state *groupstate.State, all []ledger.ID) (parts [][]ledger.ID) {
	slices.Sort(all)
	most, entries := ledger.EntryID(v.Opts.SumRuns), ledger.EntryID(0)
	for _, id := range all {
		last, _ := state.Last(id)
		entries += last + 1
		if len(parts) == 0 || entries > most {
			parts, entries = append(parts, nil), last+1
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], id)
	}
	return parts
}

// Verification holds the parameters of VerifyLedgers.
type Verification struct {
	Generation int   // results are discarded if Progress.Generation differs
	rate       int64 // bytes a second; 0: no bound
	// strict fetches a truncated ledger once, since its running checksum cannot be verified.
	strict bool
}

// VerifyLedgers checks the running checksums of some ledgers, and returns how many have to be fetched again.
func (v *Verifier) VerifyLedgers(ctx context.Context, state *groupstate.State, ids []ledger.ID, how Verification) (wrong int) {
	sums := checksummer{
		repair: v.Repair, from: grouplog.RecordReader{Store: v.Store}, rate: how.rate, began: time.Now(),
		of: map[ledger.ID]*checksumResult{},
	}
	for _, id := range ids {
		st, ok := state.Machine.State(id)
		switch {
		case ok && st.Last != ledger.NoEntry && st.Summed == st.Last:
			sums.of[id] = &checksumResult{}
		case ok && st.Last != ledger.NoEntry && how.strict && v.Quarantine.mismatch(id, 1): // the checksum covers truncated entries
			if !v.repairLedger(state, id) {
				wrong++
			}
		default:
			v.Quarantine.clear(id)
		}
	}
	sums.run(ctx, state)
	sums.from.Close()
	for id, s := range sums.of {
		if ctx.Err() != nil || v.Generation() != how.Generation {
			break
		}
		if !v.handleChecksum(state, id, s) {
			wrong++
		}
	}
	return wrong
}

// handleChecksum acts on a ledger's computed checksum. It returns false if the entries must be fetched.
func (v *Verifier) handleChecksum(state *groupstate.State, id ledger.ID, s *checksumResult) bool {
	st, _ := state.Machine.State(id)
	switch err := s.err; {
	case errors.Is(err, journal.ErrNotFound):
		if v.gone(id, st.Last) || v.missing.Load() > 0 { // deleted, truncated, or not fetched yet
			return true
		}
		return v.repairLedger(state, id) // reclaim dropped them while the state was wrong
	case errors.Is(err, fault.ErrDamaged):
		v.index.ReportDamage(err)
		return true
	case errors.Is(err, journal.ErrCorrupt):
		v.Log.Error("a ledger cannot be checked", "group", v.ID, "ledger", id, "error", err)
		return false
	case err == nil && s.sum == st.Checksum:
		v.Quarantine.clear(id)
		return true
	}
	v.Log.Error("a ledger's checksum differs from the committed one", "group", v.ID, "ledger", id,
		"checksum", fmt.Sprintf("%016x", s.sum), "agreed", fmt.Sprintf("%016x", st.Checksum), "error", s.err)
	v.Metrics.WrongChecksums.Add(1)
	if !v.Quarantine.mismatch(id, max(len(v.peerIDs()), 1)) {
		v.Log.Error("no peer's copy of a ledger matches its checksum; it stays quarantined", "group", v.ID, "ledger", id)
		return true
	}
	return v.repairLedger(state, id) // from the next peer
}

// markUnverified marks the ledgers of missing records for verification, and returns the missing bytes.
func (v *Verifier) markUnverified(missing []runindex.Record) (bytes int64) {
	for i := range missing {
		bytes += missing[i].Bytes()
		for _, n := range missing[i].Runs {
			v.unverified[n.Ledger] = struct{}{}
		}
	}
	return bytes
}

// verifyFetched verifies the ledgers that got entries, or all if all are quarantined, but not those that still lack some. It
// returns false if entries must be fetched again or the state was replaced.
func (v *Verifier) verifyFetched(ctx context.Context, generation int, missing []runindex.LedgerRun) bool {
	q, state, touched := &v.Quarantine, v.FSM.View(), v.unverified
	all := q.all.Load()
	if all {
		for id := range state.Machine.Ledgers() {
			touched[id] = struct{}{}
		}
	}
	lacking := map[ledger.ID]bool{}
	for _, n := range missing {
		lacking[n.Ledger] = true
	}
	wrong := 0
	var held []ledger.ID
	for id := range touched {
		if !lacking[id] {
			held = append(held, id)
		} else if all {
			q.Add(id)
		}
	}
	for _, ids := range v.batches(state, held) {
		wrong += v.VerifyLedgers(ctx, state, ids, Verification{Generation: generation, strict: all})
		if ctx.Err() != nil || v.Generation() != generation {
			return false // the next round verifies them
		}
		for _, id := range ids {
			delete(touched, id)
		}
	}
	if wrong > 0 {
		v.Signal()
		return false
	}
	if all {
		q.all.Store(false)
		v.Log.Info("verified all ledgers of a rebuilt replica", "group", v.ID, "ledgers", len(held))
	}
	return true
}

// repairLedger schedules all records of a ledger to be fetched. It returns true if the index cannot be read.
func (v *Verifier) repairLedger(state *groupstate.State, id ledger.ID) bool {
	err := state.Runs(id, func(r runindex.Run) error {
		v.Repair(r.Index)
		return nil
	})
	if err != nil {
		v.index.ReportDamage(err)
	}
	return err != nil
}

// LoadQuarantine restores the stored quarantine.
func (v *Verifier) LoadQuarantine() {
	v.written = grouplog.ReadQuarantined(v.Store.Group)
	v.Quarantine.all.Store(v.written.All)
	for _, id := range v.written.Ledgers {
		v.Quarantine.ledgers[id] = 0
		v.unverified[id] = struct{}{}
	}
}

func (v *Verifier) saveQuarantine() {
	now := v.Quarantine.list()
	if now.Equal(v.written) {
		return
	}
	if err := now.Write(v.Store.Group); err != nil {
		v.Log.Warn("cannot store the quarantine: a restart would serve unverified entries", "group", v.ID, "error", err)
		return
	}
	v.written = now
}

// checksummer computes the running checksums of ledgers. It reads in log order, because one record may hold a thousand ledgers.
type checksummer struct {
	repair func(index uint64)
	from   grouplog.RecordReader
	rate   int64 // bytes a second; 0: no bound
	began  time.Time
	of     map[ledger.ID]*checksumResult
}

type checksumResult struct {
	sum uint64
	err error // why there is no sum
}

func (s *checksummer) run(ctx context.Context, state *groupstate.State) {
	var all []runindex.LedgerRun
	for id, out := range s.of {
		from := len(all)
		err := state.Runs(id, func(r runindex.Run) error {
			if len(s.of) == 1 { // it may be large, so stream its runs
				return s.add(ctx, out, r)
			}
			all = append(all, runindex.LedgerRun{Ledger: id, Run: r})
			return ctx.Err()
		})
		// a rebuilt index may point to an append that was refused as too early
		if !slices.IsSortedFunc(all[from:], runindex.CompareByRecord) {
			s.addAll(ctx, all[from:])
			all = all[:from]
		}
		out.err = cmp.Or(out.err, err)
	}
	slices.SortFunc(all, runindex.CompareByRecord)
	s.addAll(ctx, all)
}

func (s *checksummer) addAll(ctx context.Context, runs []runindex.LedgerRun) {
	for _, n := range runs {
		if ctx.Err() != nil {
			return
		}
		_ = s.add(ctx, s.of[n.Ledger], n.Run) // add records the error
	}
}

// add adds a run to a sum. It goes on after a damaged record, to find all of them, and stops at any other error.
func (s *checksummer) add(ctx context.Context, to *checksumResult, r runindex.Run) error {
	damaged := errors.Is(to.err, journal.ErrCorrupt)
	if to.err != nil && !damaged {
		return to.err
	}
	body, err := s.from.Body(r)
	for errors.Is(err, vfs.ErrTooManyOpen) && jobs.Pause(ctx, fillPoll) == nil { // transient
		body, err = s.from.Body(r)
	}
	if errors.Is(err, journal.ErrCorrupt) {
		s.repair(r.Index)
		to.err = err
		return ctx.Err()
	}
	if err == nil {
		err = r.Check(body)
	}
	if err == nil {
		to.sum, err = ledger.Sum(to.sum, r.First, body)
	}
	if err != nil {
		if !damaged {
			to.err = err
		}
		return err
	}
	if s.rate <= 0 {
		return ctx.Err()
	}
	return jobs.Pause(ctx, jobs.AtRate(s.from.BytesRead, s.rate)-time.Since(s.began))
}
