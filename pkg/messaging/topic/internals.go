package topic

import (
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/subscription"
)

// Internals are the ledgers and cursors of a topic.
type Internals struct {
	managedledger.Details
	Stats      managedledger.Stats
	Terminated bool
	Cursors    map[string]subscription.CursorInternals
}

// Internals collects the internal stats. done runs on the topic's executor.
func (t *Topic) Internals(done func(Internals, error)) {
	collect(&t.subs, t.subs.list(true), func(s *subscription.Subscription, done func(subscription.CursorInternals, error)) {
		done(s.Internals(), nil)
	}, func(cursors map[*subscription.Subscription]subscription.CursorInternals, err error) {
		in := Internals{Stats: t.log.Stats(), Terminated: t.log.Terminated(), Cursors: map[string]subscription.CursorInternals{}}
		if t.managed != nil {
			in.Details = t.managed.Details()
		} else {
			in.Added = int64(in.Stats.LastConfirmed.Entry) + 1
		}
		for s, c := range cursors {
			in.Cursors[s.Name()] = c
		}
		done(in, err)
	})
}
