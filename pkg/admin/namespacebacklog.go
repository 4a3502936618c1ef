package admin

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
)

// NamespaceBacklogs finds the subscriptions of a namespace on any broker, and changes them on the owners of their topics.
type NamespaceBacklogs interface {
	Bundles
	Stored
	NamespaceSubscriptions(ctx context.Context, ns protocol.NamespaceName) (map[string][]string, error)
	ClearBacklog(ctx context.Context, name protocol.TopicName, subscription string) error
}

func (h *handler) namespaceBacklogRoutes() (routes []route) {
	skip := h.eachSubscriptionIn(func(ctx context.Context, b NamespaceBacklogs, name protocol.TopicName, subscription string) error {
		c := call{method: http.MethodPost, below: subscriptionPath(subscription) + "/skip_all"}
		return h.atOwner(ctx, name, c, func() error { return b.ClearBacklog(ctx, name, subscription) })
	})
	remove := h.eachSubscriptionIn(func(ctx context.Context, b NamespaceBacklogs, name protocol.TopicName, subscription string) error {
		c := call{method: http.MethodDelete, below: subscriptionPath(subscription)}
		return h.atOwner(ctx, name, c, func() error { return b.DeleteSubscription(ctx, name, subscription, false) })
	})
	for _, path := range []string{pathNamespace, pathBundle} {
		routes = append(routes,
			route{"POST", path + "/clearBacklog", mayConsumeAll, "acknowledge everything for all subscriptions", skip},
			route{"POST", path + "/clearBacklog/{subscription}", mayConsume, "acknowledge everything for the subscriptions of this name", skip},
			route{"POST", path + "/unsubscribe/{subscription}", mayConsume, "delete the subscriptions of this name that have no consumers", remove})
	}
	return routes
}

// eachSubscriptionIn changes the subscriptions that a path names. It opens only the topics that have one of them.
func (h *handler) eachSubscriptionIn(change func(context.Context, NamespaceBacklogs, protocol.TopicName, string) error) http.HandlerFunc {
	return inNamespace(h, func(b NamespaceBacklogs, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		byTopic, err := b.NamespaceSubscriptions(r.Context(), ns)
		if err != nil {
			return err
		}
		topics, err := inBundle(b, ns, r, slices.Collect(maps.Keys(byTopic)))
		if err != nil {
			return err
		}
		only := r.PathValue("subscription") // decoded once, unlike below a topic
		return answerDone(w, broker.EachTopic(topics, func(name protocol.TopicName) error {
			for _, subscription := range byTopic[name.String()] {
				if only != "" && only != subscription {
					continue
				}
				if err := change(r.Context(), b, name, subscription); err != nil && h.code(err) != http.StatusNotFound {
					return err
				}
			}
			return nil
		}))
	})
}
