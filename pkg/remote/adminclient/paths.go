package adminclient

import (
	"net/url"
	"strings"

	"geminga/pkg/messaging/naming"
)

const root = "/admin/v2"

// escape writes a name so that it is the same whether it is decoded as a path or as a form's value.
func escape(name string) string {
	if name == "." || name == ".." { // else the path would be cleaned, and name something else
		return strings.Repeat("%2E", len(name))
	}
	return strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
}

func tenantPath(tenant string) string { return root + "/tenants/" + escape(tenant) }

func namespaceSegments(ns naming.NamespaceName) string {
	return escape(ns.Tenant) + "/" + escape(ns.Local())
}

func topicSegments(t naming.TopicName) string {
	return t.Domain + "/" + namespaceSegments(t.NamespaceName()) + "/" + escape(t.Local)
}

// NamespacePath is where the routes of a namespace begin.
func NamespacePath(ns naming.NamespaceName) string {
	return root + "/namespaces/" + namespaceSegments(ns)
}

// TopicPath is where the routes of a topic begin.
func TopicPath(t naming.TopicName) string { return root + "/" + topicSegments(t) }

// ScalablePath is the path of a scalable topic.
func ScalablePath(t naming.TopicName) string {
	return root + "/scalable/" + namespaceSegments(t.NamespaceName()) + "/" + escape(t.Local)
}

// ScalableSubscriptionPath follows a ScalablePath.
func ScalableSubscriptionPath(subscription string) string {
	return "/subscriptions/" + escape(escape(subscription))
}

// subscriptionPath encodes the name twice, because brokers decode it twice.
func subscriptionPath(t naming.TopicName, subscription string) string {
	once := escape(subscription)
	return TopicPath(t) + "/subscription/" + escape(once)
}

func forced(force bool) string {
	if force {
		return "?force=true"
	}
	return ""
}

// Scope is a namespace or a topic: what has policies and permissions.
type Scope struct {
	Namespace naming.NamespaceName
	Topic     *naming.TopicName // nil: the namespace itself
}

func (s Scope) String() string {
	if s.Topic != nil {
		return s.Topic.String()
	}
	return s.Namespace.String()
}

// Path is where the routes of the scope begin.
func (s Scope) Path() string {
	if s.Topic != nil {
		return TopicPath(*s.Topic)
	}
	return NamespacePath(s.Namespace)
}
