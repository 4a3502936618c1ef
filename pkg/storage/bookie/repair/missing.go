package repair

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
)

// FindMissing returns the indexed records that are missing or damaged, in log order, and the gaps in the index. more means that
// the list was cut to bound memory.
func (f *Backfiller) FindMissing() (_ []runindex.Record, more bool, _ *groupstate.Coverage, _ error) {
	state := f.FSM.View()
	damaged := f.DamagedRecords()
	held, alone, coverage := runindex.IndexSet{}, len(f.peerIDs()) == 0, groupstate.NewCoverage()
	f.Store.Group.EachRecord(func(h journal.RecordInfo) bool {
		if _, known := damaged[h.Index]; !known && !h.Damaged || h.InLog && (!known || !alone) {
			held.Add(h.Index)
		}
		return true
	})
	missing := missingRuns{most: f.Opts.FillRuns + f.unavailable} // or lost runs could fill every round
	err := state.Each(0, func(id ledger.ID, r runindex.Run) error {
		coverage.Visit(id, r)
		delete(damaged, r.Index)
		if !held.Has(r.Index) {
			missing.add(runindex.LedgerRun{Ledger: id, Run: r})
		}
		return nil
	})
	if err != nil {
		return nil, false, nil, err
	}
	coverage.End(state.Machine)
	for index := range damaged {
		if index <= state.Applied {
			f.clearDamaged(index) // no ledger needs it any more
		}
	}
	return runindex.ByRecord(missing.runs), missing.below != 0, coverage, nil
}

// missingRuns collects the missing runs of the lowest records: between most and twice as many.
type missingRuns struct {
	most  int
	runs  []runindex.LedgerRun
	below uint64 // not 0: records from here on are left out
}

func (l *missingRuns) add(n runindex.LedgerRun) {
	if l.below != 0 && n.Run.Index >= l.below {
		return
	}
	l.runs = append(l.runs, n)
	if len(l.runs) < 2*l.most {
		return
	}
	slices.SortFunc(l.runs, runindex.CompareByRecord)
	end := l.most
	for ; end < len(l.runs) && l.runs[end].Run.Index == l.runs[end-1].Run.Index; end++ { // a record is fetched as a whole
	}
	if end < len(l.runs) {
		l.below = l.runs[end].Run.Index
		l.runs = l.runs[:end]
	}
}

func runsIn(records []runindex.Record) (runs []runindex.LedgerRun) {
	for _, r := range records {
		runs = append(runs, r.Runs...)
	}
	return runs
}

const maxLostListed = 8

// lostEntries describes the entries that neither this replica nor a peer can read; "" if there are none.
func lostEntries(missing []runindex.LedgerRun, coverage *groupstate.Coverage) string {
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
	for _, n := range missing {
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
