package authz

import (
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/acl"
)

// Request is a need and what it is about: a topic, a namespace, a tenant, a Name, or with none of them the cluster.
type Request struct {
	Need      Need
	Namespace naming.NamespaceName // of a tenant: only Tenant is set
	Topic     *naming.TopicName
	Name      string // of a group or a transactional id
	// Subject, if set, is one of the schema registry. An ACL on it for the Operation decides. Without one, the Need does.
	Subject string

	// Subscription, if set, is used or created. Whatever the need, the role must then also be allowed to consume with it.
	Subscription string
	// NoGroupACLs says that Subscription is a reader's, which stores nothing, or a group that is checked by another request.
	NoGroupACLs bool
	// Creates says that the topic is created if it is missing. It then takes CreateByUse too, which the broker checks.
	Creates bool
	// Operation, if set, is what ACLs call the request, in place of the Need's own operation. For a namespace or a tenant, it is
	// done to all their topics.
	Operation acl.Operation
	// OwnACLsOnly leaves out that an ACL on one type of resource can allow an operation on another.
	OwnACLsOnly bool
}

// OnTopic returns the request for a topic; subscription may be empty.
func OnTopic(need Need, name naming.TopicName, subscription string) Request {
	return Request{Need: need, Namespace: name.NamespaceName(), Topic: &name, Subscription: subscription}
}

// ToSubscribe returns the request of one of Pulsar's consumers, or of a reader, which is not durable.
func ToSubscribe(name naming.TopicName, subscription string, durable bool) Request {
	r := OnTopic(Consume, name, subscription)
	r.NoGroupACLs = !durable
	return r
}

// InGroup returns the request for a topic on which one of Kafka's groups is used. To the rules an empty name is no subscription
// at all, so the group of that name, which can hold offsets, takes the permission for every subscription.
func InGroup(need Need, name naming.TopicName, groupID string) Request {
	if groupID == "" && need != ConsumeReserved {
		need = ConsumeAll
	}
	r := OnTopic(need, name, groupID)
	r.NoGroupACLs = true
	return r
}

// Creating returns the request with Creates set, if it is about a topic.
func (r Request) Creating() Request {
	r.Creates = r.Topic != nil && !r.Topic.IsOfCoordinators()
	return r
}

// Resource names what a request is about, for the audit trail.
func (r Request) Resource() string {
	resource := "cluster"
	switch {
	case r.Subject != "":
		return "subject:" + r.Subject
	case r.Topic != nil:
		resource = "topic:" + r.Topic.String()
	case r.Need == UseTransactionalID || r.Need == DescribeTransactionalID:
		resource = "transactional-id:" + r.Name
	case r.Name != "":
		resource = "group:" + r.Name
	case r.Namespace.Namespace != "":
		resource = "namespace:" + r.Namespace.String()
	case r.Namespace.Tenant != "":
		resource = "tenant:" + r.Namespace.Tenant
	}
	if r.Subscription != "" {
		resource += " subscription:" + r.Subscription
	}
	return resource
}
