package topic

import (
	"errors"
	"fmt"

	"geminga/pkg/ledger"
)

// These are the administrator's changes of a cursor. Every done runs on the topic's executor, when the change is stored.

// Place is an entry, or a message of a batch, at which a request starts or ends.
type Place struct {
	Position   ledger.Position
	BatchIndex int32 // negative: the whole entry
	Excluded   bool
}

// findBoundary finds the boundary before a place, or after it. done gets the entry that follows the boundary, how many of
// its messages lie before the boundary, and how many it has.
func (t *Topic) findBoundary(at Place, after bool, done func(p ledger.Position, passed, of int32), failed func(error)) {
	p, next := at.Position, at.Position
	if p != ledger.Latest {
		next.Entry++
	}
	cut := func(index, of int32) {
		if index = min(index, of-1); after {
			index++
		}
		if index == of {
			p, index = next, 0
		}
		done(p, index, of)
	}
	if at.BatchIndex < 0 {
		cut(0, 1)
		return
	}
	t.ReadEntry(p, func(payload []byte, err error) {
		switch {
		case errors.Is(err, ErrNoEntry): // the compacted ledger may have it, with more messages
			done(p, 0, 1)
		case err != nil:
			failed(err)
		default:
			cut(at.BatchIndex, max(1, lastBatchIndex(payload)+1))
		}
	})
}

// maxResetBatch is the largest batch that a reset may point into; a larger one is redelivered whole.
const maxResetBatch = 1 << 17

// Reset is Consumer.Seek for an administrator. Delivery continues at the place, or after it if it is excluded.
func (t *Topic) Reset(name string, at Place, done func(error)) {
	t.findBoundary(at, at.Excluded, func(p ledger.Position, passed, of int32) {
		var unacked ackSet
		if passed > 0 && of <= maxResetBatch && !t.opts.WholeBatchesOnly {
			unacked = make(ackSet, (of+63)/64)
			for i := passed; i < of; i++ {
				unacked[i/64] |= 1 << (i % 64)
			}
		}
		t.subs.forNamed(name, func(s *subscription, done func(error)) { s.seek(p, unacked, done) }, done)
	}, done)
}

// ResetToTime is Consumer.SeekTime for an administrator.
func (t *Topic) ResetToTime(name string, millis int64, done func(error)) {
	t.FindTime(millis, func(p ledger.Position, err error) {
		if err != nil {
			done(err)
			return
		}
		t.Reset(name, Place{Position: p, BatchIndex: -1}, done)
	})
}

// ExpireTo skips the messages up to a place, including it unless it is excluded. It skips only whole batches.
func (t *Topic) ExpireTo(name string, at Place, done func(error)) {
	t.findBoundary(at, !at.Excluded, func(p ledger.Position, _, _ int32) {
		t.subs.forNamed(name, func(s *subscription, done func(error)) {
			if last := s.lastConfirmed(); last.Less(at.Position) && at.Position != ledger.Latest {
				done(fmt.Errorf("%w: %s is behind the last message, %s", ErrNothingToExpire, at.Position, last))
				return
			}
			to := preceding(p)
			if floor := t.managed.Floor(to); floor.Less(to) { // else it is trimmed, and compacted messages may follow it
				to = floor
			}
			s.expireTo(to, done)
		}, done)
	}, done)
}
