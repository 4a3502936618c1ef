package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// What administrators do to a topic without partitions, or to one partition, on the broker that serves it.

// ErrSubscriptionExists says that a subscription of the name is there already.
var ErrSubscriptionExists = errors.New("the topic has this subscription already")

// MessageID is the place of an entry as clients write it: -1 twice is the earliest, the largest number twice the latest.
type MessageID struct {
	Ledger int64 `json:"ledgerId"`
	Entry  int64 `json:"entryId"`
}

// Subscriptions returns the names of the durable subscriptions of a topic. Of a partitioned one any broker tells them, and
// opens no partition for it.
func (d Directory) Subscriptions(ctx context.Context, name protocol.TopicName) ([]string, error) {
	n, err := d.Partitions(ctx, name)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return onTopic(ctx, d, name, func(h *hosted, done func([]string, error)) { done(h.t.Subscriptions(), nil) })
	}
	prefix := strings.TrimSuffix(metadata.CursorPrefix(topic.Key(name.WithPartition(0))), "0/")
	cursors, err := d.items(ctx, prefix)
	return cursorNames(slices.DeleteFunc(cursors, func(cursor metadata.Item) bool {
		index, _, _ := strings.Cut(cursor.Key[len(prefix):], "/")
		i, _ := strconv.Atoi(index)
		return index != strconv.Itoa(i) || i < 0 || i >= n // another topic whose name begins alike
	})), err
}

// CreateSubscription makes a durable subscription whose first message is start, and the topic if clients could make it.
func (d Directory) CreateSubscription(ctx context.Context, name protocol.TopicName, subscription string, start MessageID, properties map[string]string) error {
	if err := checkSubscription(subscription, properties); err != nil {
		return err
	}
	auto, err := d.server.autoCreation(ctx, name, true)
	if err != nil {
		return err
	}
	if auto.Allow {
		if err := d.CreateTopic(ctx, name); err != nil && !errors.Is(err, ErrTopicExists) {
			return err
		}
	}
	return d.change(ctx, name, func(h *hosted, done func(error)) {
		if slices.Contains(h.t.Subscriptions(), subscription) {
			done(fmt.Errorf("%q: %w", subscription, ErrSubscriptionExists))
			return
		}
		h.t.CreateSubscription(subscription, start.position(), properties, done)
	})
}

// DeleteSubscription removes a subscription; connected consumers are topic.ErrConsumerBusy, unless forced.
func (d Directory) DeleteSubscription(ctx context.Context, name protocol.TopicName, subscription string, force bool) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) {
		h.t.Unsubscribe(topic.UnsubscribeRequest{Subscription: subscription, Force: force}, done)
	})
}

// SubscriptionProperties returns those of a subscription, which are not to be changed.
func (d Directory) SubscriptionProperties(ctx context.Context, name protocol.TopicName, subscription string) (map[string]string, error) {
	return onTopic(ctx, d, name, func(h *hosted, done func(map[string]string, error)) { h.t.SubscriptionProperties(subscription, done) })
}

// SetSubscriptionProperties replaces all of them.
func (d Directory) SetSubscriptionProperties(ctx context.Context, name protocol.TopicName, subscription string, properties map[string]string) error {
	if err := checkSubscription(subscription, properties); err != nil {
		return err
	}
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.SetSubscriptionProperties(subscription, properties, done) })
}

// Terminate makes a topic refuse messages for good, and returns its last one.
func (d Directory) Terminate(ctx context.Context, name protocol.TopicName) (MessageID, error) {
	return onTopic(ctx, d, name, func(h *hosted, done func(MessageID, error)) {
		h.t.Terminate(func(last ledger.Position, err error) { done(MessageID{int64(last.Ledger), int64(last.Entry)}, err) })
	})
}

// Unload closes a topic if it is open: its clients look it up again.
func (d Directory) Unload(ctx context.Context, name protocol.TopicName) error {
	if err := d.server.Unload(ctx, name.String()); !errors.Is(err, ErrTopicNotHere) {
		return err
	}
	return d.checkTopic(ctx, name)
}
