package cursor

import (
	"fmt"

	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
)

// DeleteBatchIndexes refuses a batch of more than 64 × maxBatchWords messages. On average a batch may have 64 × meanBatchWords.
const (
	maxBatchWords  = 1 << 11
	meanBatchWords = 16
)

// BatchAckSet returns the undeleted messages of a partly deleted batch, in the form that DeleteBatchIndexes takes; nil for
// any other entry. The slice is immutable. A non-durable cursor counts the messages that compaction has removed as deleted.
func (c *Cursor) BatchAckSet(p ledger.Position) []int64 {
	if i, ok := c.state.compacted.find(p); ok && c.store == nil {
		return c.state.compacted.unacked[i].left
	}
	return c.state.batches.get(p)
}

// DeleteBatchIndexes deletes the messages of a batch whose bits in unacked are 0, and returns the rest, without trailing zero
// words. If none are left it changes nothing, and the caller deletes the whole entry. An entry that is deleted or does not exist
// has none left.
//
// The change is durable with the receipt of a later MarkDelete or Delete, even an empty one. ErrTooManyBatches means that
// MaxBatchDeletedIndexes is reached, or that this batch or all together have too many messages.
func (c *Cursor) DeleteBatchIndexes(p ledger.Position, unacked []int64) (left []int64, err error) {
	c.assertCurrent()
	s := c.state.snapshot()
	if err := c.check(s, p); err != nil {
		return nil, err
	}
	if left, ok := c.state.deleteCompactedBatchIndexes(s, p, unacked); ok {
		return left, nil
	}
	if c.IsDeleted(p) || !s.Exists(p) {
		return nil, nil
	}
	was := c.state.batches.get(p)
	left = intersect(was, unacked)
	if len(left) == 0 || was != nil && countUnacked(left) == countUnacked(was) {
		return left, nil
	}
	limit := c.set.env.Settings.MaxBatchDeletedIndexes
	if was == nil && c.state.batches.len() >= limit || len(left) > maxBatchWords ||
		c.state.batches.words+len(left) > meanBatchWords*limit {
		c.log.Counters.BatchesTruncated.Add(1)
		return nil, fmt.Errorf("%w: %d batches", logerror.ErrTooManyBatches, c.state.batches.len())
	}
	c.state.batches.set(p, left)
	if c.store != nil {
		c.state.changes.batch(p)
	}
	c.persist(true, nil)
	return left, nil
}
