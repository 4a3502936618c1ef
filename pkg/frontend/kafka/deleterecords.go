package kafka

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// DeleteRecords moves the start of partitions forward, at their leaders.
func handleDeleteRecords(ctx context.Context, c *client, req *kmsg.DeleteRecordsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, adminPatience)
	defer cancel()
	var keys []partitionKey
	var offsets []int64
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			keys, offsets = append(keys, partitionKey{topicRef{name: t.Topic}, p.Partition}), append(offsets, p.Offset)
		}
	}
	results := make([]kmsg.DeleteRecordsResponseTopicPartition, len(keys))
	confirmOwner := c.front.confirmOwner(ctx)
	c.openPartitions(ctx, keys, authz.DeleteRecords, func(i int, p openPartition, err error) {
		var start int64
		if err == nil {
			err = confirmOwner(&p)
		}
		if err == nil {
			old, _ := p.start(ctx) // if that fails, so does the deletion
			resource := c.front.partitionResource(keys[i].topic.name, keys[i].index)
			audit.NoteChange(ctx, audit.Change{Resource: resource, Old: strconv.FormatInt(old, 10)})
			start, err = p.deleteRecords(ctx, offsets[i])
			c.front.trims.tell(p.loaded.FullName)
		}
		if err != nil {
			start = -1
		}
		results[i] = kmsg.DeleteRecordsResponseTopicPartition{Partition: keys[i].index, LowWatermark: start, ErrorCode: codeOf(err)}
	})
	resp := kmsg.NewPtrDeleteRecordsResponse()
	for _, t := range req.Topics {
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: results[:len(t.Partitions)]})
		results = results[len(t.Partitions):]
	}
	return resp
}

var errOnlyCompacted = errors.New("records can be deleted only where cleanup.policy has delete")

func (p *openPartition) deleteRecords(ctx context.Context, before int64) (start int64, _ error) {
	if k := p.loaded.Policies().Kafka; k != nil && k.NeedsKeys && !k.KeysExpire {
		return 0, errOnlyCompacted
	}
	if p.mark().Closed == kafkaimport.Stopped {
		return 0, errRollingBack
	}
	return jobs.Await(ctx, "delete records", func(done func(int64, error)) {
		p.loaded.Exec.PostFunc(func() { p.loaded.Topic.Kafka().DeleteRecords(before, done) })
	})
}
