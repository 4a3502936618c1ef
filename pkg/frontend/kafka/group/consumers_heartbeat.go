package group

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// ConsumerHeartbeat is a ConsumerGroupHeartbeat request. An empty rack or assignor, and a timeout that is not positive, are
// unchanged.
type ConsumerHeartbeat struct {
	Member
	Client           Client
	Rack, Assignor   string
	RebalanceTimeout time.Duration
	Subscription     Subscription // always whole
	Topics           []Topic      // what the subscription stands for now
	LeaderRacks      LeaderRacks  // of Topics; may be nil
	Owned            []Partition
	HasOwned         bool
	Full             bool   // the client has sent every field, as it does when it may have missed an answer
	Known            Topics // see JoinResult.Unknown
}

// ConsumerResult answers a ConsumerHeartbeat.
type ConsumerResult struct {
	Code          Code
	Message       string
	MemberID      string
	Epoch         int32
	Interval      time.Duration
	Assigned      []Partition // sorted
	HasAssignment bool
	Unknown       []string // as in JoinResult
}

// reconcileInterval is the heartbeat interval of a member that waits for partitions which others must give up first.
const reconcileInterval = 500 * time.Millisecond

func refusal(code Code, format string, args ...any) ConsumerResult {
	return ConsumerResult{Code: code, Message: fmt.Sprintf(format, args...)}
}

// ConsumerHeartbeat is the one request of the consumer protocol: with it a member joins, stays, learns its partitions, confirms
// that it has given some up, and leaves.
func (s *Groups) ConsumerHeartbeat(now time.Time, r ConsumerHeartbeat) ConsumerResult {
	if refused := r.check(); refused.Code != OK {
		return refused
	}
	g := s.byID[r.Group]
	wasClassic := g != nil && len(g.classic.members) > 0
	switch {
	case g != nil && g.sharers.isShare:
		return refusal(GroupIDNotFound, "Group %.200s is not a consumer group.", r.Group)
	case wasClassic:
		if refused := g.classic.becomeGuests(now, &r); refused.Code != OK {
			return refused
		}
	case g == nil && r.Generation != joinEpoch:
		return refusal(UnknownMemberID, "The group does not exist.")
	}
	c := &s.getOrAdd(r.Group).consumers
	find := c.find
	if r.Generation == joinEpoch {
		find = c.join
	}
	m, refused := find(&r)
	switch {
	case m == nil:
		return refused
	case r.Generation < 0:
		c.leave(now, m, r.Generation)
		return ConsumerResult{MemberID: m.id, Epoch: r.Generation}
	}
	m.isNew = m.isNew || wasClassic
	return c.advance(now, m, &r)
}

func (r *ConsumerHeartbeat) check() ConsumerResult {
	switch {
	case r.Group == "":
		return refusal(InvalidRequest, "The group id is empty.")
	case r.Assignor != "" && assignorTable[r.Assignor] == nil:
		return refusal(UnsupportedAssignor, "The assignor %.100q is not supported. Use uniform or range.", r.Assignor)
	case r.Generation < awayEpoch, r.Generation == awayEpoch && r.InstanceID == "":
		return refusal(InvalidRequest, "The member epoch %d is not valid for this member.", r.Generation)
	case r.Generation != joinEpoch && r.ID == "":
		return refusal(InvalidRequest, "The member id is empty.")
	case r.Generation == joinEpoch && (r.RebalanceTimeout <= 0 || len(r.Owned) > 0):
		return refusal(InvalidRequest, "A member that joins must give a rebalance timeout, and own no partitions.")
	}
	return ConsumerResult{}
}

