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
	here, alone, named := runindex.IndexSet{}, len(f.peerIDs()) == 0, groupstate.NewCoverage()
	f.Store.Group.Held(func(h journal.Held) bool {
		if _, known := damaged[h.Index]; !known && !h.Damaged || h.InLog && (!known || !alone) {
			here.Add(h.Index)
		}
		return true
	})
	missing := missingRuns{most: f.Opts.FillRuns + f.unavailable} // or lost runs could fill every round
	err := state.Each(0, func(id ledger.ID, r runindex.Run) error {
		named.Visit(id, r)
		delete(damaged, r.Index)
		if !here.Has(r.Index) {
			missing.add(runindex.LedgerRun{Ledger: id, Run: r})
		}
		return nil
	})
	if err != nil {
		return nil, false, nil, err
	}
	named.End(state.Machine)
	f.mu.Lock()
	defer f.mu.Unlock()
	for index := range damaged {
		if index <= state.Applied {
			delete(f.damaged, index) // no ledger needs it any more
		}
	}
	return runindex.ByRecord(missing.needs), missing.below != 0, named, nil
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

func runsIn(lacks []runindex.Record) (n int) {
	for i := range lacks {
		n += len(lacks[i].Runs)
	}
	return n
}

// maxLostListed is how many ranges of lost entries a message lists.
const maxLostListed = 8

// lostEntries describes the entries that neither this replica nor a peer can read; nil if there are none.
func lostEntries(lacks []runindex.Record, unnamed *groupstate.Coverage) *string {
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
	for id, gaps := range unnamed.Gaps {
		add(id, gaps...)
	}
	for i := range lacks {
		for _, n := range lacks[i].Runs {
			add(n.Ledger, groupstate.EntryRange{First: n.Run.First, Last: n.Run.End()})
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b part) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.First, b.First)) })
	var names []string
	for _, p := range all[:min(len(all), maxLostListed)] {
		names = append(names, fmt.Sprintf("%d:%d-%d", p.id, p.First, p.Last))
	}
	if len(all) > maxLostListed {
		names = append(names, "…")
	}
	out := fmt.Sprintf("%d entries cannot be read, and no other replica has them: %s", entries, strings.Join(names, ", "))
	return &out
}

// loss describes the entries that no replica has.
type loss struct {
	what  string
	since time.Time // all peers have confirmed it since then
}

// updated returns the current loss, or nil. An unchanged loss keeps its start time.
func (l *loss) updated(what *string) *loss {
	switch {
	case what == nil:
		return nil
	case l != nil && l.what == *what:
		return l
	}
	return &loss{*what, time.Now()}
}

// restarted restarts the clock of a loss, because a peer could not be asked.
func (l *loss) restarted() *loss {
	if l == nil {
		return nil
	}
	return &loss{l.what, time.Now()}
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
