package subscription

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// seekGrace is how long a non-durable subscription waits for its consumers to reconnect after a seek.
const seekGrace = time.Minute

// Seek moves the consumer's subscription: p is delivered next, and then everything after it, acknowledged or not.
// ledger.Earliest is the first entry, ledger.Latest the end of the log. All consumers are closed, this one too, and their
// clients subscribe again. done runs on the subscription's executor when the new position is durable. Consumers that
// reconnect earlier wait for that, because clients drop what they have received when the seek is answered.
func (c *Consumer) Seek(p ledger.Position, done func(error)) {
	s := c.sub
	s.exec.AssertCurrent()
	if c.closed || s.ended {
		done(fmt.Errorf("seek on %q: %w", s.name, refusal.ErrConsumerClosed))
		return
	}
	if !s.persistent {
		done(fmt.Errorf("seek on %q: %w", s.name, refusal.ErrNonPersistent))
		return
	}
	s.seek(p, nil, done)
}

// Reset is Consumer.Seek for an administrator. If p is a batch of so many messages, delivery begins after those that are passed.
func (s *Subscription) Reset(p ledger.Position, passed, messages int32, done func(error)) {
	var unacked ackSet
	if passed > 0 && messages <= maxResetBatch && !s.opts.WholeBatchesOnly && s.share == nil {
		unacked = make(ackSet, (messages+63)/64)
		for i := passed; i < messages; i++ {
			unacked[i/64] |= 1 << (i % 64)
		}
	}
	s.seek(p, unacked, done)
}

// seek moves the subscription to an entry or, if unacked is not nil, to those messages of it.
func (s *Subscription) seek(p ledger.Position, unacked ackSet, done func(error)) {
	switch {
	case s.ended:
		done(refusal.ErrNotReady)
		return
	case s.seeking:
		s.afterSeek = append(s.afterSeek, func() { s.seek(p, unacked, done) })
		return
	}
	s.lastActive = time.Now()
	s.closeConsumers(nil)
	s.dispatcher.rewind()
	s.dispatcher.redeliveries = newRedeliveryTracker()
	s.seeking = true
	var failed error
	stored := func(err error) {
		s.seeking = false
		done(cmp.Or(err, failed))
		waiting := s.afterSeek
		s.afterSeek = nil
		for _, f := range waiting {
			f()
		}
	}
	defer s.notePosition(s.cursor.MarkDeleted(), true)
	s.share.seeks(p)
	if unacked == nil {
		s.cursor.Seek(p, stored)
	} else {
		s.cursor.Seek(p, nil)
		_, failed = s.cursor.DeleteBatchIndexes(p, unacked)
		s.cursor.Delete(nil, stored)
	}
	if !s.durable {
		s.endUnlessReconnected()
	}
	s.dispatcher.check()
}

// endUnlessReconnected ends a non-durable subscription if it has no consumer after seekGrace.
func (s *Subscription) endUnlessReconnected() {
	s.seeks++
	seek := s.seeks
	s.exec.After(seekGrace, executor.Func(func() {
		if seek == s.seeks && len(s.dispatcher.consumers) == 0 && !s.ended {
			s.endAndRemove()
		}
	}))
}

// maxResetBatch is the largest batch that a reset may point into; a larger one is redelivered whole.
const maxResetBatch = 1 << 17

// SeekTime is Seek to the first entry published at or after a time (ms since 1970), or to the end of the log. Consumers stay
// connected during the search.
func (c *Consumer) SeekTime(millis uint64, done func(error)) {
	s := c.sub
	s.exec.AssertCurrent()
	if c.closed || s.ended {
		done(fmt.Errorf("seek on %q: %w", s.name, refusal.ErrConsumerClosed))
		return
	}
	found := func(p ledger.Position, err error) {
		s.exec.PostFunc(func() {
			if err != nil {
				done(fmt.Errorf("seek on %q: %w", s.name, err))
				return
			}
			c.Seek(p, done)
		})
	}
	s.env.Topic.FindTime(int64(min(millis, math.MaxInt64)), c.readCompacted, found)
}
