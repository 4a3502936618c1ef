package topic

import (
	"cmp"
	"fmt"
	"time"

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
		done(fmt.Errorf("seek on %q: %w", s.name, ErrConsumerClosed))
		return
	}
	if !s.persistent {
		done(fmt.Errorf("seek on %q: %w", s.name, errNonPersistent))
		return
	}
	s.seek(p, nil, done)
}

// seek moves the subscription to an entry or, if unacked is not nil, to those messages of it.
func (s *subscription) seek(p ledger.Position, unacked ackSet, done func(error)) {
	switch {
	case s.ended:
		done(ErrNotReady)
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
func (s *subscription) endUnlessReconnected() {
	s.seeks++
	seek := s.seeks
	s.exec.After(seekGrace, executor.Func(func() {
		if seek == s.seeks && len(s.dispatcher.consumers) == 0 && !s.ended {
			s.endAndRemove()
		}
	}))
}
