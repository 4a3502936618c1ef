package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"geminga/pkg/broker/access"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

// declaredAPI serves geminga export, diff and apply.
type declaredAPI struct {
	on      *adapter
	guard   *guard
	catalog *catalog.Catalog
	topics  *topicsAPI
	kafka   *kafkaadmin.Service // nil: the listener is off
}

func (a *declaredAPI) declaredRoutes() []route {
	const (
		tenant    = pathOwn + "/declared/{tenant}"
		namespace = tenant + "/{namespace}"
		topic     = pathOwn + "/declared" + pathTopicName
		marks     = pathOwn + "/declared-access"
		change    = "set the owner, and policies, grants and properties, all or nothing"
	)
	on := a.on
	return []route{
		{"GET", tenant, tenantAdmin, "a tenant with its owner", on.broker(a.serveTenant)},
		{"PUT", tenant, superuser, "create a tenant for an owner", on.broker(a.createTenant)},
		{"POST", tenant, tenantAdmin, "set or remove its owner", on.broker(a.changeTenant)},
		{"GET", namespace, tenantAdmin, "what a namespace and each of its topics set, with their owners", on.namespace(a.serveNamespace)},
		{"PUT", namespace, tenantAdmin, "create a namespace for an owner", on.namespace(a.createNamespace)},
		{"POST", namespace, tenantAdmin, change, on.namespace(a.changeNamespace)},
		{"PUT", topic, tenantAdmin, "create a topic for an owner", on.persistent(a.createTopic)},
		{"POST", topic, tenantAdmin, change, on.persistent(a.changeTopic)},
		{"GET", marks, authz.DescribeCluster, "the ACLs, users and quotas that were created with the parameter `owner`",
			fromQuery(on, func(ctx context.Context, _ url.Values) ([]authz.Mark, error) { return a.catalog.Access.Marks(ctx) })},
		{"POST", marks, authz.AlterCluster, "give one of them to another owner", fromBody(on, a.takeOver)},
		{"POST", marks + "/password", authz.AlterCluster, "whether the user `name` has the `password`; changes nothing",
			fromBody(on, a.checkPassword)},
	}
}

// withOwner lets the ACLs, users and quotas that a request creates be marked with its parameter owner.
func withOwner(on *adapter, serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		owner := r.URL.Query().Get("owner")
		if owner == "" {
			serve(w, r)
		} else if err := policy.CheckOwner(owner); err != nil {
			fail(on.log, w, r, err)
		} else {
			serve(w, r.WithContext(access.WithOwner(r.Context(), owner)))
		}
	}
}

func (a *declaredAPI) takeOver(ctx context.Context, m authz.Mark) (authz.Mark, error) {
	if err := policy.CheckOwner(m.Owner); err != nil {
		return m, err
	}
	return m, a.catalog.Access.TakeOver(ctx, m)
}

// checkPassword answers only callers who could replace the password.
func (a *declaredAPI) checkPassword(ctx context.Context, user struct{ Name, Password string }) (bool, error) {
	if err := a.catalog.Authorizer.AuthorizeUserChange(ctx, auth.FromContext(ctx), user.Name); err != nil {
		return false, err
	}
	return a.catalog.Access.HasPassword(ctx, user.Name, user.Password)
}

// uninterrupted returns a context that outlasts its client, so that an apply which is interrupted leaves no object without its mark.
func uninterrupted(r *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(r.Context()), 30*time.Second)
}

