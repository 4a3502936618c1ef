package broker

import (
	"context"
	"errors"

	"geminga/pkg/ledger"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// What administrators look up in a topic without partitions, or in one partition, on the broker that serves it.

func (d Directory) findEntry(ctx context.Context, name protocol.TopicName, find func(*hosted, func(ledger.Position, error))) (MessageID, error) {
	p, err := onTopic(ctx, d, name, find)
	return IDAt(p), err
}

// FindInBacklog returns entry n of a backlog, counted from 1. As in Pulsar, a subscription that is not there is created at
// the earliest message, if a consumer could create it.
func (d Directory) FindInBacklog(ctx context.Context, name protocol.TopicName, subscription string, n int64) (MessageID, error) {
	if err := checkSubscription(subscription, nil); err != nil {
		return MessageID{}, err
	}
	return d.findEntry(ctx, name, func(h *hosted, done func(ledger.Position, error)) {
		h.t.FindInBacklog(subscription, n, func(p ledger.Position, err error) {
			if !errors.Is(err, topic.ErrNoSubscription) || !h.policies.Load().AutoSubscriptionCreation.Allow {
				done(p, err)
				return
			}
			h.t.CreateSubscription(subscription, ledger.Earliest, nil, func(err error) {
				if err != nil {
					done(p, err)
					return
				}
				h.t.FindInBacklog(subscription, n, done)
			})
		})
	})
}

// FindNth returns entry n, counted from 1 at either end of the topic, or the nearest one.
func (d Directory) FindNth(ctx context.Context, name protocol.TopicName, n int64, fromEnd bool) (MessageID, error) {
	return d.findEntry(ctx, name, func(h *hosted, done func(ledger.Position, error)) { done(h.t.FindNth(n, fromEnd)) })
}

// FindTime returns the first entry that was published at a time or later.
func (d Directory) FindTime(ctx context.Context, name protocol.TopicName, millis int64) (MessageID, error) {
	return d.findEntry(ctx, name, func(h *hosted, done func(ledger.Position, error)) { h.t.FindTime(millis, done) })
}

// FindIndex returns the entry with the message of an index.
func (d Directory) FindIndex(ctx context.Context, name protocol.TopicName, index int64) (MessageID, error) {
	return d.findEntry(ctx, name, func(h *hosted, done func(ledger.Position, error)) { h.t.FindIndex(index, done) })
}

// LastMessage returns where a topic ends.
func (d Directory) LastMessage(ctx context.Context, name protocol.TopicName) (Place, error) {
	last, err := onTopic(ctx, d, name, func(h *hosted, done func(topic.LastMessage, error)) { h.t.LastMessage(done) })
	return Place{MessageID: IDAt(last.Position), BatchIndex: last.BatchIndex}, err
}

// Internals returns the ledgers and cursors of a topic.
func (d Directory) Internals(ctx context.Context, name protocol.TopicName) (topic.Internals, error) {
	return onTopic(ctx, d, name, func(h *hosted, done func(topic.Internals, error)) { h.t.Internals(done) })
}

// Connected is what only the owner knows of a topic.
type Connected struct {
	InUse   bool     `json:"inUse"`
	Readers []string `json:"readers,omitempty"` // the subscriptions that are not durable
}

// Connected tells who uses a topic, and does not open it for that.
func (d Directory) Connected(ctx context.Context, name protocol.TopicName) (Connected, error) {
	h := d.server.topics.serving(name.String())
	if h == nil {
		return Connected{}, nil
	}
	return await(ctx, h.text, func(done func(Connected, error)) {
		h.exec.PostFunc(func() { done(Connected{h.t.InUse(), h.t.Readers()}, nil) })
	})
}
