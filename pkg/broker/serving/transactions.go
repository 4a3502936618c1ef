package serving

import (
	"context"
	"errors"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txn"
)

// EndTransaction stores a transaction's outcome for its messages in a topic or, if a subscription is named, for its
// acknowledgements there. It opens the topic if need be, and blocks. A topic or subscription that does not exist is no error.
func (ts *Registry) EndTransaction(ctx context.Context, name naming.TopicName, subscription string, e txn.End) error {
	if !name.IsPersistent() {
		return nil
	}
	err := ts.Admin.caller.call(ctx, name, func(lt *Loaded, done func(error)) { lt.endTransaction(subscription, e, done) })
	if errors.Is(err, catalog.ErrNoSuchTopic) || errors.Is(err, catalog.ErrNoNamespace) {
		return nil
	}
	return err
}

// EndTransactionAsync is EndTransaction without blocking. done runs on any goroutine, and must not block either.
func (ts *Registry) EndTransactionAsync(name naming.TopicName, subscription string, e txn.End, done func(error)) {
	if lt := ts.Serving(name.String()); lt != nil {
		lt.Exec.PostFunc(func() { lt.endTransaction(subscription, e, done) })
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(ts.life.Context, visitTimeout)
		defer cancel()
		done(ts.EndTransaction(ctx, name, subscription, e))
	}()
}

func (lt *Loaded) endTransaction(subscription string, e txn.End, done func(error)) {
	if subscription == "" {
		lt.Topic.Transactions().End(e, done)
		return
	}
	lt.Topic.Transactions().EndAcks(subscription, e, done)
}

// TransactionStats describes the transactions of a persistent topic and its subscriptions. It blocks.
func (ts *Registry) TransactionStats(ctx context.Context, name naming.TopicName) (*topic.TransactionStats, error) {
	return onTopic(ctx, ts.Admin.caller, name, func(lt *Loaded, done func(*topic.TransactionStats, error)) {
		lt.Topic.Transactions().Stats(done)
	})
}
