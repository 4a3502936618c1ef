package admin

import (
	"context"
	"fmt"
	"maps"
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
		{"PUT", pathSubscription, mayConsume, "create a subscription", onTopic(h, h.createSubscription)},
		{"DELETE", pathSubscription, mayConsume, "delete a subscription", onTopic(h, h.deleteSubscription)},
		{"GET", pathSubscription + "/properties", mayConsume, "the properties of a subscription", h.withProperties(mergedProperties)},
		{"PUT", pathSubscription + "/properties", mayConsume, "replace them", onTopic(h, h.setSubscriptionProperties)},
		{"GET", pathSubscription + "/replicatedSubscriptionStatus", mayConsume, "false for each partition: there is no geo-replication", h.withProperties(notReplicated)},
	}
}

// listSubscriptions names the durable ones and those of readers. Readers on a broker that does not answer are taken for gone.
func (h *handler) listSubscriptions(s Stored, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	list := func(connected ...broker.Connected) error {
		names, err := s.Subscriptions(r.Context(), name)
		for _, c := range connected {
			names = append(names, c.Readers...)
		}
		slices.Sort(names)
		return answer(w)(slices.Compact(names), err)
	}
	return h.plainOrPartitioned(w, r, name, func() error {
		m, ok := s.(Manager)
		if !ok {
			return list()
		}
		c, err := m.Connected(r.Context(), name)
		if err != nil {
			return err
		}
		return list(c)
	}, func(n int) error {
		ctx, cancel := context.WithTimeout(r.Context(), h.opts.CheckTimeout)
		defer cancel()
		connected, _ := h.connected(r.WithContext(ctx), name, n)
		return list(connected...)
	})
}

// withProperties answers what show makes of a subscription's properties, by the topics or partitions that have it.
func (h *handler) withProperties(show func(byTopic map[string]map[string]string) object) http.HandlerFunc {
	return onTopic(h, func(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
		here := func(p protocol.TopicName) (map[string]string, error) {
			return m.SubscriptionProperties(r.Context(), p, subscriptionOf(r))
		}
		return h.plainOrPartitioned(w, r, name, func() error {
			properties, err := here(name)
			return reply(w, show(map[string]map[string]string{name.String(): properties}), err)
		}, func(n int) error {
			all, err := askEach(h, r, name, n, question[map[string]string]{subscriptionPath(subscriptionOf(r)) + "/properties", here})
			return reply(w, show(all), err)
		})
	})
}

func mergedProperties(byTopic map[string]map[string]string) object {
	merged := object{}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		for key, value := range byTopic[name] {
			merged[key] = value
		}
	}
	return merged
}

func notReplicated(byTopic map[string]map[string]string) object {
	status := object{}
	for name := range byTopic {
		status[name] = false
	}
	return status
}

func (h *handler) setSubscriptionProperties(m Manager, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	var properties map[string]string
	if err := readJSON(r, &properties); err != nil {
		return err
	}
	return h.changeWhole(w, r, name, properties, func(p protocol.TopicName) error {
		return m.SetSubscriptionProperties(r.Context(), p, subscriptionOf(r), properties)
	})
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
	if !name.IsPersistent() {
		return fmt.Errorf("%w: a subscription of a non-persistent topic comes and goes with its consumers", errBadValue)
	}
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
