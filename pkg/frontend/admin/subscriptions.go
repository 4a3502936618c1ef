package admin

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync/atomic"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
)

// subscriptionsAPI serves subscriptions and their backlogs (backlogs.go).
// A partitioned topic has the subscriptions that any of its partitions has.
type subscriptionsAPI struct {
	on            *adapter
	owners        *forwarder
	catalog       Catalog
	topics        Topics
	subscriptions Subscriptions
	messages      Messages
}

func (a *subscriptionsAPI) subscriptionRoutes() []route {
	return []route{
		{"GET", pathTopic + "/subscriptions", mayConsume, "list the subscriptions", a.on.topic(a.listSubscriptions)},
		{"PUT", pathSubscription, mayConsume, "create a subscription", a.on.topic(a.createSubscription)},
		{
			"DELETE", pathSubscription, mayConsume, "delete a subscription; `__compaction` needs a tenant admin",
			a.on.topic(a.deleteSubscription),
		},
		{"GET", pathSubscription + "/properties", mayConsume, "the properties of a subscription", a.withProperties(mergedProperties)},
		{"PUT", pathSubscription + "/properties", mayConsume, "replace them", a.on.topic(a.setSubscriptionProperties)},
	}
}

// listSubscriptions names the durable ones and those of readers. Readers on a broker that does not answer are taken for gone.
func (a *subscriptionsAPI) listSubscriptions(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	list := func(connected ...serving.Connected) error {
		names, err := a.subscriptions.ListSubscriptions(r.Context(), name)
		for _, c := range connected {
			names = append(names, c.Readers...)
		}
		slices.Sort(names)
		return replyList(w)(slices.Compact(names), err)
	}
	return a.owners.plainOrPartitioned(w, r, name, func() error {
		c, err := a.topics.Connected(r.Context(), name)
		if err != nil {
			return err
		}
		return list(c)
	}, func(n int) error {
		ctx, cancel := context.WithTimeout(r.Context(), a.owners.checkTimeout)
		defer cancel()
		connected, _ := a.connected(r.WithContext(ctx), name, n)
		return list(connected...)
	})
}

