package mend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/journal"
	"geminga/pkg/ledger"
)

// FindMissing returns the indexed records that are missing or damaged, in log order, and the gaps in the index. more means that
// the list was cut to bound memory.
func (f *Filler) FindMissing() (_ []runindex.Record, more bool, _ *groupstate.Coverage, _ error) {
	state := f.FSM.View()
	damaged := f.DamagedRecords()
	here, alone, coverage := runindex.IndexSet{}, len(f.peerIDs()) == 0, groupstate.NewCoverage()
	f.Store.Group.Held(func(h journal.Held) bool {
		if _, known := damaged[h.Index]; !known && !h.Damaged || h.InLog && (!known || !alone) {
			here.Add(h.Index)
		}
		return true
	})
	missing := missingRuns{most: f.Opts.FillRuns + f.unavailable} // or lost runs could fill every round
	err := state.Each(0, func(id ledger.ID, r runindex.Run) error {
		coverage.Visit(id, r)
		delete(damaged, r.Index)
		if !here.Has(r.Index) {
			missing.add(runindex.LedgerRun{Ledger: id, Run: r})
		}
		return nil
	})
	if err != nil {
		return nil, false, nil, err
	}
	coverage.End(state.Machine)
	f.mu.Lock()
	defer f.mu.Unlock()
	for index := range damaged {
		if index <= state.Applied {
			delete(f.damaged, index) // no ledger needs it any more
		}
	}
	return runindex.ByRecord(missing.needs), missing.below != 0, coverage, nil
}

// missingRuns collects the missing runs of the lowest records: between most and twice as many.
type missingRuns struct {
	most  int
	needs []runindex.LedgerRun
	below uint64 // not 0: records from here on are left out
}

func (l *missingRuns) add(n runindex.LedgerRun) {
	if l.below != 0 && n.Run.Index >= l.below {
		return
	}
	l.needs = append(l.needs, n)
	if len(l.needs) < 2*l.most {
		return
	}
	runindex.SortByRecord(l.needs)
	end := l.most
	for ; end < len(l.needs) && l.needs[end].Run.Index == l.needs[end-1].Run.Index; end++ { // a record is fetched as a whole
	}
	if end < len(l.needs) {
		l.below = l.needs[end].Run.Index
		l.needs = l.needs[:end]
	}
}

func runsIn(records []runindex.Record) (runs []runindex.LedgerRun) {
	for _, r := range records {
		runs = append(runs, r.Runs...)
	}
	return runs
}

// maxLostListed is how many ranges of lost entries a message lists.
const maxLostListed = 8

// lostEntries describes the entries that neither this replica nor a peer can read; "" if there are none.
func lostEntries(lacks []runindex.LedgerRun, coverage *groupstate.Coverage) string {
	type part struct {
		id ledger.ID
		groupstate.EntryRange
	}
	var all []part
	entries := int64(0)
	add := func(id ledger.ID, lost ...groupstate.EntryRange) {
		for _, s := range lost {
			all = append(all, part{id, s})
			entries += int64(s.Last - s.First + 1)
		}
	}
	for id, gaps := range coverage.Gaps {
		add(id, gaps...)
	}
	for _, n := range lacks {
		add(n.Ledger, groupstate.EntryRange{First: n.Run.First, Last: n.Run.End()})
	}
	if len(all) == 0 {
		return ""
	}
	slices.SortFunc(all, func(a, b part) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.First, b.First)) })
	var names []string
	for _, p := range all[:min(len(all), maxLostListed)] {
		names = append(names, fmt.Sprintf("%d:%d-%d", p.id, p.First, p.Last))
	}
	if len(all) > maxLostListed {
		names = append(names, "…")
	}
	return fmt.Sprintf("%d entries cannot be read, and no other replica has them: %s", entries, strings.Join(names, ", "))
}

// loss describes the entries that no replica has.
type loss struct {
	what  string
	since time.Time // all peers have confirmed it since then
}

// AwaitsLost reports whether lost entries may still turn up, on a leaving replica whose disk fails only for a while.
func (f *Filler) AwaitsLost() bool {
	l := f.lost.Load()
	return l != nil && time.Since(l.since) < f.Opts.LostAfter
}

// Unreadable describes the damage that no peer can repair, or returns "".
func (f *Filler) Unreadable() string {
	if l := f.lost.Load(); l != nil {
		return l.what
	}
	if f.badIndex.Load() && len(f.peerIDs()) == 0 {
		return "the index is damaged"
	}
	return ""
}
