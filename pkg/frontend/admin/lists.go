package admin

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
)

// listRoutes serve both domains, because the admin clients ask both for every list.
func (a *bundlesAPI) listRoutes() []route {
	get := func(path, description string, list func(naming.NamespaceName, *http.Request) ([]string, error)) route {
		return route{"GET", path, mayLookUp, description,
			a.on.namespace(func(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
				names, err := list(ns, r)
				if err == nil {
					names, err = a.inBundle(ns, r, names)
				}
				return replyList(w)(names, err)
			})}
	}
	const path = pathAdmin + "/{domain}/{tenant}/{namespace}"
	return []route{
		get(pathNamespace+"/topics", "topics and partitions, by `mode`", a.topicsByMode),
		get(path, "topics and partitions, all or of one `bundle`", a.topicsOfDomain),
		get(pathAdmin+"/non-persistent/{tenant}/{namespace}/{bundle}", "the open topics of a bundle", a.topicsOfDomain),
		get(path+"/partitioned", "partitioned topics", a.partitionedTopics),
	}
}

func (a *bundlesAPI) topicsOfDomain(ns naming.NamespaceName, r *http.Request) ([]string, error) {
	switch {
	case r.PathValue(pathDomain) == naming.Persistent:
		return a.lists.NamespaceTopics(r.Context(), ns)
	case r.URL.Query().Get("local") == "true":
		return a.lists.NonPersistentTopicsHere(ns), nil
	}
	return a.lists.NonPersistentTopics(r.Context(), ns), nil
}

func (a *bundlesAPI) partitionedTopics(ns naming.NamespaceName, r *http.Request) ([]string, error) {
	names, err := a.lists.PartitionedTopics(r.Context(), ns)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, r.PathValue(pathDomain)) }), err
}

func (a *bundlesAPI) topicsByMode(ns naming.NamespaceName, r *http.Request) ([]string, error) {
	names, err := a.lists.NamespaceTopics(r.Context(), ns)
	switch strings.ToUpper(r.URL.Query().Get("mode")) {
	case "NON_PERSISTENT":
		return a.lists.NonPersistentTopics(r.Context(), ns), err
	case "ALL":
		return append(names, a.lists.NonPersistentTopics(r.Context(), ns)...), err
	}
	return names, err
}

// NonPersistentTopicsBy returns a function that asks another broker for the non-persistent topics of a namespace that it has
// open.
func NonPersistentTopicsBy(client *http.Client) func(context.Context, string, naming.NamespaceName) ([]string, error) {
	return func(ctx context.Context, webURL string, ns naming.NamespaceName) (names []string, err error) {
		if webURL == "" {
			return nil, errNoWebURL
		}
		target := webURL + "/admin/v2/non-persistent/" + escape(ns.Tenant) + "/" + escape(ns.Local()) + "?local=true"
		err = peerCall{method: http.MethodGet, answer: &names}.send(ctx, client, target)
		return names, err
	}
}
