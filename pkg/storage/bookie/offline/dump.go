package offline

import (
	"context"
	"fmt"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
)

// DumpRange names entries of a ledger.
type DumpRange struct {
	Ledger ledger.ID
	First  ledger.EntryID
	Last   ledger.EntryID // clipped to the ledger's end
}

// DumpedEntry is an entry as it lies in the journal.
type DumpedEntry struct {
	Ledger  ledger.ID
	Entry   ledger.EntryID
	Group   ledger.GroupID
	Index   uint64 // of the proposal in the group's log
	Segment uint64
	Offset  int64 // of the payload in the segment; 0 if the record was pruned
	CRC     uint32
	Payload []byte // as stored, even if damaged
	Err     error  // ledger.ErrUnreadable if damaged; CRC is then the expected one
}

// Dump visits a range of entries in order, and returns their ledger. ledger.ErrNoLedger and ledger.ErrNoEntry do not prove
// absence here: see Dir. The ledger's Applied.Err tells whether damage hides later entries.
func (d *Dir) Dump(ctx context.Context, r DumpRange, visit func(*DumpedEntry) error) (*Ledger, error) {
	l, err := d.find(ctx, r.Ledger)
	if err != nil {
		return nil, err
	}
	r.Last = min(r.Last, l.Last)
	if r.First < 0 || r.First > r.Last {
		return l, fmt.Errorf("%w: ledger %d ends at %d", ledger.ErrNoEntry, r.Ledger, l.Last)
	}
	var record journal.RecordCopy
	for next := r.First; next <= r.Last; {
		if err := ctx.Err(); err != nil {
			return l, err
		}
		at, err := l.Applied.fsm.Find(r.Ledger, next)
		if err == nil && !at.Found {
			err = fmt.Errorf("entry %d is not in the index", next)
		}
		if err != nil { // the next entry gets its own lookup
			at.Run = runindex.Run{First: next, Count: 1}
			err = d.dumpLost(l, at.Run, r, visit, err)
		} else {
			err = d.dumpRun(l, &record, at.Run, r, visit)
		}
		if err != nil {
			return l, err
		}
		next = at.Run.End() + 1
	}
	return l, nil
}

func (d *Dir) find(ctx context.Context, id ledger.ID) (*Ledger, error) {
	all, groups, err := d.Ledgers(ctx)
	if err != nil {
		return nil, err
	}
	for i := range all {
		if all[i].ID == id {
			return &all[i], nil
		}
	}
	err = fmt.Errorf("%w: %d is in none of the %d groups", ledger.ErrNoLedger, id, len(groups))
	for _, a := range groups {
		if a.Err != nil {
			err = fmt.Errorf("%w; the log of group %d was applied up to %d only: %w", err, a.Group, a.Index, a.Err)
		}
	}
	return nil, err
}

// dumpRun visits the entries of a run that are in the range. record is the last one read, which may hold this run too.
func (d *Dir) dumpRun(
	l *Ledger, record *journal.RecordCopy, r runindex.Run, want DumpRange, visit func(*DumpedEntry) error,
) error {
	group := l.Applied.Group
	var err error
	if record.Index != r.Index {
		*record, err = d.Journal.ReadCopy(uint32(group), r.Index)
	}
	body, found := record.Piece(r.Piece())
	if err == nil && !found {
		err = journal.ErrNotFound
	}
	if fault.IsLost(err) {
		return d.dumpLost(l, r, want, visit, err)
	}
	if err != nil {
		return err
	}
	place, held := d.Journal.Place(uint32(group), r.Index)
	whole := held && len(record.Pieces) == 0
	for id := r.First; id <= min(r.End(), want.Last); id++ {
		e := DumpedEntry{Ledger: l.ID, Entry: id, Group: group, Index: r.Index, Segment: place.Segment}
		var ok bool
		at := place.DataOffset() + int64(r.Offset+r.Length) - int64(len(body)) + ledger.EntryHeaderLen
		e.Payload, e.CRC, body, ok = ledger.CutEntry(body)
		if ok {
			if whole {
				e.Offset = at
			}
			if got := ledger.Checksum(e.Payload); got != e.CRC {
				e.Err = fmt.Errorf("%w: checksum %08x, expected %08x", ledger.ErrUnreadable, got, e.CRC)
			}
		} else {
			e.Err = fmt.Errorf("%w: broken frame", ledger.ErrUnreadable)
		}
		if id < want.First {
			continue
		}
		if err := visit(&e); err != nil {
			return err
		}
	}
	return nil
}

func (d *Dir) dumpLost(l *Ledger, r runindex.Run, want DumpRange, visit func(*DumpedEntry) error, why error) error {
	for id := max(r.First, want.First); id <= min(r.End(), want.Last); id++ {
		e := DumpedEntry{
			Ledger: l.ID, Entry: id, Group: l.Applied.Group, Index: r.Index, Err: fmt.Errorf("%w: %w", ledger.ErrUnreadable, why),
		}
		if err := visit(&e); err != nil {
			return err
		}
	}
	return nil
}
