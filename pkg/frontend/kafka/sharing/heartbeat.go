package sharing

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// Heartbeat looks the member's topics up each time. That is how a group learns of new topics and partitions.
func (s *Service) Heartbeat(ctx context.Context, c Client, req *kmsg.ShareGroupHeartbeatRequest) kmsg.Response {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	if err := serving.CheckShareGroupID(req.GroupID); err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeInvalidRequest, textOf(err)
		return resp
	}
	beat := group.ShareHeartbeat{
		Member: group.Member{Group: req.GroupID, ID: req.MemberID, Generation: req.MemberEpoch}, Client: c.AsMember(),
		Rack: orEmpty(req.RackID), Names: req.SubscribedTopicNames, Full: req.SubscribedTopicNames != nil || req.MemberEpoch == 0,
	}
	if leaves := req.MemberEpoch < 0; !leaves {
		if code, err := s.completeHeartbeat(ctx, c, &beat, resp); err != nil {
			resp.ErrorCode, resp.ErrorMessage = code, textOf(err)
			return resp
		}
	}
	r, err := s.Groups.ShareHeartbeat(ctx, c.Caller(), beat)
	resp.ErrorCode, resp.ErrorMessage = c.GroupCode(r.Code, err), orNull(r.Message)
	if err != nil {
		resp.ErrorMessage = textOf(err)
	}
	resp.MemberID, resp.MemberEpoch = orNull(r.MemberID), r.Epoch
	if r.HasAssignment {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for id, indexes := range group.ByTopicID(r.Assigned) {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: id, Partitions: indexes})
		}
	}
	return resp
}

// completeHeartbeat fills in what a request has only if it has changed, and what the configs say.
func (s *Service) completeHeartbeat(
	ctx context.Context, c Client, beat *group.ShareHeartbeat, resp *kmsg.ShareGroupHeartbeatResponse,
) (code int16, err error) {
	joins := beat.Generation == 0
	err = s.Core.Catalog.Authorizer.Authorize(ctx, c.Caller().Identity, authz.Request{Need: authz.UseGroup, Name: beat.Group})
	if err == nil && joins && !s.AllShare() {
		err = errOlderBrokers
		c.Refused(err)
	}
	if err == nil && !beat.Full {
		var last group.Subscription
		last, err = s.Groups.Subscription(ctx, c.Caller(), beat.Member)
		beat.Names = last.Names
	}
	if err != nil {
		return c.GroupCode(0, err), err
	}
	for i, t := range c.Topics(ctx, beat.Group, authz.DescribeOffsets, beat.Names) {
		if t.Err != nil {
			return t.Code, fmt.Errorf("topic %.200q: %w", beat.Names[i], t.Err)
		}
		if t.Name != "" { // of a bad name, Metadata tells the client
			beat.Topics = append(beat.Topics, t.Topic)
		}
	}
	settings, err := s.Configs.Recent(ctx, beat.Group)
	isNew := func(t group.Topic) bool {
		_, known := s.Core.Topics.Groups.Share(t.Name, beat.Group)
		return t.Partitions > 0 && !known
	}
	if err == nil && slices.ContainsFunc(beat.Topics, isNew) {
		err = s.checkEarlierConfigs(ctx, c.Caller().Identity, beat.Group, beat.Topics)
	}
	beat.SessionTimeout, resp.HeartbeatIntervalMillis = settings.SessionTimeout, int32(settings.HeartbeatInterval.Milliseconds())
	return c.GroupCode(0, err), err
}
