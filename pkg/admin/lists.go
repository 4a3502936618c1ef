package admin

import (
	"context"
	"net/http"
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

// routeLists serves both domains, because the admin clients ask both for every list.
func (h *handler) routeLists() {
	handle := func(path string, list func(Lister, protocol.NamespaceName, *http.Request) ([]string, error)) {
		h.mux.HandleFunc("GET /admin/v2/"+path, inNamespace(h, func(l Lister, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
			return answer(w)(list(l, ns, r))
		}))
	}
	handle("namespaces/{tenant}/{namespace}/topics", topicsByMode)
	handle("persistent/{tenant}/{namespace}", func(l Lister, ns protocol.NamespaceName, r *http.Request) ([]string, error) {
		return l.NamespaceTopics(r.Context(), ns)
	})
	handle("non-persistent/{tenant}/{namespace}", func(l Lister, ns protocol.NamespaceName, r *http.Request) ([]string, error) {
		if r.URL.Query().Get("local") == "true" {
			return l.NonPersistentTopicsHere(ns), nil
		}
		return l.NonPersistentTopics(r.Context(), ns), nil
	})
	handle("persistent/{tenant}/{namespace}/partitioned", func(l Lister, ns protocol.NamespaceName, r *http.Request) ([]string, error) {
		return l.PartitionedTopics(r.Context(), ns)
	})
	handle("non-persistent/{tenant}/{namespace}/partitioned", func(Lister, protocol.NamespaceName, *http.Request) ([]string, error) {
		return nil, nil // only persistent topics can have partitions
	})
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

// NonPersistentTopicsAt returns those of a namespace that are open on another broker.
func NonPersistentTopicsAt(ctx context.Context, webURL string, ns protocol.NamespaceName) (names []string, err error) {
	target := webURL + "/admin/v2/non-persistent/" + ns.Tenant + "/" + escape(ns.Local()) + "?local=true"
	err = call{method: http.MethodGet, answer: &names}.send(ctx, http.DefaultClient, target)
	return names, err
}
