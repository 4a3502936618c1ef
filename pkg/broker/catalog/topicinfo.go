package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/topic"
)

// TopicInfo is a persistent topic as a whole.
type TopicInfo struct {
	Name       naming.TopicName
	Partitions int // 0: it is not partitioned
	// CreatedAt tells it from earlier topics of its name. It is in Unix milliseconds, and 0 where that is not stored.
	CreatedAt int64
}

// ID is Kafka's id of the topic.
func (t TopicInfo) ID() [16]byte { return naming.KafkaTopicID(t.Name, t.CreatedAt) }

// createdAt reads the field that the record of a partitioned topic and a list of ledgers both have.
func createdAt(value []byte) int64 {
	var record struct{ CreatedAt int64 }
	_ = json.Unmarshal(value, &record) // a damaged record is reported when the topic is opened
	return record.CreatedAt
}

// Describe returns a persistent topic, or ErrNoSuchTopic. A partition is no topic here.
func (c *Catalog) Describe(ctx context.Context, name naming.TopicName) (TopicInfo, error) {
	if c.Scalable.Covers(name) {
		return TopicInfo{Name: name}, errScalable(name)
	}
	p, err := c.partitioned(ctx, name)
	if err != nil || p.version != 0 {
		return TopicInfo{name, int(p.Partitions), p.CreatedAt}, err
	}
	item, err := c.meta.Get(ctx, topic.Key(name))
	if err == nil && (item.Version == 0 || name.Partition >= 0) {
		err = fmt.Errorf("%s: %w", name, ErrNoSuchTopic)
	}
	return TopicInfo{name, 0, createdAt(item.Value)}, err
}

// DescribeAll returns the persistent topics of a namespace, sorted.
func (c *Catalog) DescribeAll(ctx context.Context, ns naming.NamespaceName) (all []TopicInfo, _ error) {
	set, isPartitioned := newTopicSet(ns), map[naming.TopicName]bool{}
	items, err := c.meta.List(ctx, set.partitionedPrefix)
	for _, item := range items {
		var p partitioned
		if name := set.template.WithLocal(nameBelow(set.partitionedPrefix, item)); json.Unmarshal(item.Value, &p) == nil {
			all, isPartitioned[name] = append(all, TopicInfo{name, int(p.Partitions), p.CreatedAt}), true
		}
	}
	unlisted := c.Lists.StoredTopics(ctx, ns, func(name naming.TopicName, value []byte) {
		if name.Partition < 0 && !isPartitioned[name] {
			all = append(all, TopicInfo{name, 0, createdAt(value)})
		}
	})
	all = slices.DeleteFunc(all, func(t TopicInfo) bool { return c.Scalable.Covers(t.Name) })
	slices.SortFunc(all, func(a, b TopicInfo) int { return strings.Compare(a.Name.Local, b.Name.Local) })
	return all, cmp.Or(err, unlisted)
}

// CreatePartitionsWith makes a partitioned topic for a client, together with its policies: there is no moment in which it takes
// messages without them.
func (c *Catalog) CreatePartitionsWith(ctx context.Context, name naming.TopicName, partitions int, p policy.Policies) error {
	if name.Partition >= 0 {
		return fmt.Errorf("%w: %s is named like a partition", naming.ErrBadTopicName, name)
	}
	policies, err := withPolicies(nil, p)
	if err := cmp.Or(p.Check(c.config.opts.ClusterName), err); err != nil {
		return err
	}
	record, err := json.Marshal(map[string]json.RawMessage{fieldPolicies: policies})
	if err != nil {
		return err
	}
	for err = metastore.ErrConflict; errors.Is(err, metastore.ErrConflict); {
		err = c.createPartitions(ctx, name, partitions, metadata.Put(policiesKey(name), record))
	}
	if err == nil {
		c.policies.awaitChange(ctx, policiesKey(name), 0)
	}
	return err
}

// ErrOffsetsInUse says that a single partition cannot be deleted.
var ErrOffsetsInUse = errors.New( //nolint:staticcheck // a name
	"Kafka's clients have used this partition, and its offsets must not begin again: truncate it, or delete the whole topic")

// CheckPartitionMayGo returns ErrOffsetsInUse for a partition that would come back under the same topic id and with the same
// offsets.
func (c *Catalog) CheckPartitionMayGo(ctx context.Context, name naming.TopicName) error {
	if name.Partition < 0 || !name.IsPersistent() {
		return nil
	}
	if p, err := c.partitioned(ctx, name.Partitioned()); err != nil || !p.has(name.Partition) || p.deleting() {
		return err
	}
	item, err := c.meta.Get(ctx, topic.Key(name))
	if err != nil || !managedledger.OffsetsInUse(item.Value) {
		return err
	}
	if r, err := c.Namespaces.namespace(ctx, name.NamespaceName()); err != nil || r.deleting() {
		return err
	}
	return fmt.Errorf("%s: %w", name, ErrOffsetsInUse)
}
