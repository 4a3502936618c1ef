package kafka

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// commitByIDSince is the version from which OffsetCommit and OffsetFetch name topics by their ids.
const commitByIDSince = 10

// OffsetCommit stores the offsets that have no fault of their own, all of them or none.
func handleOffsetCommit(ctx context.Context, c *client, req *kmsg.OffsetCommitRequest) kmsg.Response {
	return commitOffsets(ctx, c, req, 0, func(commit group.Commit) int16 {
		return c.groupCode(c.front.groups.Commit(ctx, c.groupCaller(), commit))
	})
}

// commitOffsets answers each partition with refusal, unless that is 0.
func commitOffsets(
	ctx context.Context, c *client, req *kmsg.OffsetCommitRequest, refusal int16, store func(group.Commit) int16,
) *kmsg.OffsetCommitResponse {
	refusal = cmp.Or(refusal, c.groupCode(0, c.authorize(ctx, authz.Request{Need: authz.UseGroup, Name: req.Group})))
	commit := group.Commit{
		Member:    group.Member{Group: req.Group, ID: req.MemberID, InstanceID: orEmpty(req.InstanceID), Generation: req.Generation},
		Retention: time.Duration(min(max(req.RetentionTimeMillis, 0), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond,
		Known:     group.Topics{},
	}
	resp := kmsg.NewPtrOffsetCommitResponse()
	ref := func(i int) topicRef {
		return refIn(req.Version >= commitByIDSince, req.Topics[i].Topic, req.Topics[i].TopicID)
	}
	for i, topic := range c.consumableTopics(ctx, reading(req.Group), len(req.Topics), ref) {
		t := &req.Topics[i]
		name := cmp.Or(t.Topic, c.front.shownName(topic.Name))
		answer := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			code := cmp.Or(refusal, c.offsetCode(topic, p.Partition))
			if code == 0 && len(orEmpty(p.Metadata)) > group.MaxOffsetMetadata {
				code = int16(group.OffsetMetadataTooLarge)
			}
			if code == 0 {
				commit.Known[name] = topic.Topic
				commit.Offsets = append(commit.Offsets, group.Offset{
					Topic: topic.Name, TopicID: topic.ID, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch,
					Metadata: orEmpty(p.Metadata),
				})
			}
			answer.Partitions = append(answer.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, answer)
	}
	if len(commit.Offsets) == 0 {
		return resp
	}
	code := store(commit)
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			t.Partitions[i].ErrorCode = cmp.Or(t.Partitions[i].ErrorCode, code)
		}
	}
	return resp
}
