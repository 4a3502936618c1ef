package admin

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
)

func (a *namespacesAPI) namespaceBacklogRoutes() (routes []route) {
	skip := a.eachSubscriptionIn(func(ctx context.Context, name naming.TopicName, subscription string) error {
		c := peerCall{method: http.MethodPost, subpath: subscriptionPath(subscription) + "/skip_all"}
		return a.owners.atOwner(ctx, name, c, func() error { return a.subscriptions.ClearBacklog(ctx, name, subscription) })
	})
	remove := a.eachSubscriptionIn(func(ctx context.Context, name naming.TopicName, subscription string) error {
		c := peerCall{method: http.MethodDelete, subpath: subscriptionPath(subscription)}
		return a.owners.atOwner(ctx, name, c, func() error {
			return a.subscriptions.DeleteSubscription(ctx, name, subscription, false)
		})
	})
	for _, path := range []string{pathNamespace, pathBundle} {
		routes = append(routes,
			route{"POST", path + "/clearBacklog", mayConsumeAll, "acknowledge everything for all subscriptions", skip},
			route{
				"POST", path + "/clearBacklog/{subscription}", mayConsume, "acknowledge everything for the subscriptions of this name", skip,
			},
			route{
				"POST", path + "/unsubscribe/{subscription}", mayConsume,
				"delete the subscriptions of this name that have no consumers", remove,
			})
	}
	return routes
}

// eachSubscriptionIn changes the subscriptions that a path names. It opens only the topics that have one of them.
func (a *namespacesAPI) eachSubscriptionIn(change func(context.Context, naming.TopicName, string) error) http.HandlerFunc {
	return a.on.namespace(func(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
		byTopic, err := a.namespaces.NamespaceSubscriptions(r.Context(), ns)
		if err != nil {
			return err
		}
		topics, err := a.bundles.inBundle(ns, r, slices.Collect(maps.Keys(byTopic)))
		if err != nil {
			return err
		}
		only := r.PathValue("subscription") // decoded once, unlike below a topic
		return replyNoContent(w, catalog.EachTopic(topics, func(name naming.TopicName) error {
			for _, subscription := range byTopic[name.String()] {
				if only != "" && only != subscription {
					continue
				}
				if err := change(r.Context(), name, subscription); err != nil && statusOf(err) != http.StatusNotFound {
					return err
				}
			}
			return nil
		}))
	})
}
