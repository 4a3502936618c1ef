package managedledger

import (
	"iter"
	"slices"

	"geminga/pkg/ledger"
)

// changes are what has been deleted one by one since the last record was made; the mark-delete position is in every
// record. They are listed in the order in which they came, and sorted when a record is made of them.
type changes struct {
	full    bool // more than is listed: only a whole record will do
	acks    []ledger.Position
	batches []ledger.Position
}

// maxChanges bounds the lists while a record is slow; a whole record will do as well then.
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

// requireFull makes the next record a whole one.
func (c *changes) requireFull() { *c = changes{full: true} }

// reset forgets what has become a record; the lists keep their memory.
func (c *changes) reset() { *c = changes{acks: c.acks[:0], batches: c.batches[:0]} }

// content is what has changed in d.
func (c *changes) content(d *ackState) recordContent {
	c.acks = slices.DeleteFunc(c.acks, func(p ledger.Position) bool { return !d.mark.Less(p) }) // mostly nearly all, which spares sorting them
	return recordContent{mark: d.effectiveMark(), ranges: ackedRanges(c.acks, d.mark), batches: changedBatches(c.batches, d)}
}

// ackedRanges joins the entries behind mark to the longest ranges there are. It sorts the list.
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

// changedBatches goes over the batches of a list that are still parts. It sorts the list.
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

// chain is the end of a cursor's ledger, which the next record is to follow.
//
// A delta is written as long as the deltas since the whole record take no more bytes than it does. So all records
// together take at most twice the deltas plus the growth of the state, whatever the number of holes, and recovery reads
// at most twice a state.
type chain struct {
	length     uint64 // records from the whole one on; 0: there is none, and the next one must be whole
	sum        uint32 // of the last record
	fullBytes  int    // bytes of the whole record
	deltaBytes int    // bytes of the others
}

// maxRecordBytes is what a record may take: bookies take commands of 7 MiB.
const maxRecordBytes = 6 << 20

// next encodes the record at the entry of a ledger that covers the changes: a delta if it may be one.
func (c *chain) next(ref ledger.Ref, entry ledger.EntryID, d *ackState, new *changes, most recordLimits) (record []byte, over overflow) {
	defer new.reset()
	if c.length > 0 && !new.full {
		l := recordLink{ledger: ref.ID, entry: entry, distance: c.length, parent: c.sum}
		record, sum, over := appendRecord(nil, l, new.content(d), recordLimits{maxChanges, maxChanges, c.fullBytes})
		if over == (overflow{}) && c.deltaBytes+len(record) <= c.fullBytes {
			c.length, c.sum, c.deltaBytes = c.length+1, sum, c.deltaBytes+len(record)
			return record, overflow{}
		}
	}
	record, sum, over := appendRecord(nil, recordLink{ledger: ref.ID, entry: entry}, d.content(), most)
	*c = chain{length: 1, sum: sum, fullBytes: len(record)}
	return record, over
}
