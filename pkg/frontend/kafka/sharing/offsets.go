package sharing

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/sharepartition"
)

// The methods in this file run on the group's coordinator. The permissions on the topics are for their callers to check.

// Position is a group's start in a partition.
type Position struct {
	Topic     group.Topic
	Partition int32
	sharepartition.Progress
	Err error
}

// NotBegun is the Progress of a group that has no subscription in a partition.
func NotBegun() sharepartition.Progress { return sharepartition.Progress{Start: -1, Lag: -1} }

// TopicsOf returns those topics of a group that exist.
func (s *Service) TopicsOf(ctx context.Context, refs []group.TopicRef) (all []group.Topic, _ error) {
	for _, ref := range refs {
		t, err := s.describe(ctx, ref.Name)
		switch {
		case errors.Is(err, catalog.ErrNoSuchTopic):
		case err != nil:
			return nil, err
		case t.ID() == ref.ID:
			all = append(all, group.Topic{Name: ref.Name, ID: ref.ID, Partitions: int32(max(1, t.Partitions))})
		}
	}
	return all, nil
}

func (s *Service) describe(ctx context.Context, topic string) (catalog.TopicInfo, error) {
	name, err := naming.ParseTopicName(topic)
	if err != nil {
		return catalog.TopicInfo{}, err
	}
	return s.Core.Catalog.Describe(ctx, name)
}

// PositionsIn returns one for each partition of some topics, to be filled in.
func PositionsIn(topics ...group.Topic) (all []*Position) {
	for _, t := range topics {
		for partition := range t.Partitions {
			all = append(all, &Position{Topic: t, Partition: partition})
		}
	}
	return all
}

// atOwners calls do for each position, again while its partition may be moving, and sets Err.
func (s *Service) atOwners(ctx context.Context, positions []*Position, do func(*Position, naming.TopicName) error) {
	once := func(p *Position) error {
		t, err := s.describe(ctx, p.Topic.Name)
		switch {
		case err != nil:
			return err
		case t.ID() != p.Topic.ID:
			return catalog.ErrNoSuchTopic
		case t.Partitions == 0:
			return do(p, t.Name)
		}
		return do(p, t.Name.WithPartition(int(p.Partition)))
	}
	until := time.Now().Add(patience)
	jobs.All(len(positions), func(i int) {
		p := positions[i]
		for pause := 10 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
			p.Err = once(p)
			lasts := errors.Is(p.Err, refusal.ErrNotAllowed) || errors.Is(p.Err, catalog.ErrNoSuchTopic)
			if p.Err == nil || lasts || time.Now().After(until) || !jobs.Receive(ctx, time.After(pause)) {
				return
			}
		}
	})
}

// ReadProgress fills in the positions of a group.
func (s *Service) ReadProgress(ctx context.Context, groupID string, positions []*Position) {
	ctx, cancel := context.WithTimeout(ctx, 4*patience)
	defer cancel()
	s.atOwners(ctx, positions, func(p *Position, name naming.TopicName) error {
		progress, err := s.Owners.ShareProgress(ctx, name, groupID)
		p.Progress = NotBegun()
		if err == nil && progress != nil {
			p.Progress = *progress
		}
		return err
	})
}

// Move makes a group without members go on at the starts of some positions, each by itself, and creates it if need be.
func (s *Service) Move(ctx context.Context, who coordinator.Caller, groupID string, positions []*Position) (group.Code, error) {
	switch valid := serving.CheckShareGroupID(groupID) == nil; {
	case !valid:
		return group.InvalidGroupID, nil
	case !s.AllShare():
		return 0, errOlderBrokers
	case len(positions) == 0:
		return group.OK, nil
	}
	change := coordinator.ShareChange{Group: groupID, Do: func(ctx context.Context, _ []group.TopicRef) []group.TopicRef {
		s.atOwners(ctx, positions, func(p *Position, name naming.TopicName) error {
			return s.Owners.MoveShare(ctx, name, groupID, p.Start)
		})
		return nil
	}}
	for _, p := range positions {
		change.Add = append(change.Add, p.Topic)
	}
	change.Add = slices.Compact(change.Add)
	if err := s.checkEarlierConfigs(ctx, who.Identity, groupID, change.Add); err != nil {
		return 0, err
	}
	return s.Groups.ChangeShare(ctx, who, change)
}

// Forget deletes the subscriptions of a group without members in the wanted topics. It returns a result for each such topic that
// the group had.
func (s *Service) Forget(
	ctx context.Context, who coordinator.Caller, groupID string, wanted func(topic string) bool,
) (map[string]error, group.Code, error) {
	results := map[string]error{}
	code, err := s.Groups.ChangeShare(ctx, who, coordinator.ShareChange{
		Group: groupID, Do: func(ctx context.Context, topics []group.TopicRef) (deleted []group.TopicRef) {
			for _, t := range topics {
				if !wanted(t.Name) {
					continue
				}
				results[t.Name] = s.deleteIn(ctx, groupID, t)
				if results[t.Name] == nil {
					deleted = append(deleted, t)
				}
			}
			return deleted
		},
	})
	return results, code, err
}

func (s *Service) deleteIn(ctx context.Context, groupID string, topic group.TopicRef) error {
	existing, err := s.TopicsOf(ctx, []group.TopicRef{topic})
	positions := PositionsIn(existing...)
	s.atOwners(ctx, positions, func(_ *Position, name naming.TopicName) error { return s.Owners.DeleteShare(ctx, name, groupID) })
	for _, p := range positions {
		err = cmp.Or(err, p.Err)
	}
	return err
}

// Delete removes a group of any type that has no members, and first the subscriptions of a share group.
func (s *Service) Delete(ctx context.Context, who coordinator.Caller, groupID string) (group.Code, error) {
	code, err := s.Groups.Delete(ctx, who, groupID)
	if err != nil || code != group.HasSubscriptions {
		return code, err
	}
	results, code, err := s.Forget(ctx, who, groupID, func(string) bool { return true })
	for _, failed := range results {
		err = cmp.Or(err, failed)
	}
	if err != nil || code != group.OK {
		return code, err
	}
	code, err = s.Groups.Delete(ctx, who, groupID)
	if code == group.HasSubscriptions { // a member has come and gone meanwhile
		return group.NonEmptyGroup, err
	}
	return code, err
}
