package groupstate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
)

// Reindexer fills the gaps in a salvaged index by searching the local journal for append commands.
//
// Only the epoch that created a ledger appends to it, and it writes each entry once. So any append of that epoch has the
// right bytes, even a refused one. The runs found for a ledger are dropped if its running checksum does not match. Entries
// fetched from peers have no command header, and cannot be found this way.
type Reindexer struct {
	Group *journal.Group
	State *State // with its damaged layers salvaged
	From  int    // the first layer that was damaged
	Body  func(runindex.Run) ([]byte, error)
	// FailOnReadError makes Run fail, rather than report entries lost, if the disk returned a read error.
	FailOnReadError bool
	readErr         error // the last such error
}

// EntryRange is an inclusive range of a ledger's entries.
type EntryRange struct{ First, Last ledger.EntryID }

// Coverage finds the entries that are missing from an index.
type Coverage struct {
	next map[ledger.ID]ledger.EntryID
	Gaps map[ledger.ID][]EntryRange
}

// NewCoverage returns a Coverage that has seen no runs.
func NewCoverage() *Coverage {
	return &Coverage{next: map[ledger.ID]ledger.EntryID{}, Gaps: map[ledger.ID][]EntryRange{}}
}

// Visit takes the next run of a ledger.
func (c *Coverage) Visit(id ledger.ID, r runindex.Run) {
	if next := c.next[id]; r.First > next {
		c.Gaps[id] = append(c.Gaps[id], EntryRange{next, r.First - 1})
	}
	c.next[id] = max(c.next[id], r.End()+1)
}

// End is called when all runs were visited.
func (c *Coverage) End(m *ledger.Machine) {
	for id, st := range m.Ledgers() {
		if next := c.next[id]; next <= st.Last {
			c.Gaps[id] = append(c.Gaps[id], EntryRange{next, st.Last})
		}
	}
}

func (c *Coverage) entries() (n int64) {
	for _, gaps := range c.Gaps {
		for _, s := range gaps {
			n += int64(s.Last - s.First + 1)
		}
	}
	return n
}

func (s *State) coverage() (*Coverage, error) {
	c := NewCoverage()
	err := s.Each(0, func(id ledger.ID, r runindex.Run) error {
		c.Visit(id, r)
		return nil
	})
	c.End(s.Machine)
	return c, err
}

// Run replaces the damaged layers of State, and returns the number of entries that it could not locate.
func (r *Reindexer) Run(ctx context.Context) (lost int64, err error) {
	c, err := r.State.coverage()
	if err != nil {
		return 0, err
	}
	var found map[ledger.ID][]runindex.Run
	if len(c.Gaps) > 0 {
		if found, err = r.search(ctx, c.Gaps); err != nil {
			return 0, err
		}
	}
	layers := r.State.Index.Layers
	for {
		r.State.Index.Layers, err = r.mergeFound(layers, found)
		if err != nil {
			return 0, err
		}
		if c, err = r.State.coverage(); err != nil {
			return 0, err
		}
		wrong := r.mismatched(found, c)
		if len(wrong) == 0 {
			lost = c.entries()
			if lost > 0 && r.FailOnReadError && r.readErr != nil {
				return lost, r.readErr
			}
			return lost, nil
		}
		for _, id := range wrong {
			delete(found, id)
		}
	}
}

// mergeFound merges the found runs and the layers from the first damaged one on. Separate layers would hide each other.
func (r *Reindexer) mergeFound(layers []*runindex.Layer, found map[ledger.ID][]runindex.Run) ([]*runindex.Layer, error) {
	all := map[ledger.ID][]runindex.Run{}
	for id, runs := range found {
		all[id] = slices.Clone(runs)
	}
	err := runindex.Merge(layers[r.From:], nil, r.State.Last, func(id ledger.ID, r runindex.Run) error {
		all[id] = append(all[id], r)
		return nil
	}, nil)
	if err != nil {
		return nil, err
	}
	for _, runs := range all {
		slices.SortFunc(runs, func(a, b runindex.Run) int { return cmp.Compare(a.First, b.First) })
	}
	made, err := runindex.LayerOf(func(add func(ledger.ID, runindex.Run) error) error {
		return runindex.Merge(nil, all, r.State.Last, add, nil)
	})
	return append(slices.Clone(layers[:r.From]), made), err
}

