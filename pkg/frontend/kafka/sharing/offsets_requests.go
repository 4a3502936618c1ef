package sharing

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/security/authz"
)

var errNoOffsets = errors.New("the group has no offsets in this topic")

// adminCode returns the code for the error of a call to a partition's owner.
func adminCode(err error) int16 {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, refusal.ErrNotAllowed):
		return codePolicyViolation
	case errors.Is(err, catalog.ErrNoSuchTopic), errors.Is(err, errNoOffsets):
		return codeUnknownTopic
	}
	return codeTimedOut
}

// asked is a partition that a request names. It has a Position unless that is refused.
type asked struct {
	*Position
	code int16
	err  error
}

func (t *Topic) ask(partition int32, positions *[]*Position) asked {
	switch {
	case t.Err != nil:
		return asked{code: t.Code, err: t.Err}
	case partition < 0 || partition >= t.Partitions:
		return asked{code: codeUnknownTopic, err: catalog.ErrNoSuchTopic}
	}
	p := &Position{Topic: t.Topic, Partition: partition}
	*positions = append(*positions, p)
	return asked{Position: p}
}

func (a asked) result() (int16, *string) {
	if a.Position == nil {
		return a.code, textOf(a.err)
	}
	return adminCode(a.Err), textOf(a.Err)
}

// DescribeOffsets shows the start offsets and the lag of groups.
func (s *Service) DescribeOffsets(ctx context.Context, c Client, req *kmsg.DescribeShareGroupOffsetsRequest) kmsg.Response {
	resp, seen := kmsg.NewPtrDescribeShareGroupOffsetsResponse(), map[string]bool{}
	for _, g := range req.Groups {
		if seen[g.GroupID] {
			continue
		}
		seen[g.GroupID] = true
		shown := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
		d, err := s.Groups.Describe(ctx, c.Caller(), g.GroupID)
		if err == nil && g.Topics == nil {
			g.Topics, err = s.shownTopics(ctx, c, &d)
		}
		shown.ErrorCode, shown.ErrorMessage = c.GroupCode(0, err), textOf(err)
		if err == nil {
			shown.Topics = s.describeOffsets(ctx, c, &g, d.Type == group.TypeShare)
		}
		resp.Groups = append(resp.Groups, shown)
	}
	return resp
}

func (s *Service) shownTopics(
	ctx context.Context, c Client, d *group.Description,
) (all []kmsg.DescribeShareGroupOffsetsRequestGroupTopic, _ error) {
	topics, err := s.TopicsOf(ctx, d.Shared)
	for _, t := range topics {
		if name, sees := c.ShownName(d.ID, t.Name); sees {
			all = append(all, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: indexesOf(t)})
		}
	}
	return all, err
}

func (s *Service) describeOffsets(
	ctx context.Context, c Client, g *kmsg.DescribeShareGroupOffsetsRequestGroup, exists bool,
) (shown []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	var names []string
	for _, t := range g.Topics {
		names = append(names, t.Topic)
	}
	var all []asked
	var positions []*Position
	topics := c.Topics(ctx, g.GroupID, authz.DescribeOffsets, names)
	for i, t := range g.Topics {
		for _, partition := range t.Partitions {
			all = append(all, topics[i].ask(partition, &positions))
		}
	}
	if exists {
		s.ReadProgress(ctx, g.GroupID, positions)
	}
	for i, t := range g.Topics {
		topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic, TopicID: topics[i].ID}
		for j, partition := range t.Partitions {
			p := kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: partition, StartOffset: -1, LeaderEpoch: -1, Lag: -1}
			p.ErrorCode, p.ErrorMessage = all[j].result()
			if p.ErrorCode == 0 && exists {
				p.StartOffset, p.Lag = all[j].Start, all[j].Lag
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		all, shown = all[len(t.Partitions):], append(shown, topic)
	}
	return shown
}

// AlterOffsets moves a group without members. Unlike Kafka it refuses an offset beyond the end, which would skip later records.
func (s *Service) AlterOffsets(ctx context.Context, c Client, req *kmsg.AlterShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	var names []string
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	var all []asked
	var positions []*Position
	topics := c.Topics(ctx, req.GroupID, authz.Consume, names)
	for i, t := range req.Topics {
		for _, p := range t.Partitions {
			a := topics[i].ask(p.Partition, &positions)
			if a.Position != nil {
				a.Start = p.StartOffset
			}
			all = append(all, a)
		}
	}
	code, err := s.Move(ctx, c.Caller(), req.GroupID, positions)
	resp.ErrorCode, resp.ErrorMessage = c.GroupCode(code, err), textOf(err)
	if resp.ErrorCode != 0 {
		return resp
	}
	for i, t := range req.Topics {
		topic := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: topics[i].ID}
		for j, p := range t.Partitions {
			moved := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
			moved.ErrorCode, moved.ErrorMessage = all[j].result()
			topic.Partitions = append(topic.Partitions, moved)
		}
		all, resp.Topics = all[len(t.Partitions):], append(resp.Topics, topic)
	}
	return resp
}

// DeleteOffsets deletes the subscriptions of a group without members in some topics.
func (s *Service) DeleteOffsets(ctx context.Context, c Client, req *kmsg.DeleteShareGroupOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	var names []string
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	topics := c.Topics(ctx, req.GroupID, authz.Consume, names)
	results, code, err := s.Forget(ctx, c.Caller(), req.GroupID, func(name string) bool {
		return slices.ContainsFunc(topics, func(t Topic) bool { return t.Err == nil && t.Name == name })
	})
	resp.ErrorCode, resp.ErrorMessage = c.GroupCode(code, err), textOf(err)
	if resp.ErrorCode != 0 {
		return resp
	}
	for i, t := range topics {
		failed, had := results[t.Name]
		if !had {
			failed = errNoOffsets
		}
		resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{
			Topic: names[i], TopicID: t.ID, ErrorCode: cmp.Or(t.Code, adminCode(failed)), ErrorMessage: textOf(cmp.Or(t.Err, failed)),
		})
	}
	return resp
}
