package admin

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/protocol"
)

// Lister tells the full names of the topics of a namespace.
type Lister interface {
	// NamespaceTopics are the persistent ones, served here or not, partitions one by one.
	NamespaceTopics(ctx context.Context, ns protocol.NamespaceName) ([]string, error)
	NonPersistentTopics(ctx context.Context, ns protocol.NamespaceName) []string
	NonPersistentTopicsHere(ns protocol.NamespaceName) []string
	PartitionedTopics(ctx context.Context, ns protocol.NamespaceName) ([]string, error)
}

// listRoutes serve both domains, because the admin clients ask both for every list.
func (h *handler) listRoutes() []route {
	get := func(path, does string, list func(Lister, protocol.NamespaceName, *http.Request) ([]string, error)) route {
		return route{"GET", path, mayLookUp, does, inNamespace(h, func(l Lister, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
			names, err := list(l, ns, r)
			if b, ok := l.(Bundles); ok && err == nil {
				names, err = inBundle(b, ns, r, names)
			}
			return answer(w)(names, err)
		})}
	}
	const path = pathAdmin + "/{domain}/{tenant}/{namespace}"
	return []route{
		get(pathNamespace+"/topics", "topics and partitions, by `mode`", topicsByMode),
		get(path, "topics and partitions, all or of one `bundle`", topicsOfDomain),
		get(pathAdmin+"/non-persistent/{tenant}/{namespace}/{bundle}", "the open topics of a bundle", topicsOfDomain),
		get(path+"/partitioned", "partitioned topics", partitionedTopics),
	}
}

func topicsOfDomain(l Lister, ns protocol.NamespaceName, r *http.Request) ([]string, error) {
	switch {
	case r.PathValue(pathDomain) == protocol.Persistent:
		return l.NamespaceTopics(r.Context(), ns)
	case r.URL.Query().Get("local") == "true":
		return l.NonPersistentTopicsHere(ns), nil
	}
	return l.NonPersistentTopics(r.Context(), ns), nil
}

func partitionedTopics(l Lister, ns protocol.NamespaceName, r *http.Request) ([]string, error) {
	names, err := l.PartitionedTopics(r.Context(), ns)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, r.PathValue(pathDomain)) }), err
}

func topicsByMode(l Lister, ns protocol.NamespaceName, r *http.Request) ([]string, error) {
	names, err := l.NamespaceTopics(r.Context(), ns)
	switch strings.ToUpper(r.URL.Query().Get("mode")) {
	case "NON_PERSISTENT":
		return l.NonPersistentTopics(r.Context(), ns), err
	case "ALL":
		return append(names, l.NonPersistentTopics(r.Context(), ns)...), err
	}
	return names, err
}

// NonPersistentTopicsBy returns a function that asks another broker which of a namespace are open there.
func NonPersistentTopicsBy(client *http.Client) func(context.Context, string, protocol.NamespaceName) ([]string, error) {
	return func(ctx context.Context, webURL string, ns protocol.NamespaceName) (names []string, err error) {
		if webURL == "" {
			return nil, errNoWebURL
		}
		target := webURL + "/admin/v2/non-persistent/" + escape(ns.Tenant) + "/" + escape(ns.Local()) + "?local=true"
		err = call{method: http.MethodGet, answer: &names}.send(ctx, client, target)
		return names, err
	}
}
