package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/frontend/kafka/sharing"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

// restGroups implements kafkaadmin.Groups.
type restGroups struct {
	Coordinator *coordinator.Coordinator
	Shares      *sharing.Service
	Authorizer  *catalog.Authorizer
	// TopicName translates what a client calls a topic.
	TopicName func(string) (naming.TopicName, error)
	// Topic returns what a topic is now.
	Topic func(context.Context, naming.TopicName) (group.Topic, error)
}

func (g *restGroups) caller(id auth.Identity) coordinator.Caller {
	return coordinator.Caller{Identity: id, Authorizer: g.Authorizer}
}

// Check implements kafkaadmin.Groups.
func (g *restGroups) Check(ctx context.Context, id auth.Identity, need authz.Need, groupID string) error {
	return g.Coordinator.Check(ctx, g.caller(id), need, groupID)
}

// shows reports whether a caller may see a group's offsets in a topic.
func (g *restGroups) shows(id auth.Identity, topic, groupID string) bool {
	name, err := g.TopicName(topic)
	return err == nil && g.Authorizer.AuthorizeByWatch(id, authz.InGroup(authz.DescribeOffsets, name, groupID)) == nil
}

func (g *restGroups) consumable(ctx context.Context, id auth.Identity, topic, groupID string) (naming.TopicName, error) {
	name, err := g.TopicName(topic)
	if err != nil {
		return name, err
	}
	return name, g.Authorizer.Authorize(ctx, id, authz.InGroup(authz.Consume, name, groupID))
}

// List implements kafkaadmin.Groups.
func (g *restGroups) List(ctx context.Context, id auth.Identity) (all []kafkaadmin.Summary, _ error) {
	who := g.caller(id)
	listed, err := g.Coordinator.List(ctx, who)
	if err != nil {
		return nil, err
	}
	for _, s := range listed {
		switch d, err := g.Coordinator.Describe(ctx, who, s.ID); {
		case errors.Is(err, authz.ErrDenied), d.State == group.StateDead: // it has changed since it was listed
		case err != nil:
			return nil, err
		default:
			all = append(all, groupSummary(&d))
		}
	}
	return all, nil
}

func groupSummary(d *group.Description) kafkaadmin.Summary {
	return kafkaadmin.Summary{
		ID: d.ID, State: d.State, Type: d.Type, ProtocolType: d.ProtocolType, MemberCount: len(d.Members), Owners: d.Owners,
	}
}

