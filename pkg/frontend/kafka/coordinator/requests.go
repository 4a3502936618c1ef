package coordinator

import (
	"context"
	"errors"
	"slices"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// The methods in this file are those of group.Groups, for a caller that may use the group as it is. Whether it may consume the
// topics that its request adds is for the front end to check. A request may still take effect after its context has ended.

// Join waits until the rebalance has all its members.
func (c *Coordinator) Join(ctx context.Context, who Caller, r group.Join) (group.JoinResult, error) {
	return withTopics(ctx, c, &r.Known, func() (group.JoinResult, []string, error) {
		result, err := onGroup(ctx, c, who, r.Group, func(p *partition, now time.Time, answer func(group.JoinResult)) {
			p.Machine.Join(now, r, answer)
		})
		return result, result.Unknown, err
	})
}

// Sync waits until the leader's assignment is stored.
func (c *Coordinator) Sync(ctx context.Context, who Caller, r group.Sync) (group.SyncResult, error) {
	return onGroup(ctx, c, who, r.Group, func(p *partition, now time.Time, answer func(group.SyncResult)) {
		p.Machine.Sync(now, r, answer)
	})
}

// Heartbeat keeps a member of a classic group alive.
func (c *Coordinator) Heartbeat(ctx context.Context, who Caller, from group.Member) (group.Code, error) {
	type result struct {
		code   group.Code
		topics []string
	}
	r, err := atOnce(ctx, c, who, from.Group, func(s *group.Groups, now time.Time) result {
		return result{s.Heartbeat(now, from), s.GuestTopics(from)}
	})
	if err == nil && r.code == group.OK && len(r.topics) > 0 {
		c.updateGuestTopics(ctx, who, from, r.topics)
	}
	return r.code, err
}

// Leave removes members of one classic group, and returns a code for each.
func (c *Coordinator) Leave(ctx context.Context, who Caller, groupID string, members []group.Member) ([]group.Code, error) {
	return atOnce(ctx, c, who, groupID, func(s *group.Groups, now time.Time) (codes []group.Code) {
		for _, m := range members {
			m.Group = groupID
			codes = append(codes, s.Leave(now, m))
		}
		return codes
	})
}

// Subscription returns what a member of the consumer protocol has last asked for.
func (c *Coordinator) Subscription(ctx context.Context, who Caller, m group.Member) (group.Subscription, error) {
	return atOnce(ctx, c, who, m.Group, func(s *group.Groups, _ time.Time) group.Subscription { return s.Subscription(m) })
}

// ConsumerHeartbeat serves a member of the consumer protocol.
func (c *Coordinator) ConsumerHeartbeat(
	ctx context.Context, who Caller, r group.ConsumerHeartbeat,
) (group.ConsumerResult, error) {
	return withTopics(ctx, c, &r.Known, func() (group.ConsumerResult, []string, error) {
		result, err := atOnce(ctx, c, who, r.Group, func(s *group.Groups, now time.Time) group.ConsumerResult {
			return s.ConsumerHeartbeat(now, r)
		})
		return result, result.Unknown, err
	})
}

// Commit stores offsets.
func (c *Coordinator) Commit(ctx context.Context, who Caller, r group.Commit) (group.Code, error) {
	return atOnce(ctx, c, who.committing(), r.Group, func(s *group.Groups, now time.Time) group.Code { return s.Commit(now, r) })
}

// Offsets is what a group has committed, and what open transactions may still commit for it.
type Offsets struct{ Committed, Pending []group.Offset }

// Offsets returns a group's offsets in the topics that exist.
func (c *Coordinator) Offsets(ctx context.Context, who Caller, from group.Member) (Offsets, group.Code, error) {
	type result struct {
		Offsets
		p    *partition
		code group.Code
	}
	r, err := onGroup(ctx, c, who.needing(authz.DescribeGroup), from.Group, func(p *partition, _ time.Time, answer func(result)) {
		p.Confirm() // a successor may have taken newer commits
		offsets, code := p.Machine.Offsets(from)
		answer(result{Offsets{offsets, p.Machine.Pending(from.Group)}, p, code})
	})
	if err != nil {
		return Offsets{}, 0, err
	}
	gone, err := c.forgetDeleted(ctx, r.p, topicsOf(r.Committed))
	if err != nil {
		return Offsets{}, 0, err
	}
	r.Committed = slices.DeleteFunc(r.Committed, func(o group.Offset) bool {
		return slices.Contains(gone, group.TopicRef{Name: o.Topic, ID: o.TopicID})
	})
	return r.Offsets, r.code, nil
}

// DeleteOffsets deletes the offsets of partitions, except in the topics that a member subscribes to, which it returns.
func (c *Coordinator) DeleteOffsets(
	ctx context.Context, who Caller, groupID string, partitions map[string][]int32,
) ([]string, group.Code, error) {
	type result struct {
		subscribed []string
		code       group.Code
	}
	r, err := atOnce(ctx, c, who.needing(authz.DeleteGroup), groupID, func(s *group.Groups, now time.Time) (r result) {
		r.subscribed, r.code = s.DeleteOffsets(now, groupID, partitions)
		return r
	})
	return r.subscribed, r.code, err
}

// Delete removes an empty group with its offsets.
func (c *Coordinator) Delete(ctx context.Context, who Caller, groupID string) (group.Code, error) {
	who = who.needing(authz.DeleteGroup)
	return atOnce(ctx, c, who, groupID, func(s *group.Groups, _ time.Time) group.Code { return s.Delete(groupID) })
}

// Describe returns a group with its members.
func (c *Coordinator) Describe(ctx context.Context, who Caller, groupID string) (group.Description, error) {
	who = who.needing(authz.DescribeGroup)
	return atOnce(ctx, c, who, groupID, func(s *group.Groups, _ time.Time) group.Description { return s.Describe(groupID) })
}

// List returns those groups of this broker that the caller may see. Clients ask every broker, so it takes the partitions that
// have a log and no owner.
func (c *Coordinator) List(ctx context.Context, who Caller) (all []group.Summary, _ error) {
	stored, err := c.logs.Stored(ctx)
	if err != nil {
		return nil, err
	}
	for _, index := range stored {
		some, err := c.listPartition(ctx, who, index)
		if err != nil && !errors.Is(err, statelog.ErrNotCoordinator) {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

func (c *Coordinator) listPartition(ctx context.Context, who Caller, index int) (allowed []group.Summary, _ error) {
	p, err := c.logs.Partition(ctx, index)
	if err != nil {
		return nil, err
	}
	type listed struct {
		group.Summary
		scope group.Scope
	}
	groups, err := statelog.Ask(ctx, p, func(_ time.Time, answer func([]listed)) {
		var groups []listed
		for _, g := range p.Machine.List() {
			groups = append(groups, listed{g, p.Machine.Scope(g.ID)})
		}
		answer(groups)
	})
	for _, g := range groups {
		if who.sees(ctx, g.ID, g.scope) {
			allowed = append(allowed, g.Summary)
		}
	}
	return allowed, err
}
