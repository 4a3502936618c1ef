package topic

import (
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/subscription"
	"geminga/pkg/messaging/txnbuffer"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// forSubscriptions is the topic as its subscriptions see it. Its methods are called on their executors.
type forSubscriptions struct{ t *Topic }

func (t *Topic) setUpSubscriptionEnv() {
	env := &t.subEnv
	env.Topic = forSubscriptions{t}
	env.Offsets = forSubscriptions{t}
	env.TopicName = t.fullName
	env.Partition = t.name.Partition
	env.LastConfirmed = t.log.LastConfirmed
	env.NewName = t.env.Names.Next
	env.Unacked = t.env.Unacked
	env.Unpackers = &t.env.Scratch.unpackers
	env.Verify = t.env.Verify
	env.SendDeadLetters = t.env.SendDeadLetters
	env.Metrics = t.env.Metrics
	env.Logger = t.env.Logger
	if t.managed != nil {
		env.Log = t.managed
	}
}

func (t *Topic) newSubscription(name string, durable bool) *subscription.Subscription {
	_, reserved := naming.ClusterOfSubscription(name)
	return subscription.New(&t.subEnv, t.executorOf(name), &t.opts.Subscriptions, subscription.Identity{
		Name:       name,
		Durable:    durable,
		Replicator: reserved && (t.managed == nil || !t.managed.HasConsumersCursor(name)),
		Terminated: t.log.Terminated(),
	})
}

func (t *Topic) executorOf(name string) *executor.Executor {
	return t.env.Subscriptions.For(t.fullName + "/" + strings.TrimRight(name, naming.NameTaken))
}

func (f forSubscriptions) Judge(entry []byte, at ledger.Position) txnbuffer.Verdict {
	return f.t.Judge(entry, at)
}

func (f forSubscriptions) FindTime(millis int64, compacted bool, done func(ledger.Position, error)) {
	f.t.exec.PostFunc(func() { f.t.finder.searchTime(millis, compacted, done) })
}

func (f forSubscriptions) LastMessage(compacted bool, done func(subscription.LastMessage, error)) {
	f.t.exec.PostFunc(func() {
		if compacted {
			f.t.finder.lastCompactedMessage(done)
		} else {
			f.t.finder.LastMessage(done)
		}
	})
}

func (f forSubscriptions) Subscribe(r subscription.Request, done func(*subscription.Consumer, error)) {
	f.t.exec.PostFunc(func() { f.t.Subscribe(r, done) })
}

func (f forSubscriptions) Unsubscribe(c *subscription.Consumer, force bool, done func(error)) {
	f.t.exec.PostFunc(func() {
		f.t.Unsubscribe(UnsubscribeRequest{Subscription: c.Subscription(), Consumer: c, Force: force}, done)
	})
}

func (f forSubscriptions) Ended(s *subscription.Subscription) {
	f.t.exec.PostFunc(func() { f.t.subs.removeEnded(s) })
}

func (f forSubscriptions) Moved(name string, from, to ledger.Position, rewound bool) {
	if r := &f.t.replication; r.moving.Load() {
		f.t.exec.PostFunc(func() { r.noteMoved(name, from, to, rewound) })
	}
}

func (f forSubscriptions) UseTransactions(then func()) { f.t.txns.useFromAnywhere(then) }
