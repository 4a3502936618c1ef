package admin

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
)

// Namespaces knows tenants and namespaces. Policies and tenant infos are JSON objects, empty when the client sent none.
type Namespaces interface {
	Tenants(ctx context.Context) ([]string, error)
	CreateTenant(ctx context.Context, tenant string, info []byte) error
	Namespaces(ctx context.Context, tenant string) ([]string, error)
	CreateNamespace(ctx context.Context, ns protocol.NamespaceName, policies []byte) error
	NamespacePolicies(ctx context.Context, ns protocol.NamespaceName) ([]byte, error)
	DeleteNamespace(ctx context.Context, ns protocol.NamespaceName) error
}

// Tenants reads, changes and deletes tenants.
type Tenants interface {
	Tenant(ctx context.Context, tenant string) (broker.TenantInfo, error)
	UpdateTenant(ctx context.Context, tenant string, info []byte) error
	DeleteTenant(ctx context.Context, tenant string) error
}

// ForcedDeleter deletes tenants and namespaces with their topics, for each of which it calls remove.
type ForcedDeleter interface {
	Stored
	ForceDeleteTenant(ctx context.Context, tenant string, remove func(protocol.TopicName) error) error
	ForceDeleteNamespace(ctx context.Context, ns protocol.NamespaceName, remove func(protocol.TopicName) error) error
}

func (h *handler) namespaceRoutes() []route {
	const tenant = pathAdmin + "/tenants/{tenant}"
	return []route{
		{"GET", pathAdmin + "/tenants", superuser, "list the tenants", with(h, listTenants)},
		{"GET", tenant, tenantAdmin, "a tenant's roles and clusters", with(h, serveTenant)},
		{"PUT", tenant, superuser, "create a tenant", with(h, storeTenant(Namespaces.CreateTenant))},
		{"POST", tenant, tenantAdmin, "replace a tenant's roles and clusters", with(h, storeTenant(Tenants.UpdateTenant))},
		{"DELETE", tenant, tenantAdmin, "delete a tenant; with `force`, its namespaces too", with(h, h.deleteTenant)},
		{"GET", pathAdmin + "/namespaces/{tenant}", tenantAdmin, "list a tenant's namespaces", with(h, listNamespaces)},
		{"GET", pathNamespace, tenantAdmin, "all policies of a namespace", inNamespace(h, serveNamespace)},
		{"PUT", pathNamespace, tenantAdmin, "create a namespace, with bundles and policies", inNamespace(h, createNamespace)},
		{"DELETE", pathNamespace, tenantAdmin, "delete a namespace; with `force`, its topics too", inNamespace(h, h.deleteNamespace)},
	}
}

func listTenants(n Namespaces, w http.ResponseWriter, r *http.Request) error {
	return answer(w)(n.Tenants(r.Context()))
}

func serveTenant(t Tenants, w http.ResponseWriter, r *http.Request) error {
	info, err := t.Tenant(r.Context(), r.PathValue("tenant"))
	return reply(w, info, err)
}

func storeTenant[T any](store func(T, context.Context, string, []byte) error) func(T, http.ResponseWriter, *http.Request) error {
	return func(t T, w http.ResponseWriter, r *http.Request) error {
		info, err := io.ReadAll(r.Body)
		if err != nil {
			return errBadBody
		}
		return answerDone(w, store(t, r.Context(), r.PathValue("tenant"), info))
	}
}

func (h *handler) deleteTenant(t Tenants, w http.ResponseWriter, r *http.Request) error {
	ctx, tenant := r.Context(), r.PathValue("tenant")
	if f, ok := t.(ForcedDeleter); ok && forced(r) {
		return answerDone(w, f.ForceDeleteTenant(ctx, tenant, h.removeByForce(ctx, f)))
	}
	return answerDone(w, t.DeleteTenant(ctx, tenant))
}

func listNamespaces(n Namespaces, w http.ResponseWriter, r *http.Request) error {
	return answer(w)(n.Namespaces(r.Context(), r.PathValue("tenant")))
}

func serveNamespace(n Namespaces, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	object, err := n.NamespacePolicies(r.Context(), ns)
	return reply(w, json.RawMessage(object), err)
}

func createNamespace(n Namespaces, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	object, err := io.ReadAll(r.Body)
	if err != nil {
		return errBadBody
	}
	return answerDone(w, n.CreateNamespace(r.Context(), ns, object))
}

func (h *handler) deleteNamespace(n Namespaces, ns protocol.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	if f, ok := n.(ForcedDeleter); ok && forced(r) {
		return answerDone(w, f.ForceDeleteNamespace(ctx, ns, h.removeByForce(ctx, f)))
	}
	return answerDone(w, n.DeleteNamespace(ctx, ns))
}

func (h *handler) removeByForce(ctx context.Context, s Stored) func(protocol.TopicName) error {
	return func(name protocol.TopicName) error {
		return h.atOwner(ctx, name, call{method: http.MethodDelete, force: true}, func() error { return s.DeleteTopic(ctx, name, true) })
	}
}

// inNamespace is with for a request about one namespace.
func inNamespace[T any](h *handler, serve func(T, protocol.NamespaceName, http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return with(h, func(n T, w http.ResponseWriter, r *http.Request) error {
		ns, err := namespaceOf(r)
		if err != nil {
			return err
		}
		return serve(n, ns, w, r)
	})
}
