package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// consumerProtocol is the protocol type of consumers, whose metadata names their topics.
const consumerProtocol = "consumer"

func handleJoinGroup(ctx context.Context, c *client, req *kmsg.JoinGroupRequest) kmsg.Response {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.MemberID = req.MemberID
	join := group.Join{
		Member: group.Member{Group: req.Group, ID: req.MemberID, InstanceID: orEmpty(req.InstanceID)}, Client: c.groupClient(),
		SessionTimeout: millis(req.SessionTimeoutMillis), RebalanceTimeout: millis(req.RebalanceTimeoutMillis),
		ProtocolType: req.ProtocolType, RequireID: req.Version >= 4, CanSkipAssignment: req.Version >= 9,
	}
	for _, p := range req.Protocols {
		join.Protocols = append(join.Protocols, group.Protocol{Name: p.Name, Metadata: p.Metadata})
	}
	var names []string
	names, join.Opaque = subscribedNames(req)
	for _, name := range names {
		topic, err := c.consumableName(ctx, name, reading(req.Group))
		if errors.Is(err, errBadName) {
			continue // Metadata tells the client so
		}
		if isDenial(err) && c.decide(ctx, authz.Request{Need: authz.UseGroup, Name: req.Group}).ACL != nil {
			join.Opaque = true // as in Kafka, an ACL of the group decides alone; but the topic keeps nothing for this member
			continue
		}
		if err != nil {
			resp.ErrorCode = c.groupCode(0, err)
			return resp
		}
		join.Topics = append(join.Topics, topic.String())
	}
	join.Known = knownTopics(ctx, c, req.Group, names)
	r, err := c.front.groups.Join(ctx, c.groupCaller(), join)
	resp.ErrorCode = c.groupCode(r.Code, err)
	if err == nil {
		resp.Generation, resp.LeaderID, resp.MemberID, resp.SkipAssignment = r.Generation, r.Leader, r.MemberID, r.SkipAssignment
		resp.ProtocolType, resp.Protocol = orNull(r.ProtocolType), orNull(r.Protocol)
	}
	for _, m := range r.Members {
		resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{
			MemberID: m.ID, InstanceID: orNull(m.InstanceID), ProtocolMetadata: m.Metadata,
		})
	}
	return resp
}

// knownTopics leaves out the topics that cannot be described, so that none of them keeps a member from its other topics.
func knownTopics(ctx context.Context, c *client, groupID string, names []string) group.Topics {
	known := group.Topics{}
	ref := func(i int) topicRef { return topicRef{name: names[i]} }
	for i, t := range c.consumableTopics(ctx, reading(groupID), len(names), ref) {
		if t.err == nil {
			known[names[i]] = t.Topic
		}
	}
	return known
}

// subscribedNames reads the topics from a consumer's metadata. Every version of it begins with its number and the topics, and
// what follows differs among clients.
func subscribedNames(req *kmsg.JoinGroupRequest) (names []string, opaque bool) {
	if req.ProtocolType != consumerProtocol {
		return nil, true
	}
	for _, p := range req.Protocols {
		b := p.Metadata
		if len(b) < 6 {
			opaque = true
			continue
		}
		count := int32(binary.BigEndian.Uint32(b[2:]))
		for b = b[6:]; count > 0 && len(b) >= 2 && len(b)-2 >= int(binary.BigEndian.Uint16(b)); count-- {
			end := 2 + int(binary.BigEndian.Uint16(b))
			names, b = append(names, string(b[2:end])), b[end:]
		}
		opaque = opaque || count > 0
	}
	slices.Sort(names)
	return slices.Compact(names), opaque
}

func handleSyncGroup(ctx context.Context, c *client, req *kmsg.SyncGroupRequest) kmsg.Response {
	sync := group.Sync{
		Member:       group.Member{Group: req.Group, ID: req.MemberID, InstanceID: orEmpty(req.InstanceID), Generation: req.Generation},
		ProtocolType: orEmpty(req.ProtocolType), Protocol: orEmpty(req.Protocol), Assignments: map[string][]byte{},
	}
	for _, a := range req.GroupAssignment {
		sync.Assignments[a.MemberID] = a.MemberAssignment
	}
	r, err := c.front.groups.Sync(ctx, c.groupCaller(), sync)
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.ErrorCode, resp.MemberAssignment = c.groupCode(r.Code, err), r.Assignment
	resp.ProtocolType, resp.Protocol = orNull(r.ProtocolType), orNull(r.Protocol)
	return resp
}

func handleHeartbeat(ctx context.Context, c *client, req *kmsg.HeartbeatRequest) kmsg.Response {
	from := group.Member{Group: req.Group, ID: req.MemberID, InstanceID: orEmpty(req.InstanceID), Generation: req.Generation}
	resp := kmsg.NewPtrHeartbeatResponse()
	resp.ErrorCode = c.groupCode(c.front.groups.Heartbeat(ctx, c.groupCaller(), from))
	return resp
}

// LeaveGroup serves one member up to version 2, and a list of them after that.
func handleLeaveGroup(ctx context.Context, c *client, req *kmsg.LeaveGroupRequest) kmsg.Response {
	var members []group.Member
	if req.Version < 3 {
		members = append(members, group.Member{ID: req.MemberID})
	}
	for _, m := range req.Members {
		members = append(members, group.Member{ID: m.MemberID, InstanceID: orEmpty(m.InstanceID)})
	}
	resp := kmsg.NewPtrLeaveGroupResponse()
	switch codes, err := c.front.groups.Leave(ctx, c.groupCaller(), req.Group, members); {
	case err != nil:
		resp.ErrorCode = c.groupCode(0, err)
	case req.Version < 3:
		resp.ErrorCode = int16(codes[0])
	default:
		for i, m := range req.Members {
			resp.Members = append(resp.Members, kmsg.LeaveGroupResponseMember{
				MemberID: m.MemberID, InstanceID: m.InstanceID, ErrorCode: int16(codes[i]),
			})
		}
	}
	return resp
}
