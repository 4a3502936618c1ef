package broker

import (
	"cmp"
	"context"
	"errors"

	"geminga/pkg/metadata"
	"geminga/pkg/protocol"
)

// A non-persistent topic exists while it is open. Only the number of its partitions, its policies and its schema are stored.

func (d Directory) createNonPersistent(ctx context.Context, name protocol.TopicName) error {
	if err := d.checkTopic(ctx, name); !errors.Is(err, errNoSuchTopic) {
		return cmp.Or(err, ErrTopicExists)
	}
	b, err := d.take(ctx, name)
	if err == nil {
		_, err = await(ctx, "create "+name.String(), func(done func(*hosted, error)) { d.server.topics.open(name, b, done) })
	}
	return err
}

// mayOpenNonPersistent refuses a name that the consumers of a partitioned topic do not listen to.
func (d Directory) mayOpenNonPersistent(ctx context.Context, name protocol.TopicName) error {
	r, err := d.topicRecords(ctx, name)
	if err == nil && r.whole.deleting() {
		err = errDeleting
	}
	return cmp.Or(err, r.stranded())
}

// nonPersistentPartitioned returns the full names of those of a namespace.
func (d Directory) nonPersistentPartitioned(ctx context.Context, ns protocol.NamespaceName) (names []string, err error) {
	prefix := metadata.PartitionedTopicPrefix(ns.Tenant, ns.Local(), protocol.NonPersistent)
	items, err := d.items(ctx, prefix)
	for _, item := range items {
		if local, ok := metadata.Unescape(item.Key[len(prefix):]); ok {
			names = append(names, protocol.NonPersistent+"://"+ns.String()+"/"+local)
		}
	}
	return names, err
}
