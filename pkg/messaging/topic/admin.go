package topic

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/txnbuffer"
	"geminga/pkg/storage/ledger"
)

// SubscriptionAdmin serves an administrator's requests about the existing subscriptions of a topic, by name: it inspects them
// here, and moves their cursors in admin_cursor.go. Its methods and every done run on the topic's executor.
type SubscriptionAdmin struct {
	subs             *subscriptionSet
	finder           *MessageFinder
	backlog          *BacklogMonitor
	managed          *managedledger.ManagedLedger // nil: not persistent
	wholeBatchesOnly bool                         // Options.WholeBatchesOnly
}

// Durable returns the names of the durable subscriptions, sorted.
func (a *SubscriptionAdmin) Durable() []string {
	a.subs.exec.AssertCurrent()
	var names []string
	for name, s := range a.subs.slots {
		if s.durable && s.state == slotOpen && !s.sub.replicator {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// NonDurable returns the names of the other subscriptions, such as those of readers.
func (a *SubscriptionAdmin) NonDurable() (names []string) {
	for _, s := range a.subs.list(true) {
		if !s.durable && !s.replicator {
			names = append(names, s.name)
		}
	}
	return names
}

// Properties gives done the properties of a subscription. It must not modify them.
func (a *SubscriptionAdmin) Properties(name string, done func(map[string]string, error)) {
	collectOne(a.subs, name, func(s *subscription, done func(map[string]string, error)) { done(s.properties, nil) }, done)
}

// SetProperties replaces all properties of a subscription.
func (a *SubscriptionAdmin) SetProperties(name string, properties map[string]string, done func(error)) {
	collectOne(a.subs, name, func(s *subscription, done func(struct{}, error)) {
		if s.replicator { // its properties say that it is one
			done(struct{}{}, errReplicators(name))
			return
		}
		if s.properties = properties; s.managed == nil {
			done(struct{}{}, nil)
			return
		}
		s.managed.SetProperties(properties, func(err error) { done(struct{}{}, err) })
	}, func(_ struct{}, err error) { done(err) })
}

// FindInBacklog finds entry n of a subscription's backlog, counted from 1.
func (a *SubscriptionAdmin) FindInBacklog(name string, n int64, done func(ledger.Position, error)) {
	if err := a.subs.checkPersistent(); err != nil {
		done(ledger.Position{}, err)
		return
	}
	collectOne(a.subs, name, func(s *subscription, done func(ledger.Position, error)) {
		p, ok := s.managed.Nth(max(1, n))
		if !ok {
			done(p, fmt.Errorf("%w: the backlog of %q has %d entries", ErrNoEntry, name, s.managed.Backlog()))
			return
		}
		done(p, nil)
	}, done)
}

// Analysis is the result of Analyze.
type Analysis struct {
	Entries, Messages int64
	First, Last       ledger.Position
	Aborted           bool // the scan stopped early
}

// Analyze counts a subscription's unacknowledged messages from a position on. It stops after BacklogScanMaxEntries or the
// given time.
func (a *SubscriptionAdmin) Analyze(name string, from ledger.Position, within time.Duration, done func(Analysis, error)) {
	var result Analysis
	if err := a.subs.checkPersistent(); err != nil {
		done(result, err)
		return
	}
	began := time.Now()
	collectOne(a.subs, name, func(s *subscription, done func(Analysis, error)) {
		s.managed.Scan(from, func(e ledger.Entry) bool {
			result.Aborted = s.ended || result.Entries >= int64(s.opts.BacklogScanMaxEntries) || time.Since(began) > within
			if result.Aborted {
				return false
			}
			messages := max(1, lastBatchIndex(e.Payload.Data)+1)
			if unacked := ackSet(s.managed.BatchAckSet(e.Position)); unacked != nil {
				messages = unacked.left(messages)
			}
			if s.topic.Judge(e.Payload.Data, e.Position) != txnbuffer.Committed {
				messages = 0
			}
			result.Entries++
			result.Messages += int64(messages)
			result.First, result.Last = cmp.Or(result.First, e.Position), e.Position
			return true
		}, func(err error) { done(result, err) })
	}, done)
}
