package topic

import (
	"fmt"
	"time"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// termination is a Terminate in progress: messages in flight get their receipts, then the log stores that it has ended.
type termination struct {
	waiting []func(ledger.Position, error)
	storing bool
}

func (e *termination) inProgress() bool { return len(e.waiting) > 0 }

func (e *termination) finish(last ledger.Position, err error) {
	waiting := e.waiting
	*e = termination{}
	for _, done := range waiting {
		done(last, err)
	}
}

// Terminate makes the topic refuse messages for good. Producers are closed; consumers are told when their subscription
// has no backlog left. done gets the last entry, on the topic's executor.
func (t *Topic) Terminate(done func(last ledger.Position, err error)) {
	switch err := t.ready(); {
	case err != nil:
		done(ledger.Position{}, err)
	case !t.name.IsPersistent():
		done(ledger.Position{}, fmt.Errorf("terminate %s: %w", t.fullName, refusal.ErrNonPersistent))
	default:
		t.termination.waiting = append(t.termination.waiting, done)
		t.advanceTermination()
	}
}

// sealedProducersStay is far longer than a client takes to learn of the segments that follow.
const sealedProducersStay = 5 * time.Second

// Seal is Terminate for a segment of a scalable topic. Its producers stay open for a while, and their sends get no answer: the
// client closes them when it gets the new graph, and sends to the children in order. An error would start its few seconds of
// patience before that graph exists, and a producer that the broker closes races with the graph, which costs Java its connection.
func (t *Topic) Seal(done func(error)) {
	t.sealed = true
	t.Terminate(func(_ ledger.Position, err error) { done(err) })
}

// Terminated reports whether it is stored that the topic takes no more messages.
func (t *Topic) Terminated() bool { return t.log.Terminated() && !t.termination.inProgress() }

// Sealed reports that the topic takes no more messages, although that may not be stored yet.
func (t *Topic) Sealed() bool { return t.sealed || t.log.Terminated() }

func (t *Topic) closeProducersOfTerminated() {
	if !t.sealed {
		t.producers.closeAll()
		return
	}
	t.exec.After(sealedProducersStay, executor.Func(func() {
		if t.state == running {
			t.producers.closeAll()
		}
	}))
}

func (t *Topic) advanceTermination() {
	e := &t.termination
	if !e.inProgress() || e.storing || !t.publisher.idle() {
		return
	}
	e.storing = true
	t.log.Terminate(func() {
		t.closeProducersOfTerminated()
		for _, s := range t.subs.slots {
			s.sub.Executor().PostFunc(s.sub.TopicTerminated)
		}
		e.finish(t.log.LastConfirmed(), nil)
	})
}

// FirstStoredAfter returns a position that is not behind any entry which was stored after a time. The topic must be persistent.
func (t *Topic) FirstStoredAfter(at time.Time) ledger.Position {
	if last := t.managed.StoredBy(at); last != ledger.Earliest {
		return last.Following()
	}
	return ledger.Earliest
}
