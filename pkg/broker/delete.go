package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
	"geminga/pkg/schema"
)

// ErrPartitioned says that a request is for topics without partitions.
var ErrPartitioned = errors.New("topic is partitioned")

// DeleteTopic removes a topic without partitions, or one partition, with messages and subscriptions. Connected producers
// and consumers are topic.ErrInUse, unless forced: then they are closed, and a topic that cannot be opened goes, too. A client that
// is still there may make a new one.
func (d Directory) DeleteTopic(ctx context.Context, name protocol.TopicName, force bool) error {
	if ok, err := d.isThere(ctx, name); !ok {
		n, unknown := d.Partitions(ctx, name)
		if n > 0 {
			return fmt.Errorf("%s: %w", name, ErrPartitioned)
		}
		return cmp.Or(err, unknown, fmt.Errorf("%s: %w", name, errNoSuchTopic))
	}
	if err := d.beforeDeletion(ctx, name); err != nil {
		return err
	}
	if !force || !name.IsPersistent() {
		err := d.change(ctx, name, func(h *hosted, done func(error)) { d.server.topics.remove(h, force, done) })
		if err == nil && !name.IsPersistent() && name.Partition < 0 {
			err = d.deletePolicies(ctx, name)
		}
		return err
	}
	b, err := d.take(ctx, name)
	if err != nil {
		return err
	}
	_, err = await(ctx, "delete "+name.String(), func(done func(struct{}, error)) {
		d.server.topics.erase(name, b, func(err error) { done(struct{}{}, err) })
	})
	return err
}

// afterDeletion removes the schema and the policies of a deleted topic, before anybody can create it again.
func (d Directory) afterDeletion(ctx context.Context, name protocol.TopicName) error {
	if !name.IsPersistent() && name.Partition >= 0 {
		if n, err := d.Partitions(ctx, name.Partitioned()); err != nil || n > 0 {
			return err // the other partitions need the schema
		}
	}
	// The persistent and the non-persistent topic of a name share a schema, and so do topics that are named like partitions.
	namesake := name.Partitioned()
	namesake.Domain = protocol.Persistent
	if err := d.checkTopic(ctx, namesake); !errors.Is(err, errNoSuchTopic) {
		return err
	}
	return d.deleteSchemaAndPolicies(ctx, namesake)
}

// deleteSchemaAndPolicies keeps them as long as a topic that is named like a partition is stored: its messages may need them.
func (d Directory) deleteSchemaAndPolicies(ctx context.Context, name protocol.TopicName) error {
	if stored, err := d.StoredPartitions(ctx, name); err != nil || len(stored) > 0 {
		return err
	}
	if _, err := d.server.schemas.Delete(ctx, schema.IDOf(name), true); err != nil {
		return err
	}
	return d.deletePolicies(ctx, name)
}

func (d Directory) deletePolicies(ctx context.Context, name protocol.TopicName) error {
	has, err := d.has(ctx, policiesKey(name))
	if has {
		_, err = d.commit(ctx, metadata.Txn{}.Then(metadata.Delete(policiesKey(name))))
	}
	return err
}
