package subscription

import (
	"time"

	"geminga/pkg/sys/executor"
)

const (
	// ackSilence is several times the 100 ms for which clients group their acknowledgements. A subscription that has had no
	// delivery and no acknowledgement for so long waits no further.
	ackSilence = 500 * time.Millisecond
	// longestAckWait bounds the wait for consumers that work through a long receiver queue.
	longestAckWait = 2 * time.Second
	ackPoll        = 5 * time.Millisecond
)

// EndDispatch stops deliveries for good, and calls done when the consumers have acknowledged what they have got, or after a
// bounded wait.
func (s *Subscription) EndDispatch(done func(error)) {
	s.dispatcher.stopped = true
	s.awaitAcks(time.Now().Add(longestAckWait), done)
}

func (s *Subscription) awaitAcks(deadline time.Time, done func(error)) {
	now, last := time.Now(), time.UnixMilli(max(s.counts.deliveries.last, s.counts.acks.last))
	if s.ended || !s.dispatcher.awaitsAcks() || now.After(deadline) || now.Sub(last) > ackSilence {
		done(nil)
		return
	}
	s.exec.After(ackPoll, executor.Func(func() { s.awaitAcks(deadline, done) }))
}

// awaitsAcks reports that a connected consumer has messages which it has not acknowledged.
func (d *dispatcher) awaitsAcks() bool {
	if !d.singleActive() {
		return d.unacked.total > 0
	}
	return len(d.consumers) > 0 && d.managed.BacklogTo(d.cursor.ReadPosition().Preceding()) > int64(d.replay.len())
}
