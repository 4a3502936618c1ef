package managedledger

import (
	"math/bits"
	"time"
)

// CursorActivity is what a cursor has done since it was opened.
type CursorActivity struct {
	Persists, PersistsFailed                 int64 // states written to its ledger
	Puts, PutsFailed                         int64 // writes to the metadata
	WrittenBytes, ReplicatedBytes, ReadBytes int64 // of its ledger
	MarkDeleted                              time.Time

	Ranges    int   // of entries that are deleted behind the mark-delete position
	SinceMark int64 // entries behind that position, up to and including the next to read
}

// Activity returns the counts.
func (c *Cursor) Activity() CursorActivity {
	a, s := c.activity, c.log()
	a.SinceMark = s.rank(s.floor(before(c.read))) - s.rank(c.mark) + 1
	for i := range c.acks.ledgers {
		var carry uint64
		for _, w := range c.acks.ledgers[i].words {
			a.Ranges += bits.OnesCount64(w &^ (w<<1 | carry))
			carry = w >> 63
		}
	}
	return a
}

// RangesSize returns the size of a whole record of the cursor, or 0 if it has no ranges.
func (c *Cursor) RangesSize() int {
	if c.acks.count() == 0 {
		return 0
	}
	record, _, _ := appendRecord(nil, recordLink{}, c.content(), c.m.opts.fullRecordLimits())
	return len(record)
}

func (c *Cursor) countMarkDelete() {
	c.activity.MarkDeleted = time.Now()
	c.m.shared.countMarkDelete(c.activity.MarkDeleted)
}

func (c *Cursor) countPersist(err error) {
	if err != nil {
		c.activity.PersistsFailed++
		c.m.env.Metrics.PersistsFailed.Add(1)
		return
	}
	c.activity.Persists++
	c.m.env.Metrics.Persists.Add(1)
}

func (c *Cursor) countPut(err error) {
	if err != nil {
		c.activity.PutsFailed++
		return
	}
	c.activity.Puts++
}

func (c *Cursor) countRecord(size int, replicas int64) {
	c.activity.WrittenBytes += int64(size)
	c.activity.ReplicatedBytes += int64(size) * replicas
}

func (m *Metrics) truncated(over overflow) {
	if over.ranges > 0 {
		m.RangesTruncated.Add(1)
	}
	if over.batches > 0 {
		m.BatchesTruncated.Add(1)
	}
}
