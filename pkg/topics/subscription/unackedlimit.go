package subscription

import (
	"sync/atomic"

	"geminga/pkg/sys/executor"
)

// UnackedLimit is maxUnackedMessagesPerBroker, for all Shared and Key_Shared subscriptions together. At the limit, those
// above their share (maxUnackedMessagesPerSubscriptionOnBrokerBlocked) stop reading new entries, until the sum falls to half
// of the limit or their own count to half of the share. Smaller ones continue. A subscription checks after each delivery, so
// the sum can exceed the limit by the deliveries in progress.
//
// Subscriptions run on many executors and update the sum with atomics, once per batch. A blocked one adds itself to a list.
// The subscription that brings the sum down to half posts a task to each on the list.
//
//	free ──sum ≥ limit──▶ blocked ──sum ≤ limit/2──▶ free: all on the list are woken
//
// Any goroutine.
type UnackedLimit struct {
	limit, share atomic.Int64 // limit 0: none, and nothing is counted
	sum          atomic.Int64
	blocked      atomic.Bool
	waiting      atomic.Pointer[unackedWaiter]
}

type unackedWaiter struct {
	wake func() // posts a task
	next *unackedWaiter
}

// NewUnackedLimit returns the limit that the options set.
func NewUnackedLimit(o Options) *UnackedLimit {
	l := &UnackedLimit{}
	l.Set(o)
	return l
}

// Set applies new options. If there was no limit before, a subscription is counted from its next activity or Topic.Configure.
func (l *UnackedLimit) Set(o Options) {
	o.EnsureDefaults()
	limit := int64(o.MaxUnackedMessagesPerBroker)
	l.limit.Store(limit)
	l.share.Store(int64(float64(limit) * o.MaxUnackedMessagesPerSubscriptionOnBrokerBlocked))
	if (limit <= 0 || l.sum.Load() < limit) && l.blocked.CompareAndSwap(true, false) {
		l.wakeAll()
	}
	l.add(0)
}

// add changes the sum by n, which may be negative.
func (l *UnackedLimit) add(n int64) {
	l.sum.Add(n)
	for { // until state and sum agree: other goroutines change both concurrently
		limit, sum, blocked := l.limit.Load(), l.sum.Load(), l.blocked.Load()
		switch {
		case limit > 0 && sum >= limit && !blocked:
			l.blocked.CompareAndSwap(false, true)
		case (limit <= 0 || sum <= limit/2) && blocked:
			if l.blocked.CompareAndSwap(true, false) {
				l.wakeAll()
			}
		default:
			return
		}
	}
}

// wait calls wake when the block ends, perhaps at once.
func (l *UnackedLimit) wait(wake func()) {
	w := &unackedWaiter{wake: wake}
	for {
		w.next = l.waiting.Load()
		if l.waiting.CompareAndSwap(w.next, w) {
			break
		}
	}
	if !l.blocked.Load() { // it ended before w was on the list
		l.wakeAll()
	}
}

func (l *UnackedLimit) wakeAll() {
	for w := l.waiting.Swap(nil); w != nil; w = w.next {
		w.wake()
	}
}

// brokerShare is a subscription's side of the UnackedLimit.
type brokerShare struct {
	limit    *UnackedLimit // nil: none
	reported int64         // messages that the limit counts for this subscription
	blocked  bool          // no new entries are read
	listed   bool          // on the limit's waiting list
	wake     func()        // any goroutine; posts woken
	readMore func()
}

func (b *brokerShare) setUp(l *UnackedLimit, exec *executor.Executor, readMore func()) {
	*b = brokerShare{limit: l, readMore: readMore, wake: func() { exec.PostFunc(b.woken) }}
}

func (b *brokerShare) woken() {
	b.listed = false
	b.readMore()
}

// sync reports the subscription's unacknowledged messages to the limit, and finds out whether the subscription is blocked.
func (b *brokerShare) sync(unacked int64, closed bool) {
	if b.limit == nil {
		return
	}
	counted := unacked
	if b.limit.limit.Load() <= 0 {
		counted = 0
	}
	if n := counted - b.reported; n != 0 {
		b.reported += n
		b.limit.add(n)
	}
	bound := b.limit.share.Load()
	if b.blocked {
		bound /= 2
	}
	b.blocked = !closed && b.limit.blocked.Load() && unacked > bound
	if b.blocked && !b.listed {
		b.listed = true
		b.limit.wait(b.wake)
	}
}
