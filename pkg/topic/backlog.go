package topic

import (
	"cmp"
	"fmt"
	"math"

	"geminga/pkg/ledger"
	"geminga/pkg/managedledger"
)

// backlog is what a subscription has not acknowledged. As in Pulsar, bytes counts all from the first such entry on, because
// all of that has to be kept.
type backlog struct {
	entries, bytes int64
	first          ledger.Position
}

func (s *subscription) backlog() backlog {
	if s.ended || s.managed == nil {
		return backlog{}
	}
	entries := s.managed.Backlog()
	if entries == 0 {
		return backlog{}
	}
	m, mark := s.topic.managed, s.managed.MarkDeleted()
	return backlog{entries, m.BytesAfter(mark), m.Next(mark)}
}

// oldest remembers when the first entry of a backlog was published.
type oldest struct {
	at      ledger.Position
	millis  int64
	reading bool // for refreshOldest
}

// readOldest tells when the first entry of the backlog was published; 0 when there is none, or it cannot be read. done may
// come inline.
func (s *subscription) readOldest(done func(millis int64)) {
	b, o := s.backlog(), &s.oldest
	if b.entries == 0 {
		o.at, o.millis = b.first, 0
	}
	if o.at == b.first {
		done(o.millis)
		return
	}
	var millis int64
	s.topic.managed.Scan(s.exec, b.first, func(e ledger.Entry) bool {
		if at := publishTime(e.Payload.Data); at != math.MaxInt64 {
			millis = at
		}
		o.at, o.millis = e.Position, millis
		return false
	}, func(error) { done(millis) })
}

// managedLedger returns the log of a running topic that has one.
func (t *Topic) managedLedger() (*managedledger.ManagedLedger, error) {
	if t.managed == nil {
		return nil, fmt.Errorf("%s: %w", t.fullName, errNonPersistent)
	}
	return t.managed, t.ready()
}

// eachSubscription returns the open subscriptions: the durable ones, or those of readers too.
func (t *Topic) eachSubscription(readers bool) (subs []*subscription) {
	for _, s := range t.slots {
		if s.state == slotOpen && (s.durable || readers) {
			subs = append(subs, s.sub)
		}
	}
	return subs
}

// named returns the subscription of a name; all durable ones for "".
func (t *Topic) named(name string) ([]*subscription, error) {
	switch s, err := t.slots[name], t.ready(); {
	case err != nil:
		return nil, err
	case name == "":
		return t.eachSubscription(false), nil
	case s == nil || s.state != slotOpen:
		return nil, fmt.Errorf("%q of %s: %w", name, t.fullName, ErrNoSubscription)
	default:
		return []*subscription{s.sub}, nil
	}
}

// ask calls do on the executor of each subscription, and done on the topic's with the answers and the first error. A
// subscription that has been deleted meanwhile gives no answer.
func ask[T any](t *Topic, subs []*subscription, do func(*subscription, func(T, error)), done func(map[*subscription]T, error)) {
	answers, waiting := make(map[*subscription]T, len(subs)), len(subs)+1
	var failed error
	finish := func() {
		if waiting--; waiting == 0 {
			done(answers, cmp.Or(t.ready(), failed))
		}
	}
	for _, s := range subs {
		s.exec.PostFunc(func() {
			if s.ended {
				t.exec.PostFunc(finish)
				return
			}
			do(s, func(v T, err error) {
				ended := s.ended
				t.exec.PostFunc(func() {
					if !ended {
						answers[s], failed = v, cmp.Or(failed, err)
					}
					finish()
				})
			})
		})
	}
	finish()
}

// askOne is ask of the subscription of a name.
func askOne[T any](t *Topic, name string, do func(*subscription, func(T, error)), done func(T, error)) {
	var none T
	missing := fmt.Errorf("%q of %s: %w", name, t.fullName, ErrNoSubscription)
	subs, err := t.named(name)
	if err != nil || name == "" {
		done(none, cmp.Or(err, missing))
		return
	}
	ask(t, subs, do, func(answers map[*subscription]T, err error) {
		if len(answers) == 0 {
			err = cmp.Or(err, missing)
		}
		done(answers[subs[0]], err)
	})
}

// tell is ask without answers.
func (t *Topic) tell(subs []*subscription, do func(*subscription, func(error)), done func(error)) {
	ask(t, subs, func(s *subscription, done func(struct{}, error)) {
		do(s, func(err error) { done(struct{}{}, err) })
	}, func(_ map[*subscription]struct{}, err error) { done(err) })
}

// move is tell of the subscriptions that named returns, in a topic that stores messages.
func (t *Topic) move(name string, do func(*subscription, func(error)), done func(error)) {
	_, transient := t.managedLedger()
	subs, err := t.named(name)
	if err = cmp.Or(transient, err); err != nil {
		done(err)
		return
	}
	t.tell(subs, do, done)
}
