package subscription

import (
	"cmp"
	"time"

	"geminga/pkg/sys/executor"
)

// activeConsumer chooses the one consumer of an Exclusive or Failover subscription that gets messages.
//
// On Failover a new consumer may be elected at once, but it gets nothing, and no client is notified, until
// activeConsumerFailoverDelayTimeMillis have passed. So of many quick changes only the last counts, and the previous
// consumer has time to acknowledge what it has.
//
//	elected A, serving A ──B joins──▶ elected B, serving A: no deliveries ──delay──▶ elected B, serving B: the cursor
//	         ▲───────────B leaves────────────┘                                       is rewound, clients are notified
type activeConsumer struct {
	partition         int // -1: the topic is not a partition
	consistentHashing bool
	delay             time.Duration
	rewind, readMore  func() // the dispatcher's

	failover  bool
	consumers []*Consumer // as of the last election
	elected   *Consumer
	serving   *Consumer // got the messages since the last rewind
	due       time.Time // when elected will be served, if it is not
	timer     executor.OneShot
}

// activeNotice is the last ACTIVE_CONSUMER_CHANGE that a consumer was sent.
type activeNotice uint8

const (
	noticeNone activeNotice = iota
	noticeActive
	noticeInactive
)

// receiver returns the consumer that gets messages now; nil if there is none, or during the delay.
func (a *activeConsumer) receiver() *Consumer {
	if a.elected == a.serving {
		return a.elected
	}
	return nil
}

func (a *activeConsumer) readsCompacted() bool {
	c := cmp.Or(a.serving, a.elected)
	return c != nil && c.readCompacted
}

func (a *activeConsumer) delays() bool { return a.failover && a.delay > 0 }

// elect chooses among the consumers of the best priority level. It must follow every change of the consumers.
func (a *activeConsumer) elect(consumers []*Consumer) {
	switching := a.elected != nil && a.receiver() == nil
	a.consumers, a.elected = consumers, nil
	if len(consumers) > 0 {
		n := 1
		for n < len(consumers) && consumers[n].PriorityLevel == consumers[0].PriorityLevel {
			n++
		}
		a.elected = a.pick(consumers[:n])
	}
	if a.elected == nil || !a.delays() {
		a.serveElected()
		return
	}
	if a.serving == nil && a.elected.readCompacted {
		a.rewind() // it may acknowledge before it is served, and the cursor must know that it reads compacted
	}
	if !switching {
		a.due = time.Now().Add(a.delay)
	}
	a.schedule(a.delay)
}

// schedule starts the timer if a switch or a notice is outstanding. A running timer is not extended.
func (a *activeConsumer) schedule(d time.Duration) {
	outstanding := a.elected != a.serving
	for _, c := range a.consumers {
		outstanding = outstanding || c.notified != a.noticeFor(c)
	}
	if outstanding && !a.timer.Running() {
		a.timer.Start(d)
	}
}

func (a *activeConsumer) timerFired() {
	if wait := time.Until(a.due); wait > 0 && a.receiver() == nil {
		a.schedule(wait) // the timer was started for a notice, before the switch began
		return
	}
	a.serveElected()
	a.readMore()
}

// serveElected lets the elected consumer start from the first unacknowledged entry.
func (a *activeConsumer) serveElected() {
	if a.elected != a.serving {
		a.serving = a.elected
		a.rewind()
	}
	a.notify()
}

// notify tells Failover consumers whether they are active. A new consumer is told a little later: the notice must follow
// the answer to its SUBSCRIBE, and its client may not be ready for it at once.
func (a *activeConsumer) notify() {
	if !a.failover || a.elected != a.serving {
		return
	}
	grace := a.delay / 10
	for _, c := range a.consumers {
		if n := a.noticeFor(c); c.notified != n && c.confirmed && time.Since(c.ConnectedSince) >= grace {
			c.notified = n
			c.Sink.ActiveChanged(c, n == noticeActive)
		}
	}
	if a.delays() {
		a.schedule(grace)
	}
}

func (a *activeConsumer) noticeFor(c *Consumer) activeNotice {
	if c == a.elected {
		return noticeActive
	}
	return noticeInactive
}

// reset forgets all consumers.
func (a *activeConsumer) reset() {
	a.consumers, a.elected, a.serving = nil, nil, nil
	a.timer.Stop()
}
