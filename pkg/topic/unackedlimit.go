package topic

import (
	"sync/atomic"

	"geminga/pkg/executor"
)

// UnackedLimit is what all Shared and Key_Shared subscriptions of a broker may have unacknowledged together
// (maxUnackedMessagesPerBroker). From the limit on, subscriptions that have more than their share of it
// (maxUnackedMessagesPerSubscriptionOnBrokerBlocked) read nothing new, until all together have half of the limit left, or
// the subscription itself half of its share. Small ones go on. As each learns of the limit after its delivery, they go
// beyond it by no more than what they were delivering then.
//
// Subscriptions live on many executors. They add what they deliver and take off what is acknowledged, once per batch, with
// atomics; one that has to wait puts itself on a list, and whoever brings the sum down to the half posts a task to each.
//
//	free ──sum ≥ limit──▶ blocked ──sum ≤ limit/2──▶ free: all on the list are woken
//
// Any goroutine.
type UnackedLimit struct {
	limit, share atomic.Int64 // limit 0: none, and nobody is counted
	sum          atomic.Int64
	blocked      atomic.Bool
	waiting      atomic.Pointer[unackedWaiter]
}

type unackedWaiter struct {
	wake func() // posts
	next *unackedWaiter
}

// NewUnackedLimit returns the limit that the options name.
func NewUnackedLimit(o Options) *UnackedLimit {
	l := &UnackedLimit{}
	l.Set(o)
	return l
}

// Set brings the limit of other options in force. Subscriptions count for a limit that is new from the next time on that
// something happens to them, or Topic.Configure is called.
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

// add counts n more, or fewer.
func (l *UnackedLimit) add(n int64) {
	l.sum.Add(n)
	for { // until state and sum agree: others add, and change the state, at the same time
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
