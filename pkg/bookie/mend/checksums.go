package mend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/journal"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/vfs"
)

// VerifySums checks the running checksums of all ledgers, at rate bytes a second, and returns how many were wrong.
func (f *Filler) VerifySums(ctx context.Context, rate int64) (wrong int) {
	ctx, cancel := f.Replica.UntilStopped(ctx) // a removed replica's data is deleted
	defer cancel()
	state, all := f.FSM.View(), []ledger.ID(nil)
	for id := range state.Machine.Ledgers() {
		all = append(all, id)
	}
	for _, ids := range f.batches(state, all) {
		if ctx.Err() != nil || f.Replica.Ended() || !f.Node.Health.OK() {
			return wrong
		}
		generation := f.Generation() // read first: it changes before any record is dropped
		if !f.complete.Load() {
			continue
		}
		for _, id := range ids {
			f.Quarantine.resetTries(id)
		}
		wrong += f.VerifyLedgers(ctx, state, ids, Verification{Generation: generation, rate: rate})
	}
	if f.Applied.Load() { // until then the log may still create the ledgers
		f.Quarantine.prune(f.FSM.View().Machine)
	}
	return wrong
}

// batches sorts ledgers and splits them into batches whose runs fit into memory.
func (f *Filler) batches(state *groupstate.State, all []ledger.ID) (parts [][]ledger.ID) {
	slices.Sort(all)
	most, entries := ledger.EntryID(f.Opts.SumRuns), ledger.EntryID(0)
	for _, id := range all {
		last, _ := state.Last(id)
		if entries += last + 1; len(parts) == 0 || entries > most {
			parts, entries = append(parts, nil), last+1
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], id)
	}
	return parts
}

// Verification holds the parameters of VerifyLedgers.
type Verification struct {
	Generation int   // results are discarded if Filler.Generation differs
	rate       int64 // bytes a second; 0: no bound
	// strict fetches a truncated ledger once, since its running checksum cannot be verified.
	strict bool
}

// VerifyLedgers checks the running checksums of some ledgers, and returns how many have to be fetched again.
func (f *Filler) VerifyLedgers(ctx context.Context, state *groupstate.State, ids []ledger.ID, how Verification) (wrong int) {
	sums := checksummer{filler: f, from: grouplog.RecordReader{Store: f.Store}, rate: how.rate, began: time.Now(), of: map[ledger.ID]*checksumResult{}}
	for _, id := range ids {
		st, ok := state.Machine.State(id)
		switch {
		case ok && st.Last != ledger.NoEntry && st.Summed == st.Last:
			sums.of[id] = &checksumResult{}
		case ok && st.Last != ledger.NoEntry && how.strict && f.Quarantine.mismatch(id, 1): // the checksum covers truncated entries
			if !f.repairLedger(state, id, st.Last) {
				wrong++
			}
		default:
			f.Quarantine.clear(id)
		}
	}
	sums.run(ctx, state)
	for id, s := range sums.of {
		if ctx.Err() != nil || f.Generation() != how.Generation {
			break
		}
		if !f.handleChecksum(state, id, s) {
			wrong++
		}
	}
	return wrong
}

// handleChecksum acts on a ledger's computed checksum. It returns false if the entries must be fetched.
func (f *Filler) handleChecksum(state *groupstate.State, id ledger.ID, s *checksumResult) bool {
	st, _ := state.Machine.State(id)
	switch err := s.err; {
	case errors.Is(err, journal.ErrNotFound):
		if f.gone(id, st.Last) || f.missing.Load() > 0 { // deleted, truncated, or not fetched yet
			return true
		}
		return f.repairLedger(state, id, st.Last) // reclaim dropped them while the state was wrong
	case errors.Is(err, fault.ErrDamaged):
		f.IndexDamaged(err)
		return true
	case errors.Is(err, journal.ErrCorrupt):
		f.Log.Error("a ledger cannot be checked", "group", f.ID, "ledger", id, "error", err)
		return false
	case err == nil && s.sum == st.Checksum:
		f.Quarantine.clear(id)
		return true
	}
	f.Log.Error("a ledger's checksum differs from the committed one", "group", f.ID, "ledger", id,
		"checksum", fmt.Sprintf("%016x", s.sum), "agreed", fmt.Sprintf("%016x", st.Checksum), "error", s.err)
	return f.refetch(state, id, st.Last)
}

// checksummer computes the running checksums of ledgers. It reads in log order, because one record may hold a thousand ledgers.
type checksummer struct {
	filler *Filler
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
		last, _ := state.Last(id)
		from := len(all)
		err := state.Runs(id, last, func(r runindex.Run) error {
			if len(s.of) == 1 { // it may be large, so stream its runs
				return s.add(ctx, out, r)
			}
			all = append(all, runindex.LedgerRun{Ledger: id, Run: r})
			return ctx.Err()
		})
		if !slices.IsSortedFunc(all[from:], runindex.CompareByRecord) { // a rebuilt index may point to an append that was refused as too early
			s.addAll(ctx, all[from:])
			all = all[:from]
		}
		out.err = cmp.Or(out.err, err)
	}
	runindex.SortByRecord(all)
	s.addAll(ctx, all)
}

func (s *checksummer) addAll(ctx context.Context, needs []runindex.LedgerRun) {
	for _, n := range needs {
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
	for errors.Is(err, vfs.ErrTooManyOpen) && lifetime.Pause(ctx, fillPoll) == nil { // transient
		body, err = s.from.Body(r)
	}
	if errors.Is(err, journal.ErrCorrupt) {
		s.filler.Repair(r.Index)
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
	return lifetime.Pause(ctx, lifetime.AtRate(s.from.BytesRead, s.rate)-time.Since(s.began))
}
