package coordinator

import (
	"context"
	"slices"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
)

// sweepInterval is how long the offsets of a deleted topic may take up room. No request sees them meanwhile.
const sweepInterval = 5 * time.Minute

// forgetDeleted deletes the offsets of those topics that are gone, or have been made anew, and returns them.
func (c *Coordinator) forgetDeleted(ctx context.Context, p *partition, topics []group.TopicRef) (gone []group.TopicRef, _ error) {
	for _, t := range topics {
		id, exists, err := c.env.TopicID(ctx, t.Name)
		if err != nil {
			return nil, err
		}
		if !exists || id != t.ID {
			gone = append(gone, t)
		}
	}
	if len(gone) == 0 {
		return nil, nil
	}
	return statelog.Ask(ctx, p, func(now time.Time, answer func([]group.TopicRef)) {
		for _, t := range gone {
			p.Machine.ForgetTopic(now, t)
		}
		answer(gone)
	})
}

// forgetDeletedTopicsOf reports whether a group had offsets in a deleted topic.
func (c *Coordinator) forgetDeletedTopicsOf(ctx context.Context, p *partition, groupID string) bool {
	topics, err := statelog.Ask(ctx, p, func(_ time.Time, answer func([]group.TopicRef)) {
		offsets, _ := p.Machine.Offsets(group.Member{Group: groupID, Generation: -1})
		answer(append(topicsOf(offsets), p.Machine.Describe(groupID).Shared...))
	})
	if err != nil {
		return false
	}
	gone, err := c.forgetDeleted(ctx, p, topics)
	return err == nil && len(gone) > 0
}

func (c *Coordinator) sweepDeletedTopics(p *partition) {
	ctx, cancel := context.WithTimeout(p.Context(), time.Minute)
	defer cancel()
	topics, err := statelog.Ask(ctx, p, func(_ time.Time, answer func([]group.TopicRef)) { answer(p.Machine.CommittedTopics()) })
	if err == nil {
		_, err = c.forgetDeleted(ctx, p, topics)
	}
	if err != nil {
		p.Logger.Debug("offsets of deleted topics stay until the next sweep", "error", err)
	}
}

// topicsOf takes offsets that are sorted by topic.
func topicsOf(offsets []group.Offset) []group.TopicRef {
	topics := make([]group.TopicRef, len(offsets))
	for i, o := range offsets {
		topics[i] = group.TopicRef{Name: o.Topic, ID: o.TopicID}
	}
	return slices.Compact(topics)
}