func (r *Reindexer) search(ctx context.Context, gaps map[ledger.ID][]EntryRange) (map[ledger.ID][]runindex.Run, error) {
	appends := map[ledger.ID][]runindex.Run{}
	take := func(index uint64, offset int, c *ledger.Command) {
		st, ok := r.State.Machine.State(c.Ledger)
		if !ok || c.Op != ledger.OpAppend || c.Epoch != st.Owner || len(gaps[c.Ledger]) == 0 {
			return
		}
		at := runindex.Run{First: c.First, Count: uint32(c.Count), Offset: uint32(offset), Length: uint32(len(c.Body)), Index: index}
		if at.Check(c.Body) == nil {
			appends[c.Ledger] = append(appends[c.Ledger], at)
		}
	}
	var err error
	r.Group.EachRecord(func(h journal.RecordInfo) bool {
		if h.Index > r.State.Applied || h.Damaged || ctx.Err() != nil {
			return ctx.Err() == nil
		}
		var k journal.RecordCopy
		if k, err = r.Group.ReadCopy(h.Index); fault.IsLost(err) {
			if errors.Is(err, vfs.ErrUnreadable) {
				r.readErr = err
			}
			err = nil
			return true
		}
		if err != nil {
			return false
		}
		commandsOf(&k, take)
		return true
	})
	found := map[ledger.ID][]runindex.Run{}
	for id := range gaps {
		for _, s := range gaps[id] {
			found[id] = append(found[id], s.fill(appends[id])...)
		}
	}
	maps.DeleteFunc(found, func(_ ledger.ID, runs []runindex.Run) bool { return len(runs) == 0 })
	return found, cmp.Or(err, ctx.Err())
}

// commandsOf visits the commands in a stored record, with the offsets of their bodies in the proposal.
func commandsOf(k *journal.RecordCopy, visit func(index uint64, offset int, c *ledger.Command)) {
	if len(k.Pieces) == 0 {
		for rest := k.Data; len(rest) > 0; {
			c, tail, err := ledger.NextCommand(rest)
			if err != nil {
				return // an internal entry of raft
			}
			visit(k.Index, len(k.Data)-len(tail)-len(c.Body), &c)
			rest = tail
		}
		return
	}
	data := k.Data
	for _, p := range k.Pieces {
		if c, ok := CommandIn(data[:p.Length]); ok {
			visit(k.Index, int(p.Offset)+ledger.AppendHeaderLen, &c)
		}
		data = data[p.Length:]
	}
}

// CommandIn parses a piece as one append command. It returns false for bare entries.
func CommandIn(piece []byte) (ledger.Command, bool) {
	c, rest, err := ledger.NextCommand(piece)
	return c, err == nil && len(rest) == 0 && c.Op == ledger.OpAppend
}

// fill picks runs that cover as much of the range as possible.
func (s EntryRange) fill(appends []runindex.Run) []runindex.Run {
	slices.SortFunc(appends, func(a, b runindex.Run) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Index, b.Index))
	})
	var out []runindex.Run
	for _, a := range appends {
		if a.First >= s.First && a.First <= s.Last {
			a = a.Clipped(s.Last)
			out = append(out, a)
			s.First = a.End() + 1
		}
	}
	return out
}

func (r *Reindexer) mismatched(found map[ledger.ID][]runindex.Run, c *Coverage) (out []ledger.ID) {
	for id := range found {
		st, _ := r.State.Machine.State(id)
		if st.Summed != st.Last || len(c.Gaps[id]) > 0 {
			continue
		}
		sum := uint64(0)
		err := r.State.Runs(id, func(at runindex.Run) error {
			body, err := r.Body(at)
			if err == nil {
				sum, err = ledger.Sum(sum, at.First, body)
			}
			return err
		})
		if err == nil && sum != st.Checksum {
			out = append(out, id)
		}
	}
	return out
}
