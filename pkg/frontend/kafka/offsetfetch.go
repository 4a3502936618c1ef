package kafka

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// OffsetFetch serves a list of groups from version 8 on. An older request is served as a list of one.
func handleOffsetFetch(ctx context.Context, c *conn, req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetFetchResponse()
	if req.Version >= 8 {
		for i := range req.Groups {
			resp.Groups = append(resp.Groups, c.fetchOffsets(ctx, &req.Groups[i], req.RequireStable))
		}
		return resp
	}
	asked := kmsg.OffsetFetchRequestGroup{Group: req.Group, MemberEpoch: -1}
	if req.Topics != nil || req.Version < 2 {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range req.Topics {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	answer := c.fetchOffsets(ctx, &asked, req.RequireStable)
	if resp.ErrorCode = answer.ErrorCode; answer.ErrorCode != 0 && req.Version < 2 { // it has errors only for partitions
		for _, t := range asked.Topics {
			answer.Topics = append(answer.Topics, offsetsIn(t, nil, answer.ErrorCode))
		}
	}
	for _, t := range answer.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// fetchOffsets answers null topics with all that the group has. With stable, the client must ask again for a partition whose
// offset a transaction may still change.
func (c *conn) fetchOffsets(ctx context.Context, req *kmsg.OffsetFetchRequestGroup, stable bool) kmsg.OffsetFetchResponseGroup {
	resp := kmsg.OffsetFetchResponseGroup{Group: req.Group}
	from := group.Member{Group: req.Group, ID: orEmpty(req.MemberID), Generation: req.MemberEpoch}
	offsets, code, err := c.front.groups.Offsets(ctx, c.groupCaller(), from)
	if resp.ErrorCode = c.groupCode(code, err); resp.ErrorCode != 0 {
		return resp
	}
	byTopic := offsetsByTopic(offsets, stable)
	if req.Topics == nil {
		for _, name := range slices.Sorted(maps.Keys(byTopic)) {
			all := kmsg.OffsetFetchRequestGroupTopic{Topic: c.front.shownName(name), Partitions: slices.Sorted(maps.Keys(byTopic[name]))}
			resp.Topics = append(resp.Topics, offsetsIn(all, byTopic[name], 0))
		}
	}
	for _, t := range req.Topics {
		switch name, err := c.consumableName(ctx, t.Topic, req.Group); {
		case err == nil:
			resp.Topics = append(resp.Topics, offsetsIn(t, byTopic[name.String()], 0))
		case errors.Is(err, errBadName):
			resp.Topics = append(resp.Topics, offsetsIn(t, nil, 0))
		case errors.Is(err, authz.ErrDenied):
			resp.Topics = append(resp.Topics, offsetsIn(t, nil, codeTopicNotAuthorized))
		default:
			return kmsg.OffsetFetchResponseGroup{Group: req.Group, ErrorCode: c.groupCode(0, err)}
		}
	}
	return resp
}

// fetchedOffset is the answer for one partition.
type fetchedOffset struct {
	group.Offset
	code int16
}

func offsetsByTopic(offsets coordinator.Offsets, stable bool) map[string]map[int32]fetchedOffset {
	byTopic := map[string]map[int32]fetchedOffset{}
	put := func(o group.Offset, f fetchedOffset) {
		if byTopic[o.Topic] == nil {
			byTopic[o.Topic] = map[int32]fetchedOffset{}
		}
		byTopic[o.Topic][o.Partition] = f
	}
	for _, o := range offsets.Committed {
		put(o, fetchedOffset{Offset: o})
	}
	for _, o := range offsets.Pending {
		if stable {
			put(o, fetchedOffset{group.Offset{Offset: -1, LeaderEpoch: -1}, codeUnstableOffset})
		}
	}
	return byTopic
}

// offsetsIn answers -1 for a partition without a commit, which is no error.
func offsetsIn(asked kmsg.OffsetFetchRequestGroupTopic, stored map[int32]fetchedOffset, code int16) kmsg.OffsetFetchResponseGroupTopic {
	topic := kmsg.OffsetFetchResponseGroupTopic{Topic: asked.Topic}
	for _, p := range asked.Partitions {
		o, ok := stored[p]
		if !ok {
			o.Offset.Offset, o.LeaderEpoch = -1, -1
		}
		topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
			Partition: p, Offset: o.Offset.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: &o.Metadata, ErrorCode: cmp.Or(code, o.code),
		})
	}
	return topic
}
