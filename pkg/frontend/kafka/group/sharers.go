package group

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// sharers is a group's state as a share group (KIP-932). Each member gets every partition of its topics, so that a slow one
// leaves no partition unread, and there is never a rebalance. The owners of the partitions keep the group's progress.
type sharers struct {
	*group
	isShare bool
	epoch   int32
	members map[string]*sharer
	topics  map[string]TopicID // those in which the group may have a subscription

	reserved map[string]time.Time // see ReserveShare; not stored
	// awaited are the topics that were created after the group had subscribed to their names. It is not stored, because it is needed
	// only until the members have fetched.
	awaited map[string]TopicID
}

type sharer struct {
	id, rack             string
	client               Client
	names                []string
	topics               []Topic // what the names stood for at the last heartbeat
	epoch, previousEpoch int32
	sessionTimeout       time.Duration

	expires time.Time // not stored
}

// ShareHeartbeat is a ShareGroupHeartbeat request. An empty rack is unchanged.
type ShareHeartbeat struct {
	Member
	Client         Client
	Rack           string
	Names          []string // always all of the subscription
	Topics         []Topic
	Full           bool // the client has sent its subscription
	SessionTimeout time.Duration
}

// ShareHeartbeat lets a member of a share group join, stay, learn its partitions and leave. The result has no Interval.
func (s *Groups) ShareHeartbeat(now time.Time, r ShareHeartbeat) ConsumerResult {
	if refused := s.checkShareHeartbeat(&r); refused.Code != OK {
		return refused
	}
	c := &s.getOrAdd(r.Group).sharers
	m := c.members[r.ID]
	switch {
	case r.Generation == leaveEpoch:
		c.expel(now, m)
		return ConsumerResult{MemberID: m.id, Epoch: leaveEpoch}
	case m == nil && c.isReserved(now):
		return refusal(CoordinatorLoading, "The offsets of the group are being changed.")
	case m == nil && len(c.members) >= s.opts.MaxMembers:
		return refusal(GroupMaxSizeReached, "The group has %d members, which is the limit.", len(c.members))
	case m == nil:
		m = &sharer{id: r.ID}
		c.members[m.id] = m
	case r.Generation != joinEpoch && r.Generation != m.epoch && r.Generation != m.previousEpoch:
		return refusal(FencedMemberEpoch, "The member's epoch is %d, not %d. It must join again.", m.epoch, r.Generation)
	}
	c.advance(now, m, &r)
	result := ConsumerResult{MemberID: m.id, Epoch: m.epoch}
	if r.Full || r.Generation != m.epoch {
		result.Assigned, result.HasAssignment = m.assigned(), true
	}
	return result
}

func (s *Groups) checkShareHeartbeat(r *ShareHeartbeat) ConsumerResult {
	g, joins := s.byID[r.Group], r.Generation == joinEpoch
	switch {
	case r.Group == "" || r.ID == "" || r.Generation < leaveEpoch:
		return refusal(InvalidRequest, "The group id or the member id is empty, or the member epoch is not valid.")
	case joins && len(r.Names) == 0:
		return refusal(InvalidRequest, "A member that joins must subscribe to a topic.")
	case g != nil && !g.mayShare():
		return refusal(GroupIDNotFound, "Group %.200s is not a share group.", r.Group)
	case !joins && (g == nil || g.sharers.members[r.ID] == nil):
		return refusal(UnknownMemberID, "The member is not in the group.")
	}
	return ConsumerResult{}
}

// mayShare reports that the group is a share group, or has nothing that it would lose by becoming one.
func (g *group) mayShare() bool {
	return g.sharers.isShare || g.empty() && len(g.offsets)+len(g.subscribed)+len(g.pending)+len(g.classic.pending) == 0
}

func (c *sharers) advance(now time.Time, m *sharer, r *ShareHeartbeat) {
	next := *m
	next.client, next.rack, next.names, next.sessionTimeout = r.Client, cmp.Or(r.Rack, m.rack), sortedSet(r.Names), r.SessionTimeout
	next.topics = slices.Compact(slices.SortedFunc(slices.Values(r.Topics), func(a, b Topic) int {
		return cmp.Compare(a.Name, b.Name)
	}))
	reassigned := m.epoch == joinEpoch || !slices.Equal(next.topics, m.topics)
	changed := reassigned || next.client != m.client || next.rack != m.rack || next.sessionTimeout != m.sessionTimeout ||
		!slices.Equal(next.names, m.names)
	if reassigned {
		c.noteAwaited(next.topics)
	}
	*m = next
	m.expires = c.tickAt(now.Add(m.sessionTimeout))
	if reassigned {
		c.nextEpoch(now, m.topics)
		m.previousEpoch, m.epoch = m.epoch, c.epoch
	}
	if changed {
		c.set.changes.sharer(c.id, m)
	}
}

// noteAwaited precedes a change of a member's topics.
func (c *sharers) noteAwaited(topics []Topic) {
	for _, t := range topics {
		earlier, known := c.topics[t.Name]
		if t.Partitions == 0 || known && earlier == t.ID {
			continue
		}
		for _, m := range c.members {
			known = known || slices.ContainsFunc(m.topics, func(o Topic) bool { return o.Name == t.Name && o.ID != t.ID })
		}
		if known {
			if c.awaited == nil {
				c.awaited = map[string]TopicID{}
			}
			c.awaited[t.Name] = t.ID
		}
	}
}

// nextEpoch follows each change of the members or their topics, and adds topics to the group.
func (c *sharers) nextEpoch(now time.Time, topics []Topic) {
	for _, t := range topics {
		if t.Partitions > 0 {
			c.topics[t.Name] = t.ID
		}
	}
	c.isShare = true
	c.epoch++
	c.membersChanged(now)
	c.set.changes.shareHeader(c)
}

func (m *sharer) assigned() []Partition {
	var all []Partition
	for _, t := range m.topics {
		for index := range t.Partitions {
			all = append(all, Partition{t.ID, index})
		}
	}
	return partitionSet(all)
}

func (c *sharers) expel(now time.Time, members ...*sharer) {
	for _, m := range members {
		delete(c.members, m.id)
		c.storeMemberRemoved(m.id)
	}
	c.nextEpoch(now, nil)
}

func (c *sharers) tick(now time.Time) {
	gone := slices.DeleteFunc(inOrder(c.members), func(m *sharer) bool { return !c.reached(now, m.expires) })
	if len(gone) > 0 {
		c.expel(now, gone...)
	}
}

func (c *sharers) resume(now time.Time) {
	for _, m := range c.members {
		m.expires = c.tickAt(now.Add(m.sessionTimeout))
	}
}

func (c *sharers) topicRefs() (all []TopicRef) {
	for _, name := range slices.Sorted(maps.Keys(c.topics)) {
		all = append(all, TopicRef{name, c.topics[name]})
	}
	return all
}

func (c *sharers) describe(d *Description) {
	d.Generation, d.Protocol, d.Shared = c.epoch, "simple", c.topicRefs()
	for _, m := range inOrder(c.members) {
		assigned := m.assigned()
		d.Members = append(d.Members, MemberDescription{
			ID: m.id, Client: m.client, Rack: m.rack, Epoch: m.epoch, Subscription: Subscription{Names: m.names}, Topics: m.topics,
			Assigned: assigned, Target: assigned,
		})
	}
}
