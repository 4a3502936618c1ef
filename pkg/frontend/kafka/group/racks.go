package group

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// LeaderRacks has the rack of each partition's leader, by the partition's index. It is empty where that is not known.
type LeaderRacks map[TopicID][]string

func (r LeaderRacks) of(p Partition) string {
	if racks := r[p.Topic]; int(p.Index) < len(racks) {
		return racks[p.Index]
	}
	return ""
}

// reassignAfter is the least time between an assignment and one that only follows leaders to other racks. The consumers are
// served meanwhile, so a rolling restart of the brokers need not cause a rebalance at each step.
const reassignAfter = 2 * time.Minute

// groupRacks is what a group has heard of the leaders of its partitions. It is not stored: each heartbeat tells it again.
type groupRacks struct {
	leaders    LeaderRacks
	changed    bool // since the last assignment
	assignedAt time.Time
}

func (c *consumers) noteLeaderRacks(heard LeaderRacks) {
	for id, racks := range heard {
		if slices.Equal(c.racks.leaders[id], racks) {
			continue
		}
		if c.racks.leaders == nil {
			c.racks.leaders = LeaderRacks{}
		}
		c.racks.leaders[id], c.racks.changed = racks, true
	}
}

// leadersHaveMoved reports that the racks of leaders have changed, and that the members would now get other partitions.
func (c *consumers) leadersHaveMoved(now time.Time) bool {
	if !c.racks.changed || now.Sub(c.racks.assignedAt) < reassignAfter {
		return false
	}
	members := inOrder(c.members)
	return !slices.EqualFunc(members, c.assign(now, members), func(m *consumer, target partitions) bool {
		return slices.Equal(m.target, target)
	})
}

// assign returns the target of each member. Only the uniform assignor looks at racks: range promises that topics with equal counts
// are split alike.
func (c *consumers) assign(now time.Time, members []*consumer) []partitions {
	assignor := c.assignor()
	targets := assignorTable[assignor](members)
	c.racks.changed, c.racks.assignedAt = false, now
	if assignor != defaultAssignor || len(c.racks.leaders) == 0 {
		return targets
	}
	byID, _ := demands(members)
	maps.DeleteFunc(c.racks.leaders, func(id TopicID, _ []string) bool { return byID[id] == nil })
	return keepInRacks(members, targets, c.racks.leaders)
}

// keepInRacks lets members exchange partitions, so that as many as possible are read in the rack of their leader. Each member keeps
// its number of partitions, and a partition moves only for an exchange that brings one into its rack.
func keepInRacks(members []*consumer, targets []partitions, leaders LeaderRacks) []partitions {
	byID, _ := demands(members)
	pools, poolOf := map[string]*exchange{}, map[TopicID]*exchange{}
	for id, d := range byID {
		subscribers := fmt.Sprint(d.subscribers)
		if pools[subscribers] == nil {
			pools[subscribers] = &exchange{leaders: leaders, offered: map[string][]slot{}}
		}
		poolOf[id] = pools[subscribers]
	}
	var slots []slot
	for i, m := range members {
		for j := range targets[i] {
			s := slot{&targets[i][j], m.rack}
			slots = append(slots, s)
			poolOf[s.Topic].offer(s)
		}
	}
	for _, s := range slots {
		poolOf[s.Topic].improve(s)
	}
	return sortEach(targets)
}

// slot is a place in the target of a member.
type slot struct {
	*Partition
	rack string // of the member
}

// exchange has the partitions of topics with the same subscribers, which any of those members may get.
type exchange struct {
	leaders LeaderRacks
	offered map[string][]slot // those outside the rack of their leader, by that rack
}

func (e *exchange) offer(s slot) {
	if rack := e.leaders.of(*s.Partition); rack != "" && rack != s.rack {
		e.offered[rack] = append(e.offered[rack], s)
	}
}

// improve gives a slot a partition that is led in its rack, unless it has one or none is on offer.
func (e *exchange) improve(s slot) {
	for e.leaders.of(*s.Partition) != s.rack && len(e.offered[s.rack]) > 0 {
		other := e.offered[s.rack][0]
		e.offered[s.rack] = e.offered[s.rack][1:]
		if e.leaders.of(*other.Partition) == s.rack { // or an earlier exchange has taken it
			*s.Partition, *other.Partition = *other.Partition, *s.Partition
			e.offer(other)
		}
	}
}
