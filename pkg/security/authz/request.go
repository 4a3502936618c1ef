package authz

import (
	"fmt"

	"geminga/pkg/messaging/naming"
)

// Need is the least that a command or a route asks of its caller. The zero Need is denied to everybody.
type Need string

// A superuser meets every need, and a tenant's admin all but Superuser within the tenant.
const (
	AnyRole     Need = "any role"
	Lookup      Need = "produce or consume"
	Produce     Need = "produce"
	Consume     Need = "consume"
	ConsumeAll  Need = "consume with every subscription"
	Replicate   Need = "tenant admin or replicator" // a role in Rules.Replicators that may produce
	TenantAdmin Need = "tenant admin"
	Superuser   Need = "superuser"
)

// Request is a need and what it is about: a topic, a namespace, a tenant, or with none of them the cluster.
type Request struct {
	Need      Need
	Namespace naming.NamespaceName // of a tenant: only Tenant is set
	Topic     *naming.TopicName
	// Subscription, if set, is used or created. Whatever the need, the role must then also be allowed to consume with it.
	Subscription string
}

// OnTopic returns the request for a topic; subscription may be empty.
func OnTopic(need Need, name naming.TopicName, subscription string) Request {
	return Request{Need: need, Namespace: name.NamespaceName(), Topic: &name, Subscription: subscription}
}

func (r Request) lacking() string {
	switch {
	case r.Need == Superuser || r.Namespace.Tenant == "":
		return "is not in superUserRoles"
	case r.Need == TenantAdmin:
		return fmt.Sprintf("is not an admin of the tenant %.200q", r.Namespace.Tenant)
	case r.Need == Replicate:
		return fmt.Sprintf("is not an admin of the tenant %.200q, nor in replicatorRoles with the permission to produce",
			r.Namespace.Tenant)
	case r.Topic != nil:
		return fmt.Sprintf("has no permission to %s on %s", r.Need, r.Topic)
	}
	return fmt.Sprintf("has no permission to %s on the namespace %s", r.Need, r.Namespace)
}
