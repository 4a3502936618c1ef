package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/security/authz"
)

// OffsetForLeaderEpoch tells where an epoch has ended. Nothing that a client has seen is ever truncated, so for every epoch
// that is the end of the partition.
func handleOffsetForLeaderEpoch(ctx context.Context, c *fetcher, req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	confirmOwner := c.front.confirmOwner(ctx)
	for _, t := range req.Topics {
		keys := make([]partitionKey, len(t.Partitions))
		for i, p := range t.Partitions {
			keys[i] = partitionKey{topicRef{name: t.Topic}, p.Partition}
		}
		readers, errs := c.openReaders(ctx, keys, authz.DescribeOffsets)
		out := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for i, p := range t.Partitions {
			result := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			if errs[i] == nil {
				errs[i] = confirmOwner(&readers[i].openPartition)
			}
			result.Partition, result.ErrorCode = p.Partition, codeOf(errs[i])
			if errs[i] == nil {
				result.LeaderEpoch, result.EndOffset = p.LeaderEpoch, readers[i].log.End()
			}
			out.Partitions = append(out.Partitions, result)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
