package keyspace

import (
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// Path names an owner: a tenant, a namespace of that tenant, or a topic in that namespace. It has one to three unescaped names.
type Path []string

// PathOf returns the path of a topic or a partition.
func PathOf(n naming.TopicName) Path { return Path{n.Tenant, n.NamespaceName().Local(), n.Local} }

func (p Path) String() string { return strings.Join(p, "/") }

// Namespace returns the namespace of a path with at least two names.
func (p Path) Namespace() (naming.NamespaceName, error) {
	return naming.ParseNamespaceName(p[:2].String())
}

// Topic returns the persistent topic of a path with three names.
func (p Path) Topic() (naming.TopicName, error) { return topicAt(p, naming.Persistent) }

func topicAt(p Path, domain string) (naming.TopicName, error) {
	ns, err := p.Namespace()
	name := naming.TopicName{Domain: domain, Tenant: ns.Tenant, Cluster: ns.Cluster, Namespace: ns.Namespace}
	return name.WithLocal(p[2]), err
}

// PathIn returns the names in a key below a prefix, if there are n of them.
func PathIn(key, prefix string, n int) (Path, bool) {
	rest, ok := strings.CutPrefix(key, prefix)
	parts := strings.Split(rest, "/")
	for i := 0; ok && i < len(parts); i++ {
		parts[i], ok = metadata.Unescape(parts[i])
	}
	return parts, ok && len(parts) == n
}

// Scope is what a restore takes from a backup, and the name that it gets. Both paths are empty for the whole cluster.
type Scope struct{ From, To Path }

// Whole reports whether the whole cluster is restored.
func (s Scope) Whole() bool { return len(s.From) == 0 }

// Renames reports whether something gets another name.
func (s Scope) Renames() bool { return !slices.Equal(s.From, s.To) }

// Rename returns the new name of something that is in the scope or that contains it, or false.
func (s Scope) Rename(p Path) (Path, bool) {
	n := min(len(p), len(s.From))
	if !slices.Equal(p[:n], s.From[:n]) {
		return nil, false
	}
	return slices.Concat(s.To[:n], p[n:]), true
}

// RenameTopic is Rename for a topic or a partition.
func (s Scope) RenameTopic(name naming.TopicName) (naming.TopicName, bool) {
	whole := name.Partitioned()
	p, ok := s.Rename(PathOf(whole))
	if !ok || len(s.From) == 3 && !name.IsPersistent() {
		return name, false
	}
	p[2] += strings.TrimPrefix(name.Local, whole.Local)
	renamed, err := topicAt(p, name.Domain)
	return renamed, err == nil
}
