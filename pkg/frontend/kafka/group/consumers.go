package group

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"time"
)

// Topic is a topic that a member of the consumer protocol subscribes to.
type Topic struct {
	Name       string
	ID         TopicID
	Partitions int32 // 0: it does not exist
}

// Partition is what the consumer protocol assigns.
type Partition struct {
	Topic TopicID
	Index int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}

// ByTopicID yields the indexes of sorted partitions, topic by topic.
func ByTopicID(partitions []Partition) iter.Seq2[TopicID, []int32] {
	return func(yield func(TopicID, []int32) bool) {
		var indexes []int32
		for i, p := range partitions {
			indexes = append(indexes, p.Index)
			if i+1 < len(partitions) && partitions[i+1].Topic == p.Topic {
				continue
			}
			if !yield(p.Topic, indexes) {
				return
			}
			indexes = nil
		}
	}
}

// partitions is a sorted set. It is replaced, never changed.
type partitions []Partition

func partitionSet(ps []Partition) partitions {
	return slices.Compact(slices.SortedFunc(slices.Values(ps), comparePartitions))
}

func (ps partitions) has(p Partition) bool {
	_, found := slices.BinarySearchFunc(ps, p, comparePartitions)
	return found
}

func (ps partitions) without(other partitions) partitions {
	return slices.DeleteFunc(slices.Clone(ps), other.has)
}

// Subscription is what a member of the consumer protocol has asked for, in its own words.
type Subscription struct {
	Names []string
	Regex string
}

// consumers is a group's state in the consumer protocol. Every change of the members raises the epoch, and computes the
// targets of that epoch in the same step.
type consumers struct {
	*group
	epoch   int32
	members map[string]*consumer
	racks   groupRacks
}

type consumer struct {
	id, instanceID, rack string
	client               Client
	rebalanceTimeout     time.Duration
	subscription         Subscription
	topics               []Topic // what the subscription stood for at the last heartbeat, by name
	assignor             string
	epoch, previousEpoch int32
	target               partitions
	assigned             partitions // it may read these
	revoking             partitions // it has been told to give these up, and has not confirmed that
	guest                *guest     // nil unless it speaks the classic protocol

	// These are not stored.
	expires, revokeBy time.Time
	isNew             bool                // the targets have not been computed with it
	heldSince         map[Partition]int32 // see holdsSince
}

// Epochs with a meaning of their own.
const (
	joinEpoch  = 0
	leaveEpoch = -1
	awayEpoch  = -2 // a static member keeps its partitions until it is back, or its session ends
)

// Subscription returns what a member of the consumer protocol or of a share group has last asked for.
func (s *Groups) Subscription(who Member) Subscription {
	if g := s.byID[who.Group]; g != nil && g.sharers.members[who.ID] != nil {
		return Subscription{Names: g.sharers.members[who.ID].names}
	}
	if g := s.byID[who.Group]; g != nil && g.consumers.members[who.ID] != nil {
		return g.consumers.members[who.ID].subscription
	}
	return Subscription{}
}

func (c *consumers) checkEpoch(from Member) Code {
	switch m := c.members[from.ID]; {
	case m == nil:
		return UnknownMemberID
	case m.epoch != from.Generation:
		return StaleMemberEpoch
	}
	return OK
}

// checkCommit accepts an earlier epoch for the partitions that the member has held since then (KIP-1251). A commit may be under
// way while a heartbeat raises the epoch.
func (c *consumers) checkCommit(r Commit) Code {
	if m, code := c.currentGuest(r.Member); m != nil {
		return code
	}
	code := c.checkEpoch(r.Member)
	m := c.members[r.ID]
	if code != StaleMemberEpoch || r.Generation > m.epoch {
		return code
	}
	for _, o := range r.Offsets {
		if since, holds := m.holdsSince(Partition{o.TopicID, o.Partition}); !holds || r.Generation < since {
			return StaleMemberEpoch
		}
	}
	return OK
}

