package topic

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/transactions/txnbuffer"
)

// forSubscriptions is the topic as its subscriptions see it. Its methods are called on their executors.
type forSubscriptions struct {
	exec        *executor.Executor
	requests    *Subscriptions
	subs        *subscriptionSet
	finder      *MessageFinder
	kafka       *KafkaLog
	txns        *Transactions
	replication *Replication
}

func (f *forSubscriptions) Judge(entry []byte, at ledger.Position) txnbuffer.Verdict {
	return f.txns.Judge(entry, at)
}

func (f *forSubscriptions) FindTime(millis int64, compacted bool, done func(ledger.Position, error)) {
	f.exec.PostFunc(func() { f.finder.searchTime(millis, compacted, done) })
}

func (f *forSubscriptions) LastMessage(compacted bool, done func(subscription.LastMessage, error)) {
	f.exec.PostFunc(func() {
		if compacted {
			f.finder.lastCompactedMessage(done)
		} else {
			f.finder.LastMessage(done)
		}
	})
}

func (f *forSubscriptions) Subscribe(r subscription.Request, done func(*subscription.Consumer, error)) {
	f.exec.PostFunc(func() { f.requests.Subscribe(r, done) })
}

func (f *forSubscriptions) Unsubscribe(c *subscription.Consumer, force bool, done func(error)) {
	f.exec.PostFunc(func() {
		f.requests.Unsubscribe(UnsubscribeRequest{Subscription: c.Subscription(), Consumer: c, Force: force}, done)
	})
}

func (f *forSubscriptions) Ended(s *subscription.Subscription) {
	f.exec.PostFunc(func() { f.subs.removeEnded(s) })
}

func (f *forSubscriptions) Moved(name string, from, to ledger.Position, rewound bool) {
	if r := f.replication; r.moving.Load() {
		f.exec.PostFunc(func() { r.noteMoved(name, from, to, rewound) })
	}
}

func (f *forSubscriptions) UseTransactions(then func()) { f.txns.useFromAnywhere(then) }

func (f *forSubscriptions) FirstNeeded(offset int64, done func(ledger.Position, error)) {
	f.exec.PostFunc(func() { f.kafka.firstNeeded(offset, done) })
}

func (f *forSubscriptions) FindCursor(mark ledger.Position, done func(sharepartition.Cursor, error)) {
	f.exec.PostFunc(func() { f.kafka.findCursor(mark, done) })
}