// withProperties collects a subscription's properties from the topic or from each partition, and answers what show makes of them.
func (a *subscriptionsAPI) withProperties(show func(byTopic map[string]map[string]string) object) http.HandlerFunc {
	return a.on.topic(func(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
		local := func(p naming.TopicName) (map[string]string, error) {
			return a.subscriptions.SubscriptionProperties(r.Context(), p, subscriptionOf(r))
		}
		return a.owners.plainOrPartitioned(w, r, name, func() error {
			properties, err := local(name)
			return reply(w, show(map[string]map[string]string{name.String(): properties}), err)
		}, func(n int) error {
			all, err := queryPartitions(a.owners, r, name, n, partitionQuery[map[string]string]{
				subscriptionPath(subscriptionOf(r)) + "/properties", local,
			})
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

func (a *subscriptionsAPI) setSubscriptionProperties(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var properties map[string]string
	if err := readJSON(r, &properties); err != nil {
		return err
	}
	return a.owners.changeTopic(w, r, name, properties, func(p naming.TopicName) error {
		return a.subscriptions.SetSubscriptionProperties(r.Context(), p, subscriptionOf(r), properties)
	})
}

func (a *subscriptionsAPI) deleteSubscription(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	ctx, subscription := r.Context(), subscriptionOf(r)
	remove := func(name naming.TopicName) error {
		return a.subscriptions.DeleteSubscription(ctx, name, subscription, forced(r))
	}
	return a.owners.plainOrPartitioned(w, r, name, func() error { return replyNoContent(w, remove(name)) }, func(n int) error {
		c := peerCall{method: http.MethodDelete, subpath: subscriptionPath(subscription), force: forced(r)}
		return replyNoContent(w,
			changeWhereNeeded(name, n, fmt.Errorf("%q: %w", subscription, refusal.ErrNoSubscription), func(p naming.TopicName) error {
				return a.owners.atOwner(ctx, p, c, func() error { return remove(p) })
			}))
	})
}

// changeWhereNeeded makes a change to all partitions. One that answers with the status of needless has it already, which is an
// error only if all do.
func changeWhereNeeded(name naming.TopicName, n int, needless error, change func(naming.TopicName) error) error {
	var changed atomic.Bool
	err := catalog.EachPartition(name, n, func(p naming.TopicName) error {
		err := change(p)
		if err != nil && statusOf(err) == statusOf(needless) {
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
	serving.MessageID
	Properties map[string]string `json:"properties"`

	name string
}

func (a *subscriptionsAPI) createSubscription(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	if !name.IsPersistent() {
		return fmt.Errorf("%w: a subscription of a non-persistent topic comes and goes with its consumers", errBadValue)
	}
	ctx := r.Context()
	s := newSubscription{MessageID: serving.MessageID{Ledger: math.MaxInt64, Entry: math.MaxInt64}, name: subscriptionOf(r)}
	if err := readJSON(r, &s); err != nil {
		return err
	}
	if _, err := a.catalog.PartitionsForClient(ctx, name, true); err != nil {
		return err
	}
	subscribe := func(name naming.TopicName) error {
		if err := a.subscribe(ctx, name, s); err != nil || r.URL.Query().Get("replicated") != "true" {
			return err
		}
		c := peerCall{method: http.MethodPost, subpath: subscriptionPath(s.name) + "/replicatedSubscriptionStatus", body: true}
		return a.owners.atOwner(ctx, name, c, func() error { return a.subscriptions.SetReplicated(ctx, name, s.name, true) })
	}
	return a.owners.plainOrPartitioned(w, r, name, func() error { return replyNoContent(w, subscribe(name)) }, func(n int) error {
		return replyNoContent(w, changeWhereNeeded(name, n, fmt.Errorf("%q: %w", s.name, serving.ErrSubscriptionExists), subscribe))
	})
}

func (a *subscriptionsAPI) subscribe(ctx context.Context, name naming.TopicName, s newSubscription) error {
	return a.owners.atOwner(ctx, name, peerCall{method: http.MethodPut, subpath: subscriptionPath(s.name), body: s}, func() error {
		return a.subscriptions.CreateSubscription(ctx, name, s.name, s.MessageID, s.Properties)
	})
}

// adoptPartitions gives the subscriptions of a topic to the orphaned topics that become its partitions when it grows to n.
// Other new partitions get them when they are created.
func (a *subscriptionsAPI) adoptPartitions(ctx context.Context, name naming.TopicName, n int) error {
	now, err := a.catalog.Partitions(ctx, name)
	if err != nil || now == 0 {
		return err
	}
	orphaned, err := a.catalog.StoredPartitions(ctx, name)
	if orphaned = slices.DeleteFunc(orphaned, func(i int) bool { return i < now || i >= n }); err != nil || len(orphaned) == 0 {
		return err
	}
	subscriptions, err := a.subscriptions.ListSubscriptions(ctx, name)
	for _, i := range orphaned {
		for _, subscription := range subscriptions {
			earliest := newSubscription{MessageID: serving.MessageID{Ledger: -1, Entry: -1}, name: subscription}
			if err := a.subscribe(ctx, name.WithPartition(i), earliest); err != nil && statusOf(err) != http.StatusConflict {
				return err
			}
		}
	}
	return err
}

// connected asks who uses each partition. A broker of an older version cannot tell.
func (a *subscriptionsAPI) connected(r *http.Request, name naming.TopicName, n int) ([]serving.Connected, error) {
	all := make([]serving.Connected, n)
	return all, catalog.EachPartition(name, n, func(p naming.TopicName) error {
		c := &all[p.Partition]
		err := a.owners.atOwner(r.Context(), p, peerCall{method: http.MethodGet, subpath: "/connected", answer: c}, func() (err error) {
			*c, err = a.topics.Connected(r.Context(), p)
			return err
		})
		if err != nil && unknownPath(err) {
			return nil
		}
		return err
	})
}