// find accepts the previous epoch from a member that has missed an answer, if it holds nothing but its own.
func (c *consumers) find(r *ConsumerHeartbeat) (*consumer, ConsumerResult) {
	m := c.members[r.ID]
	switch {
	case (m == nil || r.InstanceID != m.instanceID) && c.static(r.InstanceID) != nil:
		return nil, refusal(FencedInstanceID, "Another member has the instance id %.100q.", r.InstanceID)
	case m == nil || m.guest != nil:
		return nil, refusal(UnknownMemberID, "The member is not in the group.")
	case r.Generation < 0 || r.Generation == m.epoch:
	case r.Generation != m.previousEpoch || !r.HasOwned || len(partitionSet(r.Owned).without(m.assigned)) > 0:
		return nil, refusal(FencedMemberEpoch, "The member's epoch is %d, not %d. It must give up its partitions and join again.",
			m.epoch, r.Generation)
	}
	return m, ConsumerResult{}
}

// join returns a member that holds nothing. It has the target of the member whose place it takes, if any.
func (c *consumers) join(r *ConsumerHeartbeat) (*consumer, ConsumerResult) {
	same, old := c.members[r.ID], c.static(r.InstanceID)
	switch {
	case old != nil && old != same && (old.epoch != awayEpoch && old.guest == nil || same != nil): // static guests never leave
		return nil, refusal(UnreleasedInstanceID, "The member with the instance id %.100q has not left.", r.InstanceID)
	case old == nil && same == nil && len(c.members) >= c.set.opts.MaxMembers:
		return nil, refusal(GroupMaxSizeReached, "The group has %d members, which is the limit.", len(c.members))
	}
	m := &consumer{id: r.ID, instanceID: r.InstanceID}
	if m.id == "" {
		m.id = c.set.newID()
	}
	if old = cmp.Or(old, same); old != nil {
		m.subscription, m.topics, m.assignor, m.target = old.subscription, old.topics, old.assignor, old.target
		c.drop(old)
		c.scope = nil
	}
	m.isNew = old == nil
	c.members[m.id], c.isConsumer = m, true
	return m, ConsumerResult{}
}

func (c *consumers) leave(now time.Time, m *consumer, epoch int32) {
	if epoch == leaveEpoch || m.instanceID == "" {
		c.expel(now, m)
		return
	}
	m.epoch, m.previousEpoch, m.revoking = awayEpoch, awayEpoch, nil
	m.assigned = m.assigned.without(m.assigned.without(m.target))
	c.heard(now, m)
	c.store(m)
}

func (c *consumers) advance(now time.Time, m *consumer, r *ConsumerHeartbeat) ConsumerResult {
	before := *m
	c.heard(now, m)
	m.client, m.rack, m.assignor = r.Client, cmp.Or(r.Rack, m.rack), cmp.Or(r.Assignor, m.assignor)
	m.rebalanceTimeout = cmp.Or(max(r.RebalanceTimeout, 0), m.rebalanceTimeout)
	m.subscription = Subscription{sortedSet(r.Subscription.Names), r.Subscription.Regex}
	m.topics = slices.Compact(slices.SortedFunc(slices.Values(r.Topics), func(a, b Topic) int {
		return cmp.Compare(a.Name, b.Name)
	}))
	c.noteLeaderRacks(r.LeaderRacks)
	if m.isNew || m.assignor != before.assignor || !slices.Equal(m.topics, before.topics) || c.leadersHaveMoved(now) {
		m.isNew = false
		c.nextEpoch(now)
	}
	c.reconcile(now, m, r)
	m.noteHeld(&before)
	if !sameStored(m, &before) {
		c.store(m)
	}
	for _, t := range m.topics {
		c.followTopic(t.Name, t)
	}
	result := ConsumerResult{MemberID: m.id, Epoch: m.epoch, Interval: c.set.opts.ConsumerHeartbeatInterval}
	if !c.settled(m) {
		result.Interval = min(result.Interval, reconcileInterval)
	}
	if r.Full || r.Generation != m.epoch || !slices.Equal(m.assigned, before.assigned) {
		result.Assigned, result.HasAssignment = m.assigned, true
	}
	return result
}
