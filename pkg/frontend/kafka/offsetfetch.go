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
func handleOffsetFetch(ctx context.Context, c *client, req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetFetchResponse()
	if req.Version >= 8 {
		for _, g := range distinct(req.Groups, func(g kmsg.OffsetFetchRequestGroup) string { return g.Group }) {
			resp.Groups = append(resp.Groups, fetchOffsets(ctx, c, &g, req.RequireStable, req.Version >= commitByIDSince))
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
	answer := fetchOffsets(ctx, c, &asked, req.RequireStable, false)
	resp.ErrorCode = answer.ErrorCode
	if answer.ErrorCode != 0 && req.Version < 2 { // it has errors only for partitions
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
func fetchOffsets(
	ctx context.Context, c *client, req *kmsg.OffsetFetchRequestGroup, stable, byID bool,
) kmsg.OffsetFetchResponseGroup {
	resp := kmsg.OffsetFetchResponseGroup{Group: req.Group}
	from := group.Member{Group: req.Group, ID: orEmpty(req.MemberID), Generation: req.MemberEpoch}
	offsets, code, err := c.front.groups.Offsets(ctx, c.groupCaller(), from)
	resp.ErrorCode = c.groupCode(code, err)
	if resp.ErrorCode != 0 {
		return resp
	}
	byTopic := offsetsByTopic(offsets, stable)
	if req.Topics == nil {
		maps.DeleteFunc(byTopic, func(name string, _ map[int32]fetchedOffset) bool { return !c.sees(req.Group, name) })
		for _, name := range slices.Sorted(maps.Keys(byTopic)) {
			all := kmsg.OffsetFetchRequestGroupTopic{Topic: c.front.shownName(name), Partitions: slices.Sorted(maps.Keys(byTopic[name]))}
			all.TopicID = byTopic[name][all.Partitions[0]].TopicID
			resp.Topics = append(resp.Topics, offsetsIn(all, byTopic[name], 0))
		}
	}
	asked := mergeTopics(req.Topics)
	for i, t := range askedForOffsets(ctx, c, req.Group, asked, byID) {
		switch {
		case t.err == nil:
			resp.Topics = append(resp.Topics, offsetsIn(asked[i], byTopic[t.Name], 0))
		case errors.Is(t.err, errBadName):
			resp.Topics = append(resp.Topics, offsetsIn(asked[i], nil, 0))
		case errors.Is(t.err, authz.ErrDenied), errors.Is(t.err, errUnknownTopicID):
			resp.Topics = append(resp.Topics, offsetsIn(asked[i], nil, c.offsetCode(t, 0)))
		default:
			return kmsg.OffsetFetchResponseGroup{Group: req.Group, ErrorCode: c.groupCode(0, t.err)}
		}
	}
	return resp
}

// mergeTopics names each topic and partition once. The answer for one can be a thousand times the size of its name.
func mergeTopics(topics []kmsg.OffsetFetchRequestGroupTopic) (merged []kmsg.OffsetFetchRequestGroupTopic) {
	indexes := map[topicRef]int{}
	for _, t := range topics {
		ref := topicRef{name: t.Topic, id: t.TopicID}
		if i, seen := indexes[ref]; seen {
			merged[i].Partitions = append(merged[i].Partitions, t.Partitions...)
		} else {
			indexes[ref], merged = len(merged), append(merged, t)
		}
	}
	for i := range merged {
		merged[i].Partitions = distinct(merged[i].Partitions, itself)
	}
	return merged
}

// askedForOffsets finds the full names of topics. For those that are given by name, that takes no look at the metadata.
func askedForOffsets(
	ctx context.Context, c *client, groupID string, topics []kmsg.OffsetFetchRequestGroupTopic, byID bool,
) []askedTopic {
	if byID {
		return c.consumableTopics(ctx, describing(groupID), len(topics), func(i int) topicRef {
			return topicRef{id: topics[i].TopicID, byID: true}
		})
	}
	asked := make([]askedTopic, len(topics))
	for i, t := range topics {
		name, err := c.consumableName(ctx, t.Topic, describing(groupID))
		asked[i] = askedTopic{group.Topic{Name: name.String()}, err}
	}
	return asked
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
			put(o, fetchedOffset{group.Offset{TopicID: o.TopicID, Offset: -1, LeaderEpoch: -1}, codeUnstableOffset})
		}
	}
	return byTopic
}

// offsetsIn answers -1 for a partition without a commit, which is no error.
func offsetsIn(
	asked kmsg.OffsetFetchRequestGroupTopic, stored map[int32]fetchedOffset, code int16,
) kmsg.OffsetFetchResponseGroupTopic {
	topic := kmsg.OffsetFetchResponseGroupTopic{Topic: asked.Topic, TopicID: asked.TopicID}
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
