package restore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// Errors that the caller can mend.
var (
	ErrBadScope = errors.New("the restore is refused")
	ErrNothing  = errors.New("the backup has nothing of that name")
	ErrInTheWay = errors.New("the restore would overwrite something")
)

// Request says what to restore.
type Request struct {
	// Only is a tenant, a namespace or a persistent or scalable topic, by its full name. If it is empty, the whole cluster is
	// restored.
	Only string `json:"only,omitempty"`
	// As is another name for it.
	As string `json:"as,omitempty"`
	// SkipExisting leaves the topics that exist. Otherwise one of them makes the restore fail.
	SkipExisting bool `json:"skipExisting,omitempty"`
	// WithReplication keeps the policies and the backlogs of geo-replication, so that other clusters get messages at once.
	WithReplication bool `json:"withReplication,omitempty"`
	// OffsetGap is the most offsets that any partition can have given out after the backup. New records begin so far after the
	// backup's end. If it is nil, they begin at the clock; see package kafkaoffset.
	OffsetGap *int64 `json:"offsetGap,omitempty"`
}

// path is a tenant, its namespace and a topic in that, as far as they are given, as keys have them but not escaped.
type path []string

func parsePath(text string) (path, error) {
	switch {
	case text == "":
		return nil, nil
	case !strings.Contains(text, "/"):
		_, err := naming.ParseNamespaceName(text + "/default")
		return path{text}, err
	case !strings.Contains(text, "://"):
		ns, err := naming.ParseNamespaceName(text)
		return path{ns.Tenant, ns.Local()}, err
	}
	name, _, err := naming.ParseAnyName(text)
	if err == nil && (!name.IsPersistent() || name.Partitioned() != name) {
		err = fmt.Errorf("%s must be a whole persistent or scalable topic", name)
	}
	return path{name.Tenant, name.NamespaceName().Local(), name.Local}, err
}

// scope is a Request that has been read.
type scope struct{ from, to path }

func (r *Request) scope() (scope, error) {
	from, badFrom := parsePath(r.Only)
	to, badTo := parsePath(cmp.Or(r.As, r.Only))
	switch err := cmp.Or(badFrom, badTo); {
	case err != nil:
		return scope{}, fmt.Errorf("%w: %w", ErrBadScope, err)
	case len(from) != len(to):
		return scope{}, fmt.Errorf("%w: a tenant becomes a tenant, a namespace a namespace, and a topic a topic", ErrBadScope)
	case r.WithReplication && !slices.Equal(from, to):
		return scope{}, fmt.Errorf("%w: what gets another name cannot keep its replication", ErrBadScope)
	case r.OffsetGap != nil && (*r.OffsetGap < 0 || *r.OffsetGap > kafkaoffset.MaxGapChoice):
		return scope{}, fmt.Errorf("%w: the gap in offsets must be between 0 and %d", ErrBadScope, int64(kafkaoffset.MaxGapChoice))
	case r.SkipExisting && len(from) == 0:
		return scope{}, fmt.Errorf("%w: a whole cluster cannot be restored beside topics that exist", ErrBadScope)
	}
	return scope{from, to}, nil
}

// Check refuses a request that no backup could satisfy.
func (r *Request) Check() error {
	_, err := r.scope()
	return err
}

func (s scope) whole() bool { return len(s.from) == 0 }

func (s scope) renames() bool { return !slices.Equal(s.from, s.to) }

// rename returns the new name of something that is in the scope or that contains it, or false.
func (s scope) rename(p path) (path, bool) {
	n := min(len(p), len(s.from))
	if !slices.Equal(p[:n], s.from[:n]) {
		return nil, false
	}
	return slices.Concat(s.to[:n], p[n:]), true
}

// partsOf returns the names in a key below a prefix, if there are n of them.
func partsOf(key, prefix string, n int) (path, bool) {
	rest, ok := strings.CutPrefix(key, prefix)
	parts := strings.Split(rest, "/")
	for i := 0; ok && i < len(parts); i++ {
		parts[i], ok = metadata.Unescape(parts[i])
	}
	return parts, ok && len(parts) == n
}

// topicOf returns the name in the parts of a key: tenant, namespace, domain and topic.
func topicOf(parts path) (naming.TopicName, error) {
	ns, err := naming.ParseNamespaceName(parts[0] + "/" + parts[1])
	name := naming.TopicName{Domain: parts[2], Tenant: ns.Tenant, Cluster: ns.Cluster, Namespace: ns.Namespace}
	return name.WithLocal(parts[3]), err
}

// renameTopic is rename for a topic or a partition.
func (s scope) renameTopic(name naming.TopicName) (naming.TopicName, bool) {
	p, ok := s.rename(path{name.Tenant, name.NamespaceName().Local(), name.Partitioned().Local})
	if !ok || len(s.from) == 3 && !name.IsPersistent() {
		return name, false
	}
	renamed, err := topicOf(path{p[0], p[1], name.Domain, p[2] + strings.TrimPrefix(name.Local, name.Partitioned().Local)})
	return renamed, err == nil
}
