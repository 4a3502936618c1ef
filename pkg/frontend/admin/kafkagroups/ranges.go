package kafkagroups

import (
	"context"
	"fmt"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
)

// ParseTopic reads the name of a topic that a group can read.
func ParseTopic(text string) (naming.TopicName, error) {
	name, err := naming.ParseTopicName(text)
	if err == nil && (!name.IsPersistent() || name.Partition >= 0) {
		err = fmt.Errorf("%w: %s is not persistent, or is a partition", kafkaadmin.ErrInvalid, name)
	}
	return name, err
}

// PartitionRange is the offsets of one partition.
type PartitionRange struct {
	Partition int `json:"partition"`
	serving.OffsetRange
}

// Ranges returns the offsets of each partition of a topic, or of the one partition that is named. It checks no permission.
func (c *Cluster) Ranges(ctx context.Context, name naming.TopicName, millis *int64) ([]PartitionRange, error) {
	t, err := c.Topic(ctx, name.Partitioned())
	switch {
	case err != nil:
		return nil, err
	case name.Partition >= t.Partitions:
		return nil, fmt.Errorf("%s: %w", name, catalog.ErrNoSuchTopic)
	case name.Partition >= 0:
		return c.rangesOf(ctx, t, []int{name.Partition}, millis)
	}
	return c.rangesOf(ctx, t, allPartitions(t), millis)
}

// allPartitions counts a topic without partitions as partition 0.
func allPartitions(t catalog.TopicInfo) []int {
	all := make([]int, max(1, t.Partitions))
	for i := range all {
		all[i] = i
	}
	return all
}

func (c *Cluster) rangesOf(ctx context.Context, t catalog.TopicInfo, partitions []int, millis *int64) ([]PartitionRange, error) {
	ranges := make([]PartitionRange, len(partitions))
	err := jobs.Each(len(partitions), func(i int) (err error) {
		ranges[i].Partition = partitions[i]
		ranges[i].OffsetRange, err = c.rangeOf(ctx, t, partitions[i], millis)
		return err
	})
	return ranges, err
}

func (c *Cluster) rangeOf(ctx context.Context, t catalog.TopicInfo, partition int, millis *int64) (serving.OffsetRange, error) {
	var r serving.OffsetRange
	name := t.Name
	switch {
	case partition < 0 || partition >= max(1, t.Partitions):
		return r, fmt.Errorf("%w: %s has no partition %d", kafkaadmin.ErrInvalid, t.Name, partition)
	case t.Partitions > 0:
		name = name.WithPartition(partition)
	}
	err := c.patiently(ctx, func() (err error) {
		r, err = c.Range(ctx, name, millis)
		return err
	})
	return r, err
}