// holdsSince returns the epoch in which a member got a partition. That is not stored. A coordinator that has not seen it takes
// the member's previous epoch: no other member can have had the partition in between, since this one would have needed two new
// epochs to give it up and to get it back.
func (m *consumer) holdsSince(p Partition) (epoch int32, holds bool) {
	if !m.assigned.has(p) && !m.revoking.has(p) {
		return 0, false
	}
	if since, known := m.heldSince[p]; known {
		return since, true
	}
	return max(1, m.previousEpoch), true
}

// noteHeld follows each step that may have changed what a member holds.
func (m *consumer) noteHeld(before *consumer) {
	if m.epoch == before.epoch && slices.Equal(m.assigned, before.assigned) && slices.Equal(m.revoking, before.revoking) {
		return
	}
	m.heldSince = map[Partition]int32{}
	for _, p := range slices.Concat(m.assigned, m.revoking) {
		since, held := before.holdsSince(p)
		if !held {
			since = m.epoch
		}
		m.heldSince[p] = since
	}
}

func (c *consumers) static(instanceID string) *consumer {
	if instanceID == "" {
		return nil
	}
	for _, m := range c.members {
		if m.instanceID == instanceID {
			return m
		}
	}
	return nil
}

func (c *consumers) drop(m *consumer) {
	delete(c.members, m.id)
	c.storeMemberRemoved(m.id)
}

func (c *consumers) expel(now time.Time, members ...*consumer) {
	for _, m := range members {
		c.drop(m)
	}
	if !c.becomeClassic(now) {
		c.nextEpoch(now)
	}
}

func (c *consumers) nextEpoch(now time.Time) {
	c.epoch++
	c.membersChanged(now)
	members := inOrder(c.members)
	for i, target := range c.assign(now, members) {
		if m := members[i]; !slices.Equal(m.target, target) {
			m.target = target
			c.store(m)
		}
	}
}

// assignor returns the assignor that most members ask for.
func (c *consumers) assignor() string {
	votes := map[string]int{}
	for _, m := range c.members {
		if m.assignor != "" {
			votes[m.assignor]++
		}
	}
	return cmp.Or(elected(votes), defaultAssignor)
}

// reconcile takes a member one step towards its target. It reaches the group's epoch only when it holds nothing beyond that.
func (c *consumers) reconcile(now time.Time, m *consumer, r *ConsumerHeartbeat) {
	if len(m.revoking) > 0 && (!r.HasOwned || slices.ContainsFunc(r.Owned, m.revoking.has)) {
		return
	}
	m.revoking = m.assigned.without(m.target)
	if len(m.revoking) > 0 {
		m.assigned = m.assigned.without(m.revoking)
		m.revokeBy = c.tickAt(now.Add(m.rebalanceTimeout))
		return
	}
	if m.epoch != c.epoch {
		m.previousEpoch, m.epoch = m.epoch, c.epoch
	}
	if len(m.assigned) != len(m.target) {
		m.assigned = m.target.without(c.heldBesides(m))
	}
}

// heldBesides returns what other members have yet to give up.
func (c *consumers) heldBesides(m *consumer) partitions {
	var held []Partition
	for _, other := range c.members {
		if other != m {
			held = append(append(held, other.assigned.without(other.target)...), other.revoking...)
		}
	}
	return partitionSet(held)
}

func (c *consumers) settled(m *consumer) bool {
	return m.epoch == c.epoch && len(m.revoking) == 0 && len(m.assigned) == len(m.target)
}

func (c *consumers) heard(now time.Time, m *consumer) {
	session := c.set.opts.ConsumerSessionTimeout
	if m.guest != nil {
		session = m.guest.sessionTimeout
	}
	m.expires = c.tickAt(now.Add(session))
}

func (c *consumers) tick(now time.Time) {
	gone := slices.DeleteFunc(inOrder(c.members), func(m *consumer) bool {
		late := len(m.revoking) > 0 && c.reached(now, m.revokeBy) ||
			m.guest != nil && !m.guest.deadline.IsZero() && c.reached(now, m.guest.deadline)
		return !late && !c.reached(now, m.expires)
	})
	if len(gone) > 0 {
		c.expel(now, gone...)
	}
}

func (c *consumers) resume(now time.Time) {
	for _, m := range c.members {
		m.revokeBy = now.Add(m.rebalanceTimeout)
		c.heard(now, m)
	}
}
