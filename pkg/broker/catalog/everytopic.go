package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/layout"
	"geminga/pkg/topics/topic"
)

// TopicRecords is what the metadata says of topics, open or not.
type TopicRecords struct {
	Stored     map[naming.TopicName][]byte // the lists of ledgers of persistent topics, partitions and segments
	Partitions map[naming.TopicName]int
	Segments   map[naming.TopicName]int // the active ones of scalable topics
}

// EveryTopic reads the records of all topics of the cluster.
func (tl *TopicLists) EveryTopic(ctx context.Context) (TopicRecords, error) {
	stored, err := tl.meta.List(ctx, metadata.TopicsPrefix)
	if err != nil {
		return TopicRecords{}, err
	}
	partitioned, err := tl.meta.List(ctx, metadata.PartitionedPrefix)
	scalable, unlisted := tl.meta.List(ctx, metadata.ScalablePrefix)
	return recordsIn(stored, partitioned, scalable), cmp.Or(err, unlisted)
}

// OneTopic reads the records of a topic that is no partition, and of its partitions and segments.
func (tl *TopicLists) OneTopic(ctx context.Context, name naming.TopicName) (TopicRecords, error) {
	partitions, err := tl.meta.List(ctx, strings.TrimSuffix(topic.Key(name.WithPartition(0)), "0"))
	if err != nil {
		return TopicRecords{}, err
	}
	own, badOwn := tl.meta.Get(ctx, topic.Key(name))
	count, badCount := tl.meta.Get(ctx, partitionedKey(name))
	own.Key, count.Key = topic.Key(name), partitionedKey(name)
	var scalable, segments []metadata.Item
	if record, bad := tl.meta.Get(ctx, scalableKey(name)); bad != nil {
		err = bad
	} else if record.Version != 0 && name.IsPersistent() {
		record.Key = scalableKey(name)
		scalable = append(scalable, record)
		segments, err = tl.meta.List(ctx, segmentsPrefix(name))
	}
	return recordsIn(append(append(partitions, own), segments...), []metadata.Item{count}, scalable), cmp.Or(badOwn, badCount, err)
}

func recordsIn(stored, counts, scalable []metadata.Item) TopicRecords {
	r := TopicRecords{
		make(map[naming.TopicName][]byte, len(stored)), make(map[naming.TopicName]int, len(counts)), map[naming.TopicName]int{},
	}
	for _, item := range scalable {
		name, ok := scalableAt(item.Key)
		if record, err := layout.Decode(item.Value); ok && err == nil {
			r.Segments[name] = len(record.Active())
		}
	}
	for _, item := range stored {
		if name, ok := topicAt(item.Key); ok && item.Version != 0 {
			r.Stored[name] = item.Value
		}
	}
	for _, item := range counts {
		var p partitioned
		name, ok := topicAt(metadata.TopicsPrefix + strings.TrimPrefix(item.Key, metadata.PartitionedPrefix))
		if ok && json.Unmarshal(item.Value, &p) == nil && p.Partitions > 0 {
			r.Partitions[name] = int(p.Partitions)
		}
	}
	return r
}

// topicAt is the inverse of topic.Key.
func topicAt(key string) (naming.TopicName, bool) {
	tenant, namespace, domain, local, ok := metadata.ParseTopicKey(key)
	ns, err := naming.ParseNamespaceName(tenant + "/" + namespace)
	return naming.TopicName{
		Domain: domain, Tenant: ns.Tenant, Cluster: ns.Cluster, Namespace: ns.Namespace,
	}.WithLocal(local), ok && err == nil
}
