package kafka

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// ConsumerGroupHeartbeat looks the member's topics up each time. That is how a group learns of new topics and partitions.
func handleConsumerGroupHeartbeat(ctx context.Context, c *client, req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	beat := group.ConsumerHeartbeat{
		Member: group.Member{Group: req.Group, ID: req.MemberID, InstanceID: orEmpty(req.InstanceID), Generation: req.MemberEpoch},
		Client: c.groupClient(), Rack: orEmpty(req.RackID), Assignor: orEmpty(req.ServerAssignor),
		RebalanceTimeout: millis(req.RebalanceTimeoutMillis), HasOwned: req.Topics != nil,
		Full: req.RebalanceTimeoutMillis != -1 && req.Topics != nil &&
			(req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil),
	}
	for _, t := range req.Topics {
		for _, index := range t.Partitions {
			beat.Owned = append(beat.Owned, group.Partition{Topic: t.TopicID, Index: index})
		}
	}
	if leaves := req.MemberEpoch < 0; !leaves {
		if code, err := resolveSubscription(ctx, c, req, &beat); err != nil {
			resp.ErrorCode, resp.ErrorMessage = code, shortText(err)
			return resp
		}
		c.namesRack = c.namesRack || beat.Rack != ""
		if c.namesRack { // a client names it only in its first heartbeat
			beat.LeaderRacks = c.leaderRacksOf(ctx, beat.Topics)
		}
	}
	r, err := c.front.groups.ConsumerHeartbeat(ctx, c.groupCaller(), beat)
	resp.ErrorCode, resp.ErrorMessage = c.groupCode(r.Code, err), orNull(r.Message)
	if err != nil {
		resp.ErrorMessage = shortText(err)
	}
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = orNull(r.MemberID), r.Epoch, int32(r.Interval.Milliseconds())
	if r.HasAssignment {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for id, indexes := range group.ByTopicID(r.Assigned) {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{
				TopicID: id, Partitions: indexes,
			})
		}
	}
	return resp
}

// resolveSubscription fills in the subscription, of which a request has only what has changed, and its topics.
func resolveSubscription(
	ctx context.Context, c *client, req *kmsg.ConsumerGroupHeartbeatRequest, beat *group.ConsumerHeartbeat,
) (code int16, err error) {
	sub := &beat.Subscription
	if joins := req.MemberEpoch == 0; joins {
		err = c.authorize(ctx, authz.Request{Need: authz.UseGroup, Name: req.Group})
	} else {
		*sub, err = c.front.groups.Subscription(ctx, c.groupCaller(), beat.Member)
	}
	if err != nil {
		return c.groupCode(0, err), err
	}
	if req.SubscribedTopicNames != nil {
		sub.Names = req.SubscribedTopicNames
	}
	if req.SubscribedTopicRegex != nil {
		sub.Regex = *req.SubscribedTopicRegex
	}
	for i, t := range c.consumableTopics(ctx, describing(req.Group), len(sub.Names), func(i int) topicRef {
		return topicRef{name: sub.Names[i]}
	}) {
		if t.err == nil {
			beat.Topics = append(beat.Topics, t.Topic)
		} else if !errors.Is(t.err, errBadName) { // of a bad name, Metadata tells the client
			return c.offsetCode(t, 0), fmt.Errorf("topic %.200q: %w", sub.Names[i], t.err)
		}
	}
	if sub.Regex == "" {
		return 0, nil
	}
	pattern, err := compileWhole(sub.Regex)
	if err != nil {
		return codeInvalidRegex, err
	}
	all, err := c.front.recentTopics.get(ctx, c.front)
	for _, t := range all {
		if pattern(c.front.kafkaName(t.Name)) && c.may(describing(req.Group).on(t.Name)) {
			beat.Topics = append(beat.Topics, asGroupTopic(t))
		}
	}
	return c.groupCode(0, err), err
}

const maxRegexBytes = 8 << 10

// compileWhole returns whether a whole name matches. Kafka's syntax is RE2, as Go's is.
func compileWhole(expr string) (func(name string) bool, error) {
	if len(expr) > maxRegexBytes {
		return nil, fmt.Errorf("the regular expression has more than %d bytes", maxRegexBytes)
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, err
	}
	re.Longest()
	return func(name string) bool { return slices.Equal(re.FindStringIndex(name), []int{0, len(name)}) }, nil
}

// recentTopics is the list of the default namespace for regular expressions, so that not each heartbeat reads it.
type recentTopics struct {
	last atomic.Pointer[topicsAt]
}

type topicsAt struct {
	topics []catalog.TopicInfo
	read   time.Time
}

func (r *recentTopics) get(ctx context.Context, f *Frontend) ([]catalog.TopicInfo, error) {
	if last := r.last.Load(); last != nil && time.Since(last.read) < time.Second {
		return last.topics, nil
	}
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	topics, err := f.core.Catalog.DescribeAll(ctx, f.own.Namespace)
	if err == nil {
		r.last.Store(&topicsAt{topics, time.Now()})
	}
	return topics, err
}
