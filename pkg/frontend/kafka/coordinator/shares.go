package coordinator

import (
	"context"
	"crypto/rand"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// reserveFor bounds a change of a share group's offsets.
const reserveFor = 25 * time.Second

// ShareHeartbeat serves a member of a share group.
func (c *Coordinator) ShareHeartbeat(ctx context.Context, who Caller, r group.ShareHeartbeat) (group.ConsumerResult, error) {
	return atOnce(ctx, c, who, r.Group, func(s *group.Groups, now time.Time) group.ConsumerResult {
		return s.ShareHeartbeat(now, r)
	})
}

// ShareChange is a change of the subscriptions that a share group has in its topics.
type ShareChange struct {
	Group string
	// Add are the topics in which Do may create subscriptions. Without any, the caller must be allowed to delete the group.
	Add []group.Topic
	// Do gets all topics of the group, and returns those in which it has deleted every subscription.
	Do func(ctx context.Context, topics []group.TopicRef) (deleted []group.TopicRef)
}

// ChangeShare runs a change while the group has no members, and none can join.
func (c *Coordinator) ChangeShare(ctx context.Context, who Caller, change ShareChange) (group.Code, error) {
	type result struct {
		topics []group.TopicRef
		code   group.Code
	}
	p, err := c.logs.Partition(ctx, partitionOf(change.Group))
	if err != nil {
		return 0, err
	}
	if len(change.Add) == 0 {
		who = who.needing(authz.DeleteGroup)
	} else {
		who = who.committing()
	}
	r := group.Reservation{Group: change.Group, Token: rand.Text(), Until: time.Now().Add(reserveFor), Add: change.Add}
	reserved, err := onPartition(ctx, c, groupAt{p, r.Group}, who, func(p *partition, now time.Time, answer func(result)) {
		p.Confirm() // a successor may have let members in
		topics, code := p.Machine.ReserveShare(now, r)
		answer(result{topics, code})
	})
	var deleted []group.TopicRef
	if err == nil && reserved.code == group.OK {
		within, cancel := context.WithDeadline(ctx, r.Until.Add(-time.Second))
		deleted = change.Do(within, reserved.topics)
		cancel()
	}
	code, failed := statelog.Ask(ctx, p, func(now time.Time, answer func(group.Code)) {
		answer(p.Machine.ReleaseShare(now, r, deleted))
	})
	if err != nil || reserved.code != group.OK {
		return reserved.code, err
	}
	return code, failed
}
