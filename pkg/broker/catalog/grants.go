package catalog

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"reflect"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Permissions on a topic go with it, wherever they are stored: a later topic of the same name may belong to somebody else. So does
// the mark of geminga apply.

func dropGrants(p *policy.Policies) { p.Permissions, p.Declared = policy.Permissions{}, nil }

// revokeGrants removes all permissions on a topic, and keeps its other policies.
func (c *Catalog) revokeGrants(ctx context.Context, name naming.TopicName) error {
	err := c.editGrants(ctx, policiesKey(name), dropGrants)
	return cmp.Or(err, c.revokeGrantsInNamespace(ctx, name))
}

// revokeLeftGrants is called before a topic is created, in case the deletion of its predecessor was cut short.
func (c *Catalog) revokeLeftGrants(ctx context.Context, name naming.TopicName) error {
	if left := c.policies.record(policiesKey(name)); len(left.Permissions.Roles) == 0 && left.Declared == nil {
		return nil
	}
	item, err := c.meta.Get(ctx, policiesKey(name)) // read first: a topic that is created later gets its grants in a later version
	if err != nil {
		return err
	}
	if err := c.CheckTopic(ctx, name); !errors.Is(err, ErrNoSuchTopic) {
		return err
	}
	return c.putGrants(ctx, policiesKey(name), item, dropGrants)
}

// revokeGrantsInNamespace removes those that the namespace was created with.
func (c *Catalog) revokeGrantsInNamespace(ctx context.Context, name naming.TopicName) error {
	return c.editGrants(ctx, namespaceKey(name.NamespaceName()), func(p *policy.Policies) {
		maps.DeleteFunc(p.Permissions.Topics, func(text string, _ policy.Map[[]string]) bool {
			granted, err := naming.ParseTopicName(text)
			return err == nil && granted.Partitioned() == name
		})
	})
}

func (c *Catalog) editGrants(ctx context.Context, key string, edit func(*policy.Policies)) error {
	return c.meta.Retry(ctx, func(ctx context.Context) error {
		item, err := c.meta.Get(ctx, key)
		if err != nil {
			return err
		}
		return c.putGrants(ctx, key, item, edit)
	})
}

// putGrants changes the permissions in a record of policies. It writes nothing if they stay the same.
func (c *Catalog) putGrants(ctx context.Context, key string, item metadata.Item, edit func(*policy.Policies)) error {
	r, err := decodeNamespace(item)
	before, bad := policy.Decode(r.fields[fieldPolicies])
	p, _ := policy.Decode(r.fields[fieldPolicies])
	edit(&p)
	if cmp.Or(err, bad) != nil || reflect.DeepEqual(before, p) {
		return cmp.Or(err, bad)
	}
	r.fields[fieldPolicies], err = withPolicies(r.fields[fieldPolicies], p)
	if err != nil {
		return err
	}
	return c.meta.Put(ctx, key, r.version, r.fields, metastore.ErrConflict)
}
