package pulsar

import (
	"context"
	"errors"

	"geminga/pkg/broker/scalable"
	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// SCALABLE_TOPIC_SUBSCRIBE makes a consumer a member of its subscription's group. The response has its segments, and
// SCALABLE_TOPIC_ASSIGNMENT_UPDATE each change of them. The client then sends SUBSCRIBE for each. Members are told apart by their
// names. Unlike Pulsar, it also serves persistent topics.
func handleScalableSubscribe(c *conn, cmd *pulsarpb.BaseCommand) error {
	req, service := cmd.ScalableTopicSubscribe, c.server.scalable
	c.follow(cmd, req.GetConsumerId(), func(ctx context.Context, send func(*pulsarpb.BaseCommand)) error {
		name, _, err := naming.ParseAnyName(req.GetTopic())
		if err != nil {
			return err
		}
		m := scalable.Member{
			Topic: name, Subscription: req.GetSubscription(), Name: req.GetConsumerName(),
			Checkpoint: req.GetConsumerType() == pulsarpb.CommandScalableTopicSubscribe_CHECKPOINT,
		}
		answered := false
		err = service.FollowAssignment(ctx, m, func(a *scalable.Assignment) {
			send(assignmentCommand(req, assignmentOf(a), answered))
			answered = true
		})
		if errors.Is(context.Cause(ctx), errLeft) {
			service.Leave(m)
		}
		return err
	})
	return nil
}

// SCALABLE_TOPIC_UNSUBSCRIBE takes a consumer out of its group; the subscription stays. SUCCESS answers, also for an unknown id.
func handleScalableUnsubscribe(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.ScalableTopicUnsubscribe
	c.stopFollower(followerKey{pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE, req.GetConsumerId()}, errLeft)
	c.succeed(req.GetRequestId())
	return nil
}

func assignmentCommand(
	req *pulsarpb.CommandScalableTopicSubscribe, a *pulsarpb.ScalableAssignment, update bool,
) *pulsarpb.BaseCommand {
	if update {
		return &pulsarpb.BaseCommand{
			Type:                          pulsarpb.BaseCommand_SCALABLE_TOPIC_ASSIGNMENT_UPDATE.Enum(),
			ScalableTopicAssignmentUpdate: &pulsarpb.CommandScalableTopicAssignmentUpdate{ConsumerId: req.ConsumerId, Assignment: a},
		}
	}
	return &pulsarpb.BaseCommand{
		Type:                           pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE_RESPONSE.Enum(),
		ScalableTopicSubscribeResponse: &pulsarpb.CommandScalableTopicSubscribeResponse{RequestId: req.RequestId, Assignment: a},
	}
}

func assignmentOf(a *scalable.Assignment) *pulsarpb.ScalableAssignment {
	out := &pulsarpb.ScalableAssignment{LayoutEpoch: new(uint64(a.Epoch))}
	for _, s := range a.Segments {
		segment := &pulsarpb.ScalableAssignedSegment{
			SegmentId: new(uint64(s.ID)), HashStart: new(uint32(s.Start)), HashEnd: new(uint32(s.End)), SegmentTopic: &s.Topic,
		}
		for i := 0; a.Shared && i < s.Buckets; i++ {
			segment.BucketRanges = append(segment.BucketRanges,
				&pulsarpb.IntRange{Start: new(int32(s.BucketStart(i))), End: new(int32(s.BucketStart(i+1) - 1))})
		}
		out.Segments = append(out.Segments, segment)
	}
	return out
}