// read decodes a body that contains d, and checks that the caller may set each of its policies at a level.
func (a *declaredAPI) read(r *http.Request, body any, d *policy.Declaration, level string) error {
	if err := readStrictJSON(r, body); err != nil {
		return err
	}
	var trial policies
	if err := cmp.Or(policy.CheckOwner(d.Owner), d.Apply(&trial, "", "")); err != nil {
		return err
	}
	for key := range d.Set {
		p := policy.OfItem(key)
		if p == nil {
			continue
		}
		route := map[string]policy.Route{pathNamespace: p.Namespace, pathTopic: p.Topic}[level]
		if !route.Exists() {
			return fmt.Errorf("%w: the %s does not exist at this level", errBadValue, key)
		}
		_, need := policyNeeds(level + "/" + route.Name)
		if need == tenantAdmin { // the route has checked that
			continue
		}
		if err := a.guard.authorize(r, authz.Request{Need: need}); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

func (a *declaredAPI) serveTenant(w http.ResponseWriter, r *http.Request) error {
	info, err := a.catalog.Tenants.Tenant(r.Context(), r.PathValue("tenant"))
	mark, unread := a.catalog.Tenants.Mark(r.Context(), r.PathValue("tenant"))
	return reply(w, object{"info": info, "declared": mark}, cmp.Or(err, unread))
}

func (a *declaredAPI) createTenant(w http.ResponseWriter, r *http.Request) error {
	var body struct {
		policy.Declaration
		Info json.RawMessage `json:"info"`
	}
	if err := a.read(r, &body, &body.Declaration, ""); err != nil {
		return err
	}
	ctx, cancel := uninterrupted(r)
	defer cancel()
	if err := a.catalog.Tenants.CreateTenant(ctx, r.PathValue("tenant"), body.Info); err != nil {
		return err
	}
	body.Created = true
	return replyNoContent(w, a.catalog.Tenants.Declare(ctx, r.PathValue("tenant"), body.Declaration))
}

func (a *declaredAPI) changeTenant(w http.ResponseWriter, r *http.Request) error {
	var d policy.Declaration
	if err := a.read(r, &d, &d, ""); err != nil {
		return err
	}
	return replyNoContent(w, a.catalog.Tenants.Declare(r.Context(), r.PathValue("tenant"), d))
}

func (a *declaredAPI) serveNamespace(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	declared, err := a.catalog.Declared(r.Context(), ns)
	return reply(w, declared, err)
}

// declare edits the policies of a topic, or of a namespace if topic is nil. A new object gets its mark even if its policies are
// refused.
func (a *declaredAPI) declare(ctx context.Context, ns naming.NamespaceName, topic *naming.TopicName, d policy.Declaration) error {
	name, all := ns.String(), a.catalog.Policies
	var err, refused error
	edit := func(p *policies) { refused = d.Apply(p, all.ClusterName(), name) }
	if topic == nil {
		err = all.EditNamespacePolicies(ctx, ns, edit)
	} else {
		name = topic.String()
		err = all.EditTopicPolicies(ctx, *topic, edit)
	}
	if err != nil && d.Created && len(d.Set) > 0 {
		d.Set = nil
		return cmp.Or(a.declare(ctx, ns, topic, d), fmt.Errorf("it is created, but without its policies: %w", err))
	}
	return cmp.Or(refused, err)
}

func (a *declaredAPI) createNamespace(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	var d policy.Declaration
	if err := a.read(r, &d, &d, pathNamespace); err != nil {
		return err
	}
	ctx, cancel := uninterrupted(r)
	defer cancel()
	if err := a.catalog.Namespaces.CreateNamespace(ctx, ns, nil); err != nil {
		return err
	}
	d.Created = true
	return replyNoContent(w, a.declare(ctx, ns, nil, d))
}

func (a *declaredAPI) changeNamespace(ns naming.NamespaceName, w http.ResponseWriter, r *http.Request) error {
	var d policy.Declaration
	if err := a.read(r, &d, &d, pathNamespace); err != nil {
		return err
	}
	return replyNoContent(w, a.declare(r.Context(), ns, nil, d))
}

func (a *declaredAPI) createTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var t policy.NewTopic
	if err := a.read(r, &t, &t.Declaration, pathTopic); err != nil {
		return err
	}
	switch {
	case name.Partition >= 0:
		return fmt.Errorf("%w: %s is a partition", errBadValue, name)
	case t.Partitions < 0 || t.Partitions > policy.MaxPartitions:
		return errBadCount
	case a.kafka == nil && (t.Kafka || len(t.Configs) > 0):
		return kafkaadmin.ErrOff
	}
	ctx, cancel := uninterrupted(r)
	defer cancel()
	if err := a.makeTopic(ctx, name, t); err != nil {
		return err
	}
	var refused error
	if !t.Kafka && len(t.Configs) > 0 {
		changes := map[string]*string{}
		for config, value := range t.Configs {
			changes[config] = &value
		}
		refused = a.kafka.Topics.ChangeConfigs(ctx, name, changes)
	}
	t.Created = true
	err := a.declare(ctx, name.NamespaceName(), &name, t.Declaration)
	if t.Partitions > 0 {
		a.topics.copyPartitions(name, w, r)
	}
	return replyNoContent(w, cmp.Or(refused, err))
}

func (a *declaredAPI) makeTopic(ctx context.Context, name naming.TopicName, t policy.NewTopic) error {
	switch {
	case t.Kafka:
		_, err := a.kafka.Topics.Create(ctx, name, t.Partitions, t.Configs)
		return err
	case t.Partitions > 0:
		return a.catalog.CreatePartitions(ctx, name, t.Partitions)
	}
	return a.on.owners.atOwner(ctx, name, peerCall{method: http.MethodPut}, func() error { return a.topics.topics.CreateTopic(ctx, name) })
}

func (a *declaredAPI) changeTopic(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	var d policy.Declaration
	if err := a.read(r, &d, &d, pathTopic); err != nil {
		return err
	}
	return replyNoContent(w, a.declare(r.Context(), name.NamespaceName(), &name, d))
}
