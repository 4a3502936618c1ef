package restore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/messaging/naming"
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

func parsePath(text string) (keyspace.Path, error) {
	switch {
	case text == "":
		return nil, nil
	case !strings.Contains(text, "/"):
		_, err := naming.ParseNamespaceName(text + "/default")
		return keyspace.Path{text}, err
	case !strings.Contains(text, "://"):
		ns, err := naming.ParseNamespaceName(text)
		return keyspace.Path{ns.Tenant, ns.Local()}, err
	}
	name, _, err := naming.ParseAnyName(text)
	if err == nil && (!name.IsPersistent() || name.Partitioned() != name) {
		err = fmt.Errorf("%s must be a whole persistent or scalable topic", name)
	}
	return keyspace.Path{name.Tenant, name.NamespaceName().Local(), name.Local}, err
}

func (r *Request) scope() (keyspace.Scope, error) {
	from, badFrom := parsePath(r.Only)
	to, badTo := parsePath(cmp.Or(r.As, r.Only))
	switch err := cmp.Or(badFrom, badTo); {
	case err != nil:
		return keyspace.Scope{}, fmt.Errorf("%w: %w", keyspace.ErrBadScope, err)
	case len(from) != len(to):
		return keyspace.Scope{}, fmt.Errorf("%w: a tenant becomes a tenant, a namespace a namespace, and a topic a topic", keyspace.ErrBadScope)
	case r.WithReplication && !slices.Equal(from, to):
		return keyspace.Scope{}, fmt.Errorf("%w: what gets another name cannot keep its replication", keyspace.ErrBadScope)
	case r.OffsetGap != nil && (*r.OffsetGap < 0 || *r.OffsetGap > kafkaoffset.MaxGapChoice):
		return keyspace.Scope{}, fmt.Errorf("%w: the gap in offsets must be between 0 and %d", keyspace.ErrBadScope, int64(kafkaoffset.MaxGapChoice))
	case r.SkipExisting && len(from) == 0:
		return keyspace.Scope{}, fmt.Errorf("%w: a whole cluster cannot be restored beside topics that exist", keyspace.ErrBadScope)
	}
	return keyspace.Scope{From: from, To: to}, nil
}

// Check refuses a request that no backup could satisfy.
func (r *Request) Check() error {
	_, err := r.scope()
	return err
}
