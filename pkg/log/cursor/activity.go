package cursor

import (
	"math/bits"
	"time"

	"geminga/pkg/storage/ledger"
)

// Activity is what a cursor has done since it was opened.
type Activity struct {
	Persists, PersistsFailed                 int64 // states stored, in its ledger or its key
	Puts, PutsFailed                         int64 // writes to the metadata
	WrittenBytes, ReplicatedBytes, ReadBytes int64 // of its ledger
	MarkDeleted                              time.Time

	Ranges    int   // of entries that are deleted after the mark-delete position
	SinceMark int64 // entries after that position, up to and including the next to read
}

// Activity returns the counts.
func (c *Cursor) Activity() Activity {
	var a Activity
	if c.store != nil {
		a = c.store.activity
	}
	s := c.state.snapshot()
	a.MarkDeleted = c.markDeleted
	a.SinceMark = s.Rank(s.Floor(c.state.read.Preceding())) - s.Rank(c.state.mark) + 1
	for i := range c.state.acks.ledgers {
		var carry uint64
		for _, w := range c.state.acks.ledgers[i].words {
			a.Ranges += bits.OnesCount64(w &^ (w<<1 | carry))
			carry = w >> 63
		}
	}
	return a
}

// RangesSize returns the size of a full record of the cursor, or 0 if it has no ranges.
func (c *Cursor) RangesSize() int {
	if c.state.acks.count() == 0 {
		return 0
	}
	record, _, _ := appendRecord(nil, recordLink{}, c.state.content(), c.set.env.Settings.fullRecordLimits())
	return len(record)
}

func (c *Cursor) countMarkDelete() {
	c.markDeleted = time.Now()
	c.log.CountMarkDelete(c.markDeleted)
}

func (s *store) countPersist(err error) {
	if err != nil {
		s.activity.PersistsFailed++
		s.c.log.Counters.PersistsFailed.Add(1)
		return
	}
	s.activity.Persists++
	s.c.log.Counters.Persists.Add(1)
}

func (s *store) countPut(err error) {
	if err != nil {
		s.activity.PutsFailed++
		return
	}
	s.activity.Puts++
}

func (s *store) countRecord(size int, ref ledger.Ref) {
	s.activity.WrittenBytes += int64(size)
	s.activity.ReplicatedBytes += int64(size) * s.c.log.Replicas(ref)
}

func (s *store) countTruncated(over overflow) {
	if over.ranges > 0 {
		s.c.log.Counters.RangesTruncated.Add(1)
	}
	if over.batches > 0 {
		s.c.log.Counters.BatchesTruncated.Add(1)
	}
}
