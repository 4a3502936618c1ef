package admin

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync/atomic"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// A partitioned topic has the subscriptions that any of its partitions has.

func (h *handler) subscriptionRoutes() []route {
	return []route{
		{"GET", pathTopic + "/subscriptions", mayConsume, "list the subscriptions", onTopic(h, h.listSubscriptions)},
		{"PUT", pathPersistent + "/subscription/{subscription}", mayConsume, "create a subscription", onTopic(h, h.createSubscription)},
		{"DELETE", pathTopic + "/subscription/{subscription}", mayConsume, "delete a subscription", onTopic(h, h.deleteSubscription)},
	}
}

func (h *handler) listSubscriptions(s Stored, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	list := func() error { return answer(w)(s.Subscriptions(r.Context(), name)) }
	return h.plainOrPartitioned(w, r, name, list, func(int) error { return list() })
}

func (h *handler) deleteSubscription(s Stored, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx, subscription := r.Context(), subscriptionOf(r)
	remove := func(name protocol.TopicName) error { return s.DeleteSubscription(ctx, name, subscription, forced(r)) }
	return h.plainOrPartitioned(w, r, name, func() error { return answerDone(w, remove(name)) }, func(n int) error {
		c := call{method: http.MethodDelete, below: subscriptionPath(subscription), force: forced(r)}
		return answerDone(w, h.somePartition(name, n, fmt.Errorf("%q: %w", subscription, topic.ErrNoSubscription), func(p protocol.TopicName) error {
			return h.atOwner(ctx, p, c, func() error { return remove(p) })
		}))
	})
}

// somePartition makes a change to all partitions. Those that answer with the status of needless have it already, which is
// an error only if all do.
func (h *handler) somePartition(name protocol.TopicName, n int, needless error, change func(protocol.TopicName) error) error {
	var changed atomic.Bool
	err := broker.EachPartition(name, n, func(p protocol.TopicName) error {
		err := change(p)
		if err != nil && h.code(err) == h.code(needless) {
			return nil
		}
		changed.Store(true)
		return err
	})
	if !changed.Load() {
		return needless
	}
	return err
}

// newSubscription is the body of a request for one.
type newSubscription struct {
	broker.MessageID
	Properties map[string]string `json:"properties"`

	name string
}

func (h *handler) createSubscription(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	s := newSubscription{MessageID: broker.MessageID{Ledger: math.MaxInt64, Entry: math.MaxInt64}, name: subscriptionOf(r)}
	if err := readJSON(r, &s); err != nil {
		return err
	}
	if _, err := m.PartitionsForClient(ctx, name, true); err != nil {
		return err
	}
	subscribe := func(name protocol.TopicName) error { return h.subscribe(ctx, m, name, s) }
	return h.plainOrPartitioned(w, r, name, func() error { return answerDone(w, subscribe(name)) }, func(n int) error {
		return answerDone(w, h.somePartition(name, n, fmt.Errorf("%q: %w", s.name, broker.ErrSubscriptionExists), subscribe))
	})
}

func (h *handler) subscribe(ctx context.Context, m Manager, name protocol.TopicName, s newSubscription) error {
	return h.atOwner(ctx, name, call{method: http.MethodPut, below: subscriptionPath(s.name), body: s}, func() error {
		return m.CreateSubscription(ctx, name, s.name, s.MessageID, s.Properties)
	})
}

// adoptPartitions gives the subscriptions of a topic to the stranded topics that become its partitions when it grows to n.
// Other new partitions get them when they are created.
func (h *handler) adoptPartitions(ctx context.Context, m Manager, name protocol.TopicName, n int) error {
	now, err := m.Partitions(ctx, name)
	if err != nil || now == 0 {
		return err
	}
	stranded, err := m.StoredPartitions(ctx, name)
	if stranded = slices.DeleteFunc(stranded, func(i int) bool { return i < now || i >= n }); err != nil || len(stranded) == 0 {
		return err
	}
	subscriptions, err := m.Subscriptions(ctx, name)
	for _, i := range stranded {
		for _, subscription := range subscriptions {
			earliest := newSubscription{MessageID: broker.MessageID{Ledger: -1, Entry: -1}, name: subscription}
			if err := h.subscribe(ctx, m, name.WithPartition(i), earliest); err != nil && h.code(err) != http.StatusConflict {
				return err
			}
		}
	}
	return err
}
