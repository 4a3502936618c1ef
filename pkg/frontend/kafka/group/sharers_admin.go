package group

import (
	"maps"
	"time"
)

// The offsets of a share group are changed at the owners of its partitions, between ReserveShare and ReleaseShare.

// Reservation keeps members from joining a share group.
type Reservation struct {
	Group, Token string
	Until        time.Time
	// Add are topics in which the group is about to get subscriptions. With any, a missing group is created.
	Add []Topic
}

// ReserveShare returns the topics of a share group, unless it has members.
func (s *Groups) ReserveShare(now time.Time, r Reservation) ([]TopicRef, Code) {
	switch g := s.byID[r.Group]; {
	case g != nil && !g.mayShare(), len(r.Add) == 0 && (g == nil || !g.sharers.isShare):
		return nil, GroupIDNotFound
	case g != nil && !g.empty():
		return nil, NonEmptyGroup
	}
	c := &s.getOrAdd(r.Group).sharers
	if len(r.Add) > 0 {
		c.nextEpoch(now, r.Add)
	}
	c.reserved[r.Token] = r.Until
	return c.topicRefs(), OK
}

// ReleaseShare ends a reservation. The group forgets the topics in which its subscriptions have been deleted, unless a member may
// have made new ones meanwhile, or another reservation.
func (s *Groups) ReleaseShare(now time.Time, r Reservation, deleted []TopicRef) Code {
	g := s.byID[r.Group]
	if g == nil {
		return GroupIDNotFound
	}
	until, held := g.sharers.reserved[r.Token]
	delete(g.sharers.reserved, r.Token)
	if len(deleted) > 0 && (!held || !now.Before(until) || g.sharers.isReserved(now)) {
		return CoordinatorLoading
	}
	for _, t := range deleted {
		g.sharers.forget(now, t)
	}
	return OK
}

func (c *sharers) isReserved(now time.Time) bool {
	maps.DeleteFunc(c.reserved, func(_ string, until time.Time) bool { return !now.Before(until) })
	return len(c.reserved) > 0
}

func (c *sharers) forget(now time.Time, t TopicRef) {
	if id, has := c.topics[t.Name]; has && id == t.ID {
		delete(c.topics, t.Name)
		delete(c.awaited, t.Name)
		c.nextEpoch(now, nil)
	}
}
