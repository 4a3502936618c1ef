package topic

import (
	"errors"
	"fmt"

	"geminga/pkg/ledger"
)

// What administrators change in a subscription. Every done comes on the topic's executor, when the change is stored.

// Place is an entry, or a message of a batch, as the border of a request.
type Place struct {
	Position   ledger.Position
	BatchIndex int32 // negative: the whole entry
	Excluded   bool
}

// findBoundary finds the border in front of a place, or behind it: the entry that follows, and how many of its messages lie
// before the border.
func (t *Topic) findBoundary(at Place, behind bool, done func(p ledger.Position, passed, of int32), failed func(error)) {
	p, next := at.Position, at.Position
	if p != ledger.Latest {
		next.Entry++
	}
	cut := func(index, of int32) {
		if index = min(index, of-1); behind {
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

// maxResetBatch is the largest batch that a reset may point into; a larger one comes as a whole.
const maxResetBatch = 1 << 17

// Reset is Consumer.Seek for an administrator: the message at the place comes next or, if it is excluded, the one behind.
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

// ExpireTo skips the messages up to a place, and that one unless it is excluded. A batch goes only as a whole.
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

// SubscriptionProperties tells those of a subscription, which are not to be changed.
func (t *Topic) SubscriptionProperties(name string, done func(map[string]string, error)) {
	collectOne(&t.subs, name, func(s *subscription, done func(map[string]string, error)) { done(s.properties, nil) }, done)
}

// SetSubscriptionProperties replaces all properties of a subscription.
func (t *Topic) SetSubscriptionProperties(name string, properties map[string]string, done func(error)) {
	collectOne(&t.subs, name, func(s *subscription, done func(struct{}, error)) {
		if s.properties = properties; s.managed == nil {
			done(struct{}{}, nil)
			return
		}
		s.managed.SetProperties(properties, func(err error) { done(struct{}{}, err) })
	}, func(_ struct{}, err error) { done(err) })
}
