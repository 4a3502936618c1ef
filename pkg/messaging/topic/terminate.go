package topic

import (
	"fmt"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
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

func (t *Topic) advanceTermination() {
	e := &t.termination
	if !e.inProgress() || e.storing || !t.publisher.idle() {
		return
	}
	e.storing = true
	t.log.Terminate(func() {
		t.producers.closeAll()
		for _, s := range t.subs.slots {
			s.sub.Executor().PostFunc(s.sub.TopicTerminated)
		}
		e.finish(t.log.LastConfirmed(), nil)
	})
}
