package catalog

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/log/cursor"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/topic"
)

// Producers may find a new partition before consumers do, so it is created with the topic's subscriptions. Adding or deleting
// partitions records their names in partitioned.Inherit, and a new partition gets those that its first sibling still has. It does
// not copy all of the sibling's: a subscription may be meant for one partition, and would build up a backlog on the others.

// cursorsOfSibling returns the records of the subscriptions of the first other partition that is stored.
func (c *Catalog) cursorsOfSibling(ctx context.Context, partition naming.TopicName) ([]metadata.Item, error) {
	whole, stored := partition.Partitioned(), []int{0}
	ok, err := c.meta.Has(ctx, topic.Key(whole.WithPartition(0)))
	if err == nil && (!ok || partition.Partition == 0) {
		stored, err = c.StoredPartitions(ctx, whole)
		stored = slices.DeleteFunc(stored, func(i int) bool { return i == partition.Partition })
	}
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	return c.meta.List(ctx, metadata.CursorPrefix(topic.Key(whole.WithPartition(stored[0]))))
}

func cursorNames(cursors []metadata.Item) []string {
	names := make([]string, len(cursors))
	for i := range cursors {
		names[i], _ = metadata.CursorName(cursors[i].Key)
	}
	return sortedSet(names)
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// recordSubscriptions notes the subscriptions that a partitioned topic has now.
func (c *Catalog) recordSubscriptions(ctx context.Context, whole naming.TopicName, p *partitioned) error {
	cursors, err := c.cursorsOfSibling(ctx, whole)
	p.Inherit = cursorNames(cursors)
	return err
}

// BeforeDeletion records the subscriptions that a partition shares with its first sibling, so that it gets them back if it is
// created again. It refuses a part of a scalable topic.
func (c *Catalog) BeforeDeletion(ctx context.Context, name naming.TopicName) error {
	if err := c.Scalable.CheckNotPart(ctx, name); err != nil || name.Partition < 0 {
		return err
	}
	if p, err := c.partitioned(ctx, name.Partitioned()); err != nil || !p.has(name.Partition) || p.deleting() {
		return err
	}
	own, err := c.meta.List(ctx, metadata.CursorPrefix(topic.Key(name)))
	if err != nil || len(own) == 0 {
		return err
	}
	theirs, err := c.cursorsOfSibling(ctx, name)
	if err != nil {
		return err
	}
	_, err = c.editPartitioned(ctx, name.Partitioned(), func(p *partitioned) error {
		p.Inherit = sortedSet(slices.Concat(p.Inherit, cursorNames(cursorsNamed(theirs, cursorNames(own)))))
		return nil
	})
	return err
}

func (c *Catalog) inheritedCursors(ctx context.Context, r topicRecords) ([]metadata.Item, error) {
	if len(r.parent.Inherit) == 0 {
		return nil, nil
	}
	cursors, err := c.cursorsOfSibling(ctx, r.name)
	return cursorsNamed(cursors, r.parent.Inherit), err
}

// cursorsNamed returns the cursors that have one of the sorted names.
func cursorsNamed(cursors []metadata.Item, names []string) []metadata.Item {
	return slices.DeleteFunc(slices.Clone(cursors), func(cursor metadata.Item) bool {
		name, _ := metadata.CursorName(cursor.Key)
		_, found := slices.BinarySearch(names, name)
		return !found
	})
}

// SubscriptionsOfPartitions returns the names of the durable subscriptions of a topic with n partitions, sorted. Those of
// replicators are left out.
func (c *Catalog) SubscriptionsOfPartitions(ctx context.Context, name naming.TopicName, n int) ([]string, error) {
	prefix := strings.TrimSuffix(metadata.CursorPrefix(topic.Key(name.WithPartition(0))), "0/")
	cursors, err := c.meta.List(ctx, prefix)
	return cursorNames(slices.DeleteFunc(cursors, func(item metadata.Item) bool {
		index, _, _ := strings.Cut(item.Key[len(prefix):], "/")
		i, _ := strconv.Atoi(index)
		alike := index != strconv.Itoa(i) || i < 0 || i >= n // another topic whose name begins alike
		return alike || cursor.IsReplicators(item)
	})), err
}
