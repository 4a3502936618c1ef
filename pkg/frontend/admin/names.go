package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
)

// Names in paths mean what Pulsar takes them for. A topic is decoded as a form's value is: + is a space, %2B a plus. A
// subscription is decoded twice, first as a path and then so, because the admin clients encode it twice.

// pathDomain is the path value that says whether a topic is persistent.
const pathDomain = "domain"

// normalize drops a slash at the end of one of Pulsar's paths. It also escapes what the client has left raw: else
// URL.EscapedPath would encode the decoded path anew, in which + and %2B are the same.
func normalize(u *url.URL) {
	if !strings.HasPrefix(u.Path, "/admin/") && !strings.HasPrefix(u.Path, "/lookup/") {
		return
	}
	if u.RawPath == "" || strings.HasSuffix(u.RawPath, "/") {
		u.Path, u.RawPath = strings.TrimSuffix(u.Path, "/"), strings.TrimSuffix(u.RawPath, "/")
	}
	var escaped strings.Builder
	for i := range len(u.RawPath) {
		c := u.RawPath[i : i+1]
		if c != "/" && c != "%" {
			c = url.PathEscape(c)
		}
		escaped.WriteString(c)
	}
	u.RawPath = escaped.String()
}

func namespaceOf(r *http.Request) (naming.NamespaceName, error) {
	return naming.ParseNamespaceName(r.PathValue("tenant") + "/" + r.PathValue("namespace"))
}

// topicOf parses the topic that a path names.
func topicOf(r *http.Request) (naming.TopicName, error) {
	at := slices.Index(strings.Split(r.Pattern, "/"), "{topic}")
	parts := strings.Split(r.URL.EscapedPath(), "/")
	local, err := url.QueryUnescape(parts[at])
	if err != nil {
		return naming.TopicName{}, fmt.Errorf("%w: %w", naming.ErrBadTopicName, err)
	}
	domain := cmp.Or(r.PathValue(pathDomain), naming.Persistent)
	if parts[at-3] == naming.Segment {
		domain = naming.Segment
	}
	name, _, err := naming.ParseAnyName(domain + "://" + r.PathValue("tenant") + "/" + r.PathValue("namespace") + "/" + local)
	if err == nil && strings.HasPrefix(r.Pattern, pathScalable) {
		err = name.CheckScalable()
	}
	return name, err
}

// subscriptionOf is the subscription that a path names. One that cannot be decoded again, such as 100%, was encoded once.
func subscriptionOf(r *http.Request) string {
	once := r.PathValue("subscription")
	if twice, err := url.QueryUnescape(once); err == nil {
		return twice
	}
	return once
}

// escape writes a name so that it is the same whether it is decoded as a path or as a form's value.
func escape(name string) string {
	if name == "." || name == ".." { // else the router redirects to the cleaned path, which names something else
		return strings.Repeat("%2E", len(name))
	}
	return strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
}

// topicPath is the inverse of topicOf.
func topicPath(name naming.TopicName) string {
	return fmt.Sprintf("/admin/v2/%s/%s/%s/%s", name.Domain, escape(name.Tenant),
		escape(name.NamespaceName().Local()), escape(name.Local))
}

// subscriptionPath is the inverse of subscriptionOf, below a topicPath.
func subscriptionPath(subscription string) string {
	return "/subscription/" + escape(strings.ReplaceAll(escape(subscription), ".", "%2E"))
}