// Describe implements kafkaadmin.Groups.
func (g *restGroups) Describe(ctx context.Context, id auth.Identity, groupID string) (shown kafkaadmin.Group, _ error) {
	who := g.caller(id)
	d, err := g.Coordinator.Describe(ctx, who, groupID)
	if err != nil {
		return shown, err
	}
	if d.State == group.StateDead {
		return shown, groupRefusal(groupID, group.GroupIDNotFound)
	}
	offsets, _, err := g.Coordinator.Offsets(ctx, who, fromOutside(groupID))
	if err != nil {
		return shown, err
	}
	shown = kafkaadmin.Group{Summary: groupSummary(&d), Assignor: d.Protocol, Members: []kafkaadmin.Member{},
		Offsets: kafkaadmin.Offsets{}}
	for _, o := range offsets.Committed {
		if o.Offset >= 0 && g.shows(id, o.Topic, groupID) { // clients commit -1 for none
			shown.Offsets.Set(o.Topic, int(o.Partition), o.Offset)
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		shown.Members = append(shown.Members, kafkaadmin.Member{
			ID: m.ID, InstanceID: m.InstanceID, ClientID: m.Client.ID, Host: strings.TrimPrefix(m.Client.Host, "/"),
			Partitions: g.partitionsOf(m, d.ProtocolType),
		})
	}
	if d.Type == group.TypeShare {
		err = g.addShareOffsets(ctx, id, &d, &shown)
	}
	return shown, err
}

func fromOutside(groupID string) group.Member { return group.Member{Group: groupID, Generation: -1} }

// partitionsOf returns none for the assignments of other applications than consumers, which only those can read.
func (g *restGroups) partitionsOf(m *group.MemberDescription, protocolType string) map[string][]int {
	byTopic, names := map[string][]int{}, map[group.TopicID]string{}
	for _, t := range m.Topics {
		names[t.ID] = t.Name
	}
	for _, p := range m.Assigned {
		if name, known := names[p.Topic]; known {
			byTopic[name] = append(byTopic[name], int(p.Index))
		}
	}
	var classic kmsg.ConsumerMemberAssignment
	if protocolType != "consumer" || classic.ReadFrom(m.Assignment) != nil {
		return byTopic
	}
	for _, t := range classic.Topics {
		name, err := g.TopicName(t.Topic)
		if err != nil {
			continue
		}
		for _, index := range slices.Sorted(slices.Values(t.Partitions)) {
			byTopic[name.String()] = append(byTopic[name.String()], int(index))
		}
	}
	return byTopic
}

// Commit implements kafkaadmin.Groups.
func (g *restGroups) Commit(ctx context.Context, id auth.Identity, groupID string, offsets kafkaadmin.Offsets) error {
	commit := group.Commit{Member: fromOutside(groupID)}
	var positions []*sharing.Position
	for topic, byPartition := range offsets {
		name, err := g.consumable(ctx, id, topic, groupID)
		if err != nil {
			return err
		}
		t, err := g.Topic(ctx, name)
		if err != nil {
			return err
		}
		for partition, offset := range byPartition {
			if partition < 0 || partition >= int(t.Partitions) {
				return fmt.Errorf("%w: %s has no partition %d", kafkaadmin.ErrInvalid, name, partition)
			}
			commit.Offsets = append(commit.Offsets, group.Offset{
				Topic: t.Name, TopicID: t.ID, Partition: int32(partition), Offset: offset, LeaderEpoch: -1,
			})
			at := &sharing.Position{Topic: t, Partition: int32(partition)}
			at.Start, positions = offset, append(positions, at)
		}
	}
	code, err := g.Coordinator.Commit(ctx, g.caller(id), commit)
	if err != nil {
		return err
	}
	if code == group.GroupIDNotFound { // only a share group refuses a commit so
		return g.moveShare(ctx, id, groupID, positions)
	}
	return groupRefusal(groupID, code)
}

// Delete implements kafkaadmin.Groups.
func (g *restGroups) Delete(ctx context.Context, id auth.Identity, groupID string, topics []string) error {
	if len(topics) > 0 {
		return g.deleteOffsets(ctx, id, groupID, topics)
	}
	code, err := g.Shares.Delete(ctx, g.caller(id), groupID)
	if err != nil {
		return err
	}
	return groupRefusal(groupID, code)
}

func (g *restGroups) deleteOffsets(ctx context.Context, id auth.Identity, groupID string, topics []string) error {
	who := g.caller(id)
	if d, err := g.Coordinator.Describe(ctx, who, groupID); err == nil && d.Type == group.TypeShare {
		return g.deleteShareOffsets(ctx, id, &d, topics)
	}
	offsets, _, err := g.Coordinator.Offsets(ctx, who, fromOutside(groupID))
	if err != nil {
		return err
	}
	partitions := map[string][]int32{}
	for _, o := range offsets.Committed {
		if slices.Contains(topics, o.Topic) {
			partitions[o.Topic] = append(partitions[o.Topic], o.Partition)
		}
	}
	for _, topic := range topics {
		if _, err := g.consumable(ctx, id, topic, groupID); err != nil {
			return err
		}
		if partitions[topic] == nil {
			return fmt.Errorf("%w with offsets in %.300s: %.200q", kafkaadmin.ErrNoGroup, topic, groupID)
		}
	}
	subscribed, code, err := g.Coordinator.DeleteOffsets(ctx, who, groupID, partitions)
	switch {
	case err != nil:
		return err
	case len(subscribed) > 0:
		return fmt.Errorf("%w: the offsets in %s stay, because members of %.200q subscribe there",
			kafkaadmin.ErrGroupInUse, strings.Join(subscribed, ", "), groupID)
	}
	return groupRefusal(groupID, code)
}

// groupRefusal puts a code into words. It returns nil for OK.
func groupRefusal(groupID string, code group.Code) error {
	switch code {
	case group.OK:
		return nil
	case group.GroupIDNotFound:
		return fmt.Errorf("%w: %.200q", kafkaadmin.ErrNoGroup, groupID)
	case group.NonEmptyGroup:
		return fmt.Errorf("%w: %.200q has members, or offsets in an open transaction", kafkaadmin.ErrGroupInUse, groupID)
	case group.UnknownMemberID, group.IllegalGeneration:
		return fmt.Errorf("%w: %.200q has members", kafkaadmin.ErrGroupInUse, groupID)
	default:
		return fmt.Errorf("%w: the coordinator answers Kafka's error code %d", kafkaadmin.ErrInvalid, code)
	}
}
