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

// quarantine lists the ledgers whose entries may differ from those that the group agreed on, although each entry is intact.
// Reads refuse them until the running checksum of the ledger matches.
//
//	replica began again, because its state had differed ─▶ all ─▶ each ledger is summed ──▶ right: handed out again
//	scrub, back-fill: a ledger's sum is wrong ───────────▶ it ──▶ all its entries are fetched ──▶ summed again
//	                                                                   └─ wrong still: from the next replica;
//	                                                                      when all were asked it stays so until the next scrub
//
// It is written down: see grouplog.Quarantined.
type quarantine struct {
	all   atomic.Bool  // the state was replaced, and not all entries were compared with it since
	count atomic.Int64 // of ledgers

	mu      sync.Mutex
	ledgers map[ledger.ID]int // whose sum was wrong: how often their entries were fetched for it, or are to be
}

// Withholds reports whether entries of a ledger are not to be handed out.
func (d *quarantine) Withholds(id ledger.ID) bool {
	if d.all.Load() {
		return true
	}
	if d.count.Load() == 0 {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_, in := d.ledgers[id]
	return in
}

// mismatch notes that a ledger's sum is wrong. It reports whether its entries are to be fetched, which is done so often at most.
func (d *quarantine) mismatch(id ledger.ID, most int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.ledgers[id]
	d.ledgers[id] = min(n+1, most)
	d.count.Store(int64(len(d.ledgers)))
	return n < most
}

// resetTries lets the entries of a ledger be fetched as if for the first time: others may have the right ones by now.
func (d *quarantine) resetTries(id ledger.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, in := d.ledgers[id]; in {
		d.ledgers[id] = 0
	}
}

// turn says how many of the other replicas have given wrong entries: the next one is to be asked first.
func (d *quarantine) turn() (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, fetched := range d.ledgers {
		n = max(n, fetched-1)
	}
	return n
}

// Suspect notes that a ledger's entries are not to be handed out before they are summed.
func (d *quarantine) Suspect(id ledger.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, in := d.ledgers[id]; !in {
		d.ledgers[id] = 0
	}
	d.count.Store(int64(len(d.ledgers)))
}

// clear notes that a ledger's entries are right, or gone.
func (d *quarantine) clear(id ledger.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.ledgers, id)
	d.count.Store(int64(len(d.ledgers)))
}

// prune drops the ledgers that are deleted.
func (d *quarantine) prune(m *ledger.Machine) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.ledgers, func(id ledger.ID, _ int) bool {
		_, there := m.State(id)
		return !there
	})
	d.count.Store(int64(len(d.ledgers)))
}

// checkQuarantine verifies the ledgers that got entries, or all if all are quarantined, but not those that still lack some. It
// returns false if entries must be fetched again or the state was replaced.
func (f *Filler) checkQuarantine(ctx context.Context, generation int, lacks []runindex.Record) bool {
	d, state, touched := &f.Quarantine, f.FSM.View(), f.touched
	all := d.all.Load()
	if all {
		for id := range state.Machine.Ledgers() {
			touched[id] = struct{}{}
		}
	}
	lacking := map[ledger.ID]bool{}
	for i := range lacks {
		for _, n := range lacks[i].Runs {
			lacking[n.Ledger] = true
		}
	}
	wrong, summed := 0, 0
	var here []ledger.ID
	for id := range touched {
		if !lacking[id] {
			here = append(here, id)
		} else if all {
			d.Suspect(id)
		}
	}
	for _, ids := range f.batches(state, here) {
		wrong += f.VerifySome(ctx, state, ids, Verification{Generation: generation, strict: all})
		if ctx.Err() != nil || f.Generation() != generation {
			return false // they are summed again
		}
		summed += len(ids)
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
		f.Log.Info("the entries of a replica that began again are those that the group has agreed on", "group", f.ID, "ledgers", summed)
	}
	return true
}

// refetch has a ledger with a wrong checksum fetched from the next peer. It returns true if all have been tried.
func (f *Filler) refetch(state *groupstate.State, id ledger.ID, last ledger.EntryID) bool {
	f.Metrics.WrongChecksums.Add(1)
	if !f.Quarantine.mismatch(id, max(len(f.others()), 1)) {
		f.Log.Error("they were fetched from all other replicas already; they are not handed out", "group", f.ID, "ledger", id)
		return true
	}
	return f.repairLedger(state, id, last)
}

// repairLedger has all records fetched that have entries of a ledger. False: so it is.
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

// LoadQuarantine restores the quarantine of before a restart.
func (f *Filler) LoadQuarantine(jg *journal.Group) {
	f.written = grouplog.ReadQuarantined(jg)
	f.Quarantine.all.Store(f.written.All)
	for _, id := range f.written.Ledgers {
		f.Quarantine.ledgers[id] = 0
		f.touched[id] = struct{}{}
	}
	f.Quarantine.count.Store(int64(len(f.written.Ledgers)))
}

// saveQuarantine stores the quarantine if it has changed. Only Run calls it.
func (f *Filler) saveQuarantine() {
	now := f.Quarantine.list()
	if now.Equal(f.written) {
		return
	}
	if err := now.Write(f.Store.Group); err != nil {
		f.Log.Warn("it cannot be written down which entries are in doubt: a restart would hand them out", "group", f.ID, "error", err)
		return
	}
	f.written = now
}

// list is what is to be written down.
func (d *quarantine) list() grouplog.Quarantined {
	if d.all.Load() {
		return grouplog.Quarantined{All: true}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.ledgers) > maxQuarantined {
		return grouplog.Quarantined{All: true}
	}
	var out grouplog.Quarantined
	for id := range d.ledgers {
		out.Ledgers = append(out.Ledgers, id)
	}
	slices.Sort(out.Ledgers)
	return out
}

// maxQuarantined is how many ledgers are stored by id; beyond it a restart quarantines all.
const maxQuarantined = 1000
