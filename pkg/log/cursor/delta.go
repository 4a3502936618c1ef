package cursor

import (
	"iter"
	"slices"

	"geminga/pkg/storage/ledger"
)

// changes lists the individual deletions since the last record, in order of arrival. The mark-delete position is in every record.
type changes struct {
	full    bool // the lists are incomplete: the next record must be a full one
	acks    []ledger.Position
	batches []ledger.Position
	notes   []byte
}

// maxChanges bounds the lists while a write is slow. Beyond it the next record is a full one.
const maxChanges = 1 << 16

func (c *changes) ack(p ledger.Position)   { c.note(&c.acks, p) }
func (c *changes) batch(p ledger.Position) { c.note(&c.batches, p) }

func (c *changes) note(list *[]ledger.Position, p ledger.Position) {
	switch {
	case c.full:
	case len(*list) >= maxChanges:
		c.requireFull()
	default:
		*list = append(*list, p)
	}
}

// requireFull makes the next record a full one.
func (c *changes) requireFull() { *c = changes{full: true} }

// reset forgets what has become a record; the lists keep their memory.
func (c *changes) reset() { *c = changes{acks: c.acks[:0], batches: c.batches[:0], notes: c.notes[:0]} }

// content returns the content of a delta.
func (c *changes) content(d *ackState) recordContent {
	// usually nearly all, which saves sorting them
	c.acks = slices.DeleteFunc(c.acks, func(p ledger.Position) bool { return !d.mark.Less(p) })
	return recordContent{
		mark: d.effectiveMark(), ranges: ackedRanges(c.acks, d.mark), batches: changedBatches(c.batches, d), notes: c.notes,
	}
}

// ackedRanges yields the entries after mark as maximal ranges. It sorts the list.
func ackedRanges(list []ledger.Position, mark ledger.Position) iter.Seq[ackRange] {
	return func(yield func(ackRange) bool) {
		slices.SortFunc(list, ledger.Position.Compare)
		for i := 0; i < len(list); {
			r := ackRange{list[i].Ledger, list[i].Entry, list[i].Entry}
			for i++; i < len(list) && list[i].Ledger == r.ledger && list[i].Entry <= r.last+1; i++ {
				r.last = list[i].Entry
			}
			if mark.Compare(ledger.Position{Ledger: r.ledger, Entry: r.last}) < 0 && !yield(r) {
				return
			}
		}
	}
}

// changedBatches yields the listed batches that are still partly deleted. It sorts the list.
func changedBatches(list []ledger.Position, d *ackState) iter.Seq2[ledger.Position, ackBits] {
	return func(yield func(ledger.Position, ackBits) bool) {
		slices.SortFunc(list, ledger.Position.Compare)
		for i, p := range list {
			if i > 0 && p == list[i-1] {
				continue
			}
			if b := d.batches.get(p); b != nil && !yield(p, b) {
				return
			}
		}
	}
}

// chain is the last full record of a cursor's ledger and the deltas after it.
//
// Deltas are written until together they would be larger than the full record. So, whatever the number of holes, all records
// take at most twice the deltas plus the growth of the state, and recovery reads at most twice the state.
type chain struct {
	length     uint64 // records; 0: the next one must be full
	sum        uint32 // of the last record
	fullBytes  int
	deltaBytes int
}

// maxRecordBytes leaves room within the 7 MiB that bookies accept for a command.
const maxRecordBytes = 6 << 20

// next encodes the changes as the record for an entry of a ledger: a delta if possible, else a full record.
func (c *chain) next(
	ref ledger.Ref, entry ledger.EntryID, d *ackState, since *changes, limits recordLimits,
) (record []byte, over overflow) {
	defer since.reset()
	if c.length > 0 && !since.full {
		l := recordLink{ledger: ref.ID, entry: entry, distance: c.length, parent: c.sum}
		record, sum, over := appendRecord(nil, l, since.content(d), recordLimits{maxChanges, maxChanges, c.fullBytes})
		if over == (overflow{}) && c.deltaBytes+len(record) <= c.fullBytes {
			c.length, c.sum, c.deltaBytes = c.length+1, sum, c.deltaBytes+len(record)
			return record, overflow{}
		}
	}
	record, sum, over := appendRecord(nil, recordLink{ledger: ref.ID, entry: entry}, d.content(), limits)
	*c = chain{length: 1, sum: sum, fullBytes: len(record)}
	return record, over
}
