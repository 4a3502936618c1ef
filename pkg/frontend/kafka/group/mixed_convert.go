package group

import (
	"slices"
	"time"
)

// becomeGuests turns a classic group into one of the consumer protocol, for a member that is about to join. Every member keeps
// what it may be reading. If it refuses, it has changed nothing.
func (c *classic) becomeGuests(now time.Time, r *ConsumerHeartbeat) ConsumerResult {
	switch {
	case r.Generation != joinEpoch:
		return refusal(UnknownMemberID, "The member is not in the group.")
	case c.members[r.ID] != nil:
		return refusal(InvalidRequest, "A member of the classic protocol has this member id.")
	case c.static(r.InstanceID) == nil && len(c.members) >= c.set.opts.MaxMembers:
		return refusal(GroupMaxSizeReached, "The group has %d members, which is the limit.", len(c.members))
	}
	members := inOrder(c.members)
	var claims []claim
	var names []string
	for _, m := range members {
		claim, plain := readClaim(c.protocolType, m.protocols, m.assignment)
		if !plain {
			return refusal(GroupIDNotFound, "The group has classic members that are no consumers, or whose assignor has data of its own. "+
				"Stop them all before the first member of the consumer protocol joins.")
		}
		claims, names = append(claims, claim), append(names, claim.names()...)
	}
	if missing := r.Known.lacks(names); len(missing) > 0 {
		return ConsumerResult{Code: RebalanceInProgress, Unknown: missing}
	}
	c.convert(now, members, claims, r.Known)
	return ConsumerResult{}
}

func (c *classic) convert(now time.Time, members []*classicMember, claims []claim, known Topics) {
	taken := map[Partition]bool{}
	take := func(ps partitions) partitions {
		ps = slices.DeleteFunc(ps, func(p Partition) bool { return taken[p] })
		for _, p := range ps {
			taken[p] = true
		}
		return ps
	}
	for i, old := range members {
		assigned := take(known.partitions(claims[i].assigned))
		m := &consumer{
			id: old.id, instanceID: old.instanceID, client: old.client, rebalanceTimeout: old.rebalanceTimeout, epoch: c.generation,
			assigned: assigned, target: assigned, guest: &guest{sessionTimeout: old.sessionTimeout, protocols: old.protocols},
		}
		m.subscribeGuest(claims[i].subscribed, known, old.topics)
		c.drop(old, RebalanceInProgress)
		c.consumers.members[m.id] = m
	}
	// Between the two rounds of a cooperative rebalance, a member still reads partitions that are assigned to nobody.
	for i, old := range members {
		m := c.consumers.members[old.id]
		m.revoking, m.revokeBy = take(known.partitions(claims[i].owned)), c.tickAt(now.Add(m.rebalanceTimeout))
		c.consumers.heard(now, m)
		c.consumers.store(m)
	}
	c.phase, c.leader, c.notBefore = empty, "", time.Time{}
	c.consumers.epoch = max(c.consumers.epoch, c.generation)
}

// becomeClassic turns a group that has only guests into a classic one, which rebalances to get a leader. It waits until all have
// the group's epoch: a member of another generation would lose its partitions without a last commit.
func (c *consumers) becomeClassic(now time.Time) bool {
	for _, m := range c.members {
		if m.guest == nil || m.epoch != c.epoch {
			return false
		}
	}
	if len(c.members) == 0 {
		return false
	}
	for _, old := range inOrder(c.members) {
		m := &classicMember{
			id: old.id, instanceID: old.instanceID, client: old.client, expires: old.expires, topics: old.topicNames(),
			sessionTimeout: old.guest.sessionTimeout, rebalanceTimeout: old.rebalanceTimeout,
			protocols: old.guest.protocols, assignment: old.encodeAssigned(),
		}
		c.drop(old)
		c.classic.members[m.id] = m
		c.classic.store(m)
	}
	c.isConsumer, c.classic.generation, c.classic.protocolType = false, c.epoch, consumerType
	c.classic.prepareRebalance(now)
	c.membersChanged(now)
	return true
}
