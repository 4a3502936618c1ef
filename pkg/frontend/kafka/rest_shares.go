package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/frontend/kafka/sharing"
	"geminga/pkg/security/auth"
)

// The start offsets of a share group take the place of committed ones.

func (g *restGroups) addShareOffsets(ctx context.Context, id auth.Identity, d *group.Description, to *kafkaadmin.Group) error {
	topics, err := g.Shares.TopicsOf(ctx, d.Shared)
	if err != nil {
		return err
	}
	positions := sharing.PositionsIn(slices.DeleteFunc(topics, func(t group.Topic) bool { return !g.shows(id, t.Name, d.ID) })...)
	g.Shares.ReadProgress(ctx, d.ID, positions)
	to.Lags = kafkaadmin.Offsets{}
	for _, p := range positions {
		if p.Err != nil {
			return p.Err
		}
		if p.Start >= 0 {
			to.Offsets.Set(p.Topic.Name, int(p.Partition), p.Start)
			to.Lags.Set(p.Topic.Name, int(p.Partition), p.Lag)
		}
	}
	return nil
}

func (g *restGroups) moveShare(ctx context.Context, id auth.Identity, groupID string, positions []*sharing.Position) error {
	code, err := g.Shares.Move(ctx, g.caller(id), groupID, positions)
	err = cmp.Or(err, groupRefusal(groupID, code))
	for _, p := range positions {
		if err == nil && p.Err != nil {
			err = fmt.Errorf("partition %d of %s was not moved, and others may have been: %w", p.Partition, p.Topic.Name, p.Err)
		}
	}
	return err
}

func (g *restGroups) deleteShareOffsets(ctx context.Context, id auth.Identity, d *group.Description, topics []string) error {
	for _, topic := range topics {
		if _, err := g.consumable(ctx, id, topic, d.ID); err != nil {
			return err
		}
		if !slices.ContainsFunc(d.Shared, func(t group.TopicRef) bool { return t.Name == topic }) {
			return fmt.Errorf("%w with offsets in %.300s: %.200q", kafkaadmin.ErrNoGroup, topic, d.ID)
		}
	}
	results, code, err := g.Shares.Forget(ctx, g.caller(id), d.ID, func(topic string) bool { return slices.Contains(topics, topic) })
	for _, failed := range results {
		err = cmp.Or(err, failed)
	}
	return cmp.Or(err, groupRefusal(d.ID, code))
}
