package topic

import (
	"fmt"
	"time"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Termination ends a topic's intake of messages for good. First the messages in flight get their receipts, then the log stores
// that it has ended. It runs on the topic's executor.
type Termination struct {
	*core
	publisher *publisher
	producers *producerSet
	subs      *subscriptionSet

	waiting []func(ledger.Position, error) // the callers of Terminate
	storing bool
	sealed  bool // see Seal
}

// accepting reports that the topic takes messages.
func (t *Termination) accepting() bool {
	return t.phase == running && !t.inProgress() && !t.sealed
}

func (t *Termination) inProgress() bool { return len(t.waiting) > 0 }

func (t *Termination) finish(last ledger.Position, err error) {
	waiting := t.waiting
	t.waiting, t.storing = nil, false
	for _, done := range waiting {
		done(last, err)
	}
}

// Terminate makes the topic refuse messages for good. Producers are closed; consumers are told when their subscription
// has no backlog left. done gets the last entry, on the topic's executor.
func (t *Termination) Terminate(done func(last ledger.Position, err error)) {
	switch err := t.ready(); {
	case err != nil:
		done(ledger.Position{}, err)
	case !t.name.IsPersistent():
		done(ledger.Position{}, fmt.Errorf("terminate %s: %w", t.fullName, refusal.ErrNonPersistent))
	default:
		t.waiting = append(t.waiting, done)
		t.advance()
	}
}

// sealedProducersStay is far longer than a client takes to learn of the segments that follow.
const sealedProducersStay = 5 * time.Second

// Seal is Terminate for a segment of a scalable topic. Its producers stay open for a while, and their sends get no answer: the
// client closes them when it gets the new graph, and sends to the children in order. An error would start its few seconds of
// patience before that graph exists, and a producer that the broker closes races with the graph, which costs Java its connection.
func (t *Termination) Seal(done func(error)) {
	t.sealed = true
	t.Terminate(func(_ ledger.Position, err error) { done(err) })
}

// Terminated reports whether it is stored that the topic takes no more messages.
func (t *Termination) Terminated() bool { return t.log.Terminated() && !t.inProgress() }

// Sealed reports that the topic takes no more messages, although that may not be stored yet.
func (t *Termination) Sealed() bool { return t.sealed || t.log.Terminated() }

func (t *Termination) closeProducers() {
	if !t.sealed {
		t.producers.closeAll()
		return
	}
	t.exec.After(sealedProducersStay, executor.Func(func() {
		if t.phase == running {
			t.producers.closeAll()
		}
	}))
}

func (t *Termination) advance() {
	if !t.inProgress() || t.storing || !t.publisher.idle() {
		return
	}
	t.storing = true
	t.log.Terminate(func() {
		t.closeProducers()
		for _, s := range t.subs.slots {
			s.sub.Executor().PostFunc(s.sub.TopicTerminated)
		}
		t.finish(t.log.LastConfirmed(), nil)
	})
}
