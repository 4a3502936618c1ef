package sharing

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/group"
)

// Describe shows groups with their members.
func (s *Service) Describe(ctx context.Context, c Client, req *kmsg.ShareGroupDescribeRequest) kmsg.Response {
	resp, seen := kmsg.NewPtrShareGroupDescribeResponse(), map[string]bool{}
	for _, id := range req.GroupIDs {
		if seen[id] {
			continue
		}
		seen[id] = true
		g := kmsg.NewShareGroupDescribeResponseGroup()
		g.GroupID = id
		switch d, err := s.Groups.Describe(ctx, c.Caller(), id); {
		case err != nil:
			g.ErrorCode, g.ErrorMessage = c.GroupCode(0, err), textOf(err)
		case d.Type != group.TypeShare:
			g.ErrorCode, g.ErrorMessage = int16(group.GroupIDNotFound), new(fmt.Sprintf("There is no share group %.200s.", id))
		default:
			g.GroupState, g.GroupEpoch, g.AssignmentEpoch, g.Assignor = d.State, d.Generation, d.Generation, d.Protocol
			for i := range d.Members {
				g.Members = append(g.Members, describeMember(c, id, &d.Members[i]))
			}
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = c.GroupOperations(ctx, id)
			}
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func describeMember(c Client, groupID string, m *group.MemberDescription) kmsg.ShareGroupDescribeResponseGroupMember {
	shown := kmsg.ShareGroupDescribeResponseGroupMember{
		MemberID: m.ID, RackID: orNull(m.Rack), MemberEpoch: m.Epoch, ClientID: m.Client.ID, ClientHost: m.Client.Host,
		SubscribedTopicNames: m.Subscription.Names,
	}
	for _, t := range m.Topics {
		if name, sees := c.ShownName(groupID, t.Name); sees && t.Partitions > 0 {
			shown.Assignment.TopicPartitions = append(shown.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.ID, Topic: name, Partitions: indexesOf(t)})
		}
	}
	return shown
}

func indexesOf(t group.Topic) []int32 {
	all := make([]int32, t.Partitions)
	for i := range all {
		all[i] = int32(i)
	}
	return all
}
