package mend

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/journal"
	"geminga/pkg/ledger"
)

// quarantine lists the ledgers whose entries are intact but may differ from the committed ones: one whose running checksum
// did not match, or all after a diverged replica was rebuilt. Reads refuse them until the checksum matches. Each mismatch
// fetches the ledger from the next peer; after the last peer it waits for the next scrub.
type quarantine struct {
	all atomic.Bool // all ledgers are quarantined

	mu      sync.RWMutex
	ledgers map[ledger.ID]int // number of fetches so far
}

// Contains reports whether a ledger is quarantined.
func (d *quarantine) Contains(id ledger.ID) bool {
	if d.all.Load() {
		return true
	}
	d.mu.RLock()
	defer d.mu.RUnlock()
	_, in := d.ledgers[id]
	return in
}

// mismatch quarantines a ledger, and reports whether it has been fetched fewer than most times.
func (d *quarantine) mismatch(id ledger.ID, most int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.ledgers[id]
	d.ledgers[id] = min(n+1, most)
	return n < most
}

// resetTries allows new fetches of a ledger: peers may have been repaired since.
func (d *quarantine) resetTries(id ledger.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, in := d.ledgers[id]; in {
		d.ledgers[id] = 0
	}
}

// peersTried returns how many peers have sent wrong entries, so that the next one is asked first.
func (d *quarantine) peersTried() (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, fetched := range d.ledgers {
		n = max(n, fetched-1)
	}
	return n
}

// Add quarantines a ledger until it is verified.
func (d *quarantine) Add(id ledger.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, in := d.ledgers[id]; !in {
		d.ledgers[id] = 0
	}
}

func (d *quarantine) clear(id ledger.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.ledgers, id)
}

// prune drops the ledgers that are deleted.
func (d *quarantine) prune(m *ledger.Machine) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.ledgers, func(id ledger.ID, _ int) bool {
		_, there := m.State(id)
		return !there
	})
}

// checkQuarantine verifies the ledgers that got entries, or all if all are quarantined, but not those that still lack some. It
// returns false if entries must be fetched again or the state was replaced.
func (f *Filler) checkQuarantine(ctx context.Context, generation int, lacks []runindex.LedgerRun) bool {
	d, state, touched := &f.Quarantine, f.FSM.View(), f.unverified
	all := d.all.Load()
	if all {
		for id := range state.Machine.Ledgers() {
			touched[id] = struct{}{}
		}
	}
	lacking := map[ledger.ID]bool{}
	for _, n := range lacks {
		lacking[n.Ledger] = true
	}
	wrong := 0
	var here []ledger.ID
	for id := range touched {
		if !lacking[id] {
			here = append(here, id)
		} else if all {
			d.Add(id)
		}
	}
	for _, ids := range f.batches(state, here) {
		wrong += f.VerifyLedgers(ctx, state, ids, Verification{Generation: generation, strict: all})
		if ctx.Err() != nil || f.Generation() != generation {
			return false // the next round verifies them
		}
		for _, id := range ids {
			delete(touched, id)
		}
	}
	if wrong > 0 {
		f.Signal()
		return false
	}
	if all {
		d.all.Store(false)
		f.Log.Info("verified all ledgers of a rebuilt replica", "group", f.ID, "ledgers", len(here))
	}
	return true
}

// refetch has a ledger with a wrong checksum fetched from the next peer. It returns true if all have been tried.
func (f *Filler) refetch(state *groupstate.State, id ledger.ID, last ledger.EntryID) bool {
	f.Metrics.WrongChecksums.Add(1)
	if !f.Quarantine.mismatch(id, max(len(f.peerIDs()), 1)) {
		f.Log.Error("no peer's copy of a ledger matches its checksum; it stays quarantined", "group", f.ID, "ledger", id)
		return true
	}
	return f.repairLedger(state, id, last)
}

// repairLedger schedules all records of a ledger to be fetched. It returns true if the index cannot be read.
func (f *Filler) repairLedger(state *groupstate.State, id ledger.ID, last ledger.EntryID) bool {
	err := state.Runs(id, last, func(r runindex.Run) error {
		f.Repair(r.Index)
		return nil
	})
	if err != nil {
		f.IndexDamaged(err)
	}
	return err != nil
}

// LoadQuarantine restores the stored quarantine.
func (f *Filler) LoadQuarantine(jg *journal.Group) {
	f.written = grouplog.ReadQuarantined(jg)
	f.Quarantine.all.Store(f.written.All)
	for _, id := range f.written.Ledgers {
		f.Quarantine.ledgers[id] = 0
		f.unverified[id] = struct{}{}
	}
}

// saveQuarantine stores the quarantine if it has changed. Only Run calls it.
func (f *Filler) saveQuarantine() {
	now := f.Quarantine.list()
	if now.Equal(f.written) {
		return
	}
	if err := now.Write(f.Store.Group); err != nil {
		f.Log.Warn("cannot store the quarantine: a restart would serve unverified entries", "group", f.ID, "error", err)
		return
	}
	f.written = now
}

// list returns the quarantine in its stored form.
func (d *quarantine) list() grouplog.Quarantined {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all.Load() || len(d.ledgers) > maxQuarantined {
		return grouplog.Quarantined{All: true}
	}
	return grouplog.Quarantined{Ledgers: slices.Sorted(maps.Keys(d.ledgers))}
}

// maxQuarantined is how many ledgers are stored by id; beyond it a restart quarantines all.
const maxQuarantined = 1000
