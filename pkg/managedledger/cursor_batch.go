package managedledger

import (
	"fmt"

	"geminga/pkg/ledger"
)

// Batches of more messages than fit are refused: 64 × mostPartWords. In the mean a batch may have 64 × meanPartWords.
const (
	maxBatchWords  = 1 << 11
	meanBatchWords = 16
)

// Part returns the messages of a batch that are not deleted, as DeletePart takes them; nil when nothing of the entry is
// deleted, or all. The slice is immutable. To a cursor that is not durable, what compaction has removed counts as deleted.
func (c *Cursor) Part(p ledger.Position) []int64 {
	if i, ok := c.state.compacted.find(p); ok && c.store == nil {
		return c.state.compacted.unacked[i].left
	}
	return c.state.batches.get(p)
}

// DeletePart deletes the messages of a batch whose bits in unacked are 0, and returns those that are left, without zero
// words at the end. When nothing is left the entry is as it was: the caller deletes it as a whole. It is durable when
// the receipt of a later Delete, be it of nothing, or MarkDelete has come. An entry that is deleted, or does not exist, has
// nothing left and stays as it is. ErrTooManyParts says that there are MaxBatchDeletedIndexes already, or too many
// messages in this batch or in all.
func (c *Cursor) DeletePart(p ledger.Position, unacked []int64) (left []int64, err error) {
	c.assertCurrent()
	s := c.state.snapshot()
	if err := c.check(s, p); err != nil {
		return nil, err
	}
	if left, ok := c.state.deleteCompactedPart(s, p, unacked); ok {
		return left, nil
	}
	if c.IsDeleted(p) || !s.exists(p) {
		return nil, nil
	}
	was := c.state.batches.get(p)
	left = intersect(was, unacked)
	if len(left) == 0 || was != nil && countUnacked(left) == countUnacked(was) {
		return left, nil
	}
	limit := c.m.opts.MaxBatchDeletedIndexes
	if was == nil && c.state.batches.len() >= limit || len(left) > maxBatchWords || c.state.batches.words+len(left) > meanBatchWords*limit {
		c.m.env.Metrics.BatchesTruncated.Add(1)
		return nil, fmt.Errorf("%w: %d batches", ErrTooManyParts, c.state.batches.len())
	}
	c.state.batches.set(p, left)
	if c.store != nil {
		c.state.changes.batch(p)
	}
	c.persist(true, nil)
	return left, nil
}
