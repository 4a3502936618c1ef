package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
)

func handleListGroups(ctx context.Context, c *client, req *kmsg.ListGroupsRequest) kmsg.Response {
	passes := func(filter []string, value string) bool {
		return len(filter) == 0 || slices.ContainsFunc(filter, func(s string) bool { return strings.EqualFold(s, value) })
	}
	groups, err := c.front.groups.List(ctx, c.groupCaller())
	resp := kmsg.NewPtrListGroupsResponse()
	resp.ErrorCode = c.groupCode(group.OK, err)
	for _, g := range groups {
		if passes(req.StatesFilter, g.State) && passes(req.TypesFilter, g.Type) {
			resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
				Group: g.ID, ProtocolType: g.ProtocolType, GroupState: g.State, GroupType: g.Type,
			})
		}
	}
	return resp
}

// DescribeGroups shows classic groups. As in Kafka, any other is dead, and from version 6 on not found.
func handleDescribeGroups(ctx context.Context, c *client, req *kmsg.DescribeGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	for _, id := range distinct(req.Groups, itself) {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = id
		switch d, err := c.front.groups.Describe(ctx, c.groupCaller(), id); {
		case err != nil:
			g.ErrorCode, g.ErrorMessage = c.groupCode(0, err), shortText(err)
		case d.Type != group.TypeClassic:
			g.State = group.StateDead
			if req.Version >= 6 {
				g.ErrorCode, g.ErrorMessage = int16(group.GroupIDNotFound), notFound(&d, group.TypeClassic)
			}
		default:
			g.State, g.ProtocolType, g.Protocol = d.State, d.ProtocolType, d.Protocol
			for _, m := range d.Members {
				g.Members = append(g.Members, kmsg.DescribeGroupsResponseGroupMember{
					MemberID: m.ID, InstanceID: orNull(m.InstanceID), ClientID: m.Client.ID, ClientHost: m.Client.Host,
					ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
				})
			}
		}
		if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = c.authorizedOperations(ctx, acl.Group, authz.Request{Name: id})
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func notFound(d *group.Description, wantedType string) *string {
	if d.State == group.StateDead {
		return orNull(fmt.Sprintf("Group %.200s not found.", d.ID))
	}
	return orNull(fmt.Sprintf("Group %.200s is not a %s group.", d.ID, wantedType))
}

func handleConsumerGroupDescribe(ctx context.Context, c *client, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	for _, id := range distinct(req.Groups, itself) {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		g.Group = id
		switch d, err := c.front.groups.Describe(ctx, c.groupCaller(), id); {
		case err != nil:
			g.ErrorCode, g.ErrorMessage = c.groupCode(0, err), shortText(err)
		case d.Type != group.TypeConsumer: // the client then asks with DescribeGroups
			g.ErrorCode, g.ErrorMessage = int16(group.GroupIDNotFound), notFound(&d, group.TypeConsumer)
		default:
			g.State, g.Epoch, g.AssignmentEpoch, g.AssignorName = d.State, d.Generation, d.Generation, d.Protocol
			g.Members = describeConsumers(c, id, d.Members)
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = c.authorizedOperations(ctx, acl.Group, authz.Request{Name: id})
			}
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func describeConsumers(
	c *client, groupID string, members []group.MemberDescription,
) (out []kmsg.ConsumerGroupDescribeResponseGroupMember) {
	names := map[group.TopicID]string{}
	for _, m := range members {
		for _, t := range m.Topics {
			names[t.ID] = t.Name
		}
	}
	assignment := func(partitions []group.Partition) (a kmsg.Assignment) {
		for id, indexes := range group.ByTopicID(partitions) {
			if name, ok := names[id]; ok && c.sees(groupID, name) {
				a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{
					TopicID: id, Topic: c.front.shownName(name), Partitions: indexes,
				})
			}
		}
		return a
	}
	for _, m := range members {
		out = append(out, kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.ID, InstanceID: orNull(m.InstanceID), RackID: orNull(m.Rack), MemberEpoch: m.Epoch, MemberType: memberType(&m),
			ClientID: m.Client.ID, ClientHost: m.Client.Host, SubscribedTopics: m.Subscription.Names,
			SubscribedTopicRegex: orNull(m.Subscription.Regex),
			Assignment:           assignment(m.Assigned), TargetAssignment: assignment(m.Target),
		})
	}
	return out
}

func memberType(m *group.MemberDescription) int8 {
	const classicMember, consumerMember = 0, 1
	if m.Classic {
		return classicMember
	}
	return consumerMember
}

func handleDeleteGroups(ctx context.Context, c *client, req *kmsg.DeleteGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	for _, id := range req.Groups {
		code := c.groupCode(c.front.shares.Delete(ctx, c.groupCaller(), id))
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: code})
	}
	return resp
}

func handleOffsetDelete(ctx context.Context, c *client, req *kmsg.OffsetDeleteRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetDeleteResponse()
	partitions := map[string][]int32{}
	var names []string // of resp.Topics, as the groups know them
	for i, topic := range c.consumableTopics(ctx, reading(req.Group), len(req.Topics), func(i int) topicRef {
		return topicRef{name: req.Topics[i].Topic}
	}) {
		t := &req.Topics[i]
		answer := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			code := c.offsetCode(topic, p.Partition)
			if code == 0 {
				partitions[topic.Name] = append(partitions[topic.Name], p.Partition)
			}
			answer.Partitions = append(answer.Partitions, kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		resp.Topics, names = append(resp.Topics, answer), append(names, topic.Name)
	}
	subscribed, code, err := c.front.groups.DeleteOffsets(ctx, c.groupCaller(), req.Group, partitions)
	resp.ErrorCode = c.groupCode(code, err)
	if resp.ErrorCode != 0 {
		resp.Topics = nil
	}
	for i, t := range resp.Topics {
		if _, found := slices.BinarySearch(subscribed, names[i]); found {
			for j := range t.Partitions {
				t.Partitions[j].ErrorCode = cmp.Or(t.Partitions[j].ErrorCode, int16(group.GroupSubscribedToTopic))
			}
		}
	}
	return resp
}
