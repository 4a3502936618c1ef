package runindex

import (
	"fmt"
	"maps"
	"slices"
	"sort"

	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
)

// Run locates the entries of one committed append command.
type Run struct {
	First  ledger.EntryID
	Count  uint32
	Offset uint32 // of the body in the proposal
	Length uint32 // of the body
	Index  uint64 // of the proposal in the group's log
}

// End is the run's last entry.
func (r Run) End() ledger.EntryID { return r.First + ledger.EntryID(r.Count) - 1 }

// Piece is where the body is in its proposal.
func (r Run) Piece() journal.Piece { return journal.Piece{Offset: r.Offset, Length: r.Length} }

// Command is Piece extended by the command's header, which names the ledger.
func (r Run) Command() journal.Piece {
	return journal.Piece{Offset: r.Offset - ledger.AppendHeaderLen, Length: r.Length + ledger.AppendHeaderLen}
}

// Clipped drops the entries after last. Length is unchanged, so readers must go by Count.
func (r Run) Clipped(last ledger.EntryID) Run {
	if r.End() > last {
		r.Count = uint32(max(last-r.First+1, 0))
	}
	return r
}

// Index holds the runs of a group's ledgers: layers on disk up to the newest snapshot, and a tail in memory after it. Runs
// refer to Raft indexes, not file offsets, so they stay valid when reclaim moves a record.
//
// Layers may hold runs of deleted or truncated ledgers; the ledger machine decides what exists. If a ledger id is reused,
// its newer runs hide the older ones.
type Index struct {
	Layers []*Layer // oldest first; the slice never changes in place
	Tail   map[ledger.ID][]Run
}

// New returns an empty index.
func New() *Index { return &Index{Tail: map[ledger.ID][]Run{}} }

// Update records the effect of an applied command.
func (x *Index) Update(id ledger.ID, change ledger.Change, r Run) {
	switch {
	case change.Appended:
		r.First, r.Count = change.First, uint32(change.Count)
		x.Tail[id] = append(x.Tail[id], r)
	case change.Truncated:
		x.truncate(id, change.Last)
	case change.Deleted:
		delete(x.Tail, id)
	}
}

// truncate drops the entries after last. It copies the runs, because clones share them.
func (x *Index) truncate(id ledger.ID, last ledger.EntryID) {
	runs := x.Tail[id]
	n := sort.Search(len(runs), func(i int) bool { return runs[i].First > last })
	if n == 0 {
		delete(x.Tail, id)
		return
	}
	runs = slices.Clone(runs[:n])
	runs[n-1] = runs[n-1].Clipped(last)
	x.Tail[id] = runs
}

// Clone returns a copy that shares the runs, which are only appended to and never changed in place.
func (x *Index) Clone() *Index { return &Index{Layers: x.Layers, Tail: maps.Clone(x.Tail)} }

// Flushed returns the index after the tail up to log index upTo has been flushed into layers.
func (x *Index) Flushed(upTo uint64, layers []*Layer) *Index {
	out := &Index{Layers: layers, Tail: make(map[ledger.ID][]Run, len(x.Tail))}
	for id, runs := range x.Tail {
		n := sort.Search(len(runs), func(i int) bool { return runs[i].Index > upTo })
		if n < len(runs) {
			out.Tail[id] = slices.Clone(runs[n:]) // copied, to free the flushed runs
		}
	}
	return out
}

// FindTail returns the run of the tail that holds an entry.
func (x *Index) FindTail(id ledger.ID, entry ledger.EntryID) (Run, bool) {
	runs := x.Tail[id]
	n := sort.Search(len(runs), func(i int) bool { return runs[i].End() >= entry })
	if n == len(runs) || runs[n].First > entry {
		return Run{}, false
	}
	return runs[n], true
}

// FindLayer returns the run that holds an entry, from the newest layer that has one. It reads from the disk.
func FindLayer(layers []*Layer, id ledger.ID, entry ledger.EntryID) (Run, bool, error) {
	return (*Following)(nil).FindLayer(layers, id, entry)
}

// Following spares a reader that goes through a ledger in order most searches: it goes on in the block of its last run. It is for
// the short time of one read. The zero value is ready.
type Following struct{ decoder blockDecoder }

// next returns the run after the last one, if that begins with an entry. A run of an earlier ledger with the same id may lie there,
// but it would be older.
func (f *Following) next(id ledger.ID, entry ledger.EntryID) (Run, bool) {
	d := f.decoder
	if d.ledger != id || d.run.End()+1 != entry || !d.next() || d.ledger != id || d.run.First != entry || d.run.Index < f.decoder.run.Index {
		return Run{}, false
	}
	f.decoder = d
	return d.run, true
}

// FindLayer is the function of that name. f may be nil.
func (f *Following) FindLayer(layers []*Layer, id ledger.ID, entry ledger.EntryID) (Run, bool, error) {
	if f != nil {
		if r, ok := f.next(id, entry); ok {
			return r, true, nil
		}
	}
	for i := len(layers) - 1; i >= 0; i-- {
		if r, ok, err := layers[i].find(id, entry, f); ok || err != nil {
			return r, ok, err
		}
	}
	return Run{}, false, nil
}

// TailRuns counts the runs of the tail.
func (x *Index) TailRuns() uint64 {
	n := uint64(0)
	for _, runs := range x.Tail {
		n += uint64(len(runs))
	}
	return n
}

// Check verifies a run's entries. The body may hold more, which closing the ledger discarded.
func (r Run) Check(body []byte) error {
	n := uint32(0)
	for len(body) > 0 {
		_, rest, err := ledger.NextEntry(body)
		if err != nil {
			return fmt.Errorf("entry %d: %w", r.First+ledger.EntryID(n), err)
		}
		body = rest
		n++
	}
	if n < r.Count {
		return fmt.Errorf("%w: %d entries of %d from %d on", ledger.ErrUnreadable, n, r.Count, r.First)
	}
	return nil
}
