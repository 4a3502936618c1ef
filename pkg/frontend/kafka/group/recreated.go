package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Most clients commit by a topic's name, and keep their positions when the topic is deleted and created again. Such a commit
// would make the group skip the first records of the new topic. So a group remembers which topic of each name its members read,
// and takes no offset in a later one while a member holds a partition of the earlier one.
//
// The record for this removes the offset of a partition that no topic has, as those in subscribed.go do. Its topic is the id
// followed by the name.
const topicIDPartition int32 = -4

// followTopics notes the ids of topics, except where a member still holds a partition of an earlier topic.
func (g *group) followTopics(known Topics) {
	for _, name := range g.changedTopics(known) {
		g.followTopic(name, known[name])
	}
}

// followTopic takes the name that classic clients have for the topic.
func (g *group) followTopic(name string, t Topic) {
	if !g.hasChanged(t) {
		return
	}
	if classics, consumers := g.holdersOfEarlier(name, t); len(classics)+len(consumers) == 0 {
		g.storeTopicID(t)
	}
}

// expelReadersOfDeleted precedes a commit. A member that is expelled drops its positions and joins again. The group then begins
// the new topic at its start, since auto.offset.reset=latest would skip what has come meanwhile.
func (s *Groups) expelReadersOfDeleted(now time.Time, r Commit) {
	g := s.byID[r.Group]
	if g == nil {
		return
	}
	for _, name := range g.changedTopics(r.Known) {
		t := r.Known[name]
		classics, consumers := g.holdersOfEarlier(name, t)
		g.storeTopicID(t)
		if g.expelMembers(now, classics, consumers) {
			g.commitStartOf(now, t)
		}
	}
}

func (g *group) commitStartOf(now time.Time, t Topic) {
	offsets := make([]Offset, t.Partitions)
	for i := range offsets {
		offsets[i] = Offset{Topic: t.Name, TopicID: t.ID, Partition: int32(i), LeaderEpoch: -1}
	}
	g.supersedePending(offsets)
	g.commit(now, offsets, 0)
}

func (g *group) hasChanged(t Topic) bool { return g.subscribed[t.Name] && g.topicIDs[t.Name] != t.ID }

func (g *group) changedTopics(known Topics) (names []string) {
	for name, t := range known {
		if g.hasChanged(t) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// holdersOfEarlier returns the members that may have a position in the topic which had t's name before.
func (g *group) holdersOfEarlier(name string, t Topic) ([]*classicMember, []*consumer) {
	earlier := g.topicIDs[t.Name]
	if earlier == (TopicID{}) || earlier == t.ID {
		return nil, nil
	}
	return slices.DeleteFunc(inOrder(g.classic.members), func(m *classicMember) bool { return !m.holds(name) }),
		slices.DeleteFunc(inOrder(g.consumers.members), func(m *consumer) bool { return !m.holds(earlier, t.ID) })
}

// holds takes the client's name of a topic. Between its join and its sync a member has only what it has called its own.
func (m *classicMember) holds(name string) bool {
	if owns(m.protocols, name) {
		return true
	}
	if m.join != nil || m.sync != nil || m.mustSync {
		return false
	}
	var given kmsg.ConsumerMemberAssignment
	_ = given.ReadFrom(m.assignment) // the topics come first, and what follows differs among clients
	return slices.ContainsFunc(given.Topics, func(t kmsg.ConsumerMemberAssignmentTopic) bool {
		return t.Topic == name && len(t.Partitions) > 0
	})
}

// holds also counts a guest that has kept partitions by their name, which may stand for the later topic by now.
func (m *consumer) holds(earlier, later TopicID) bool {
	inEarlier := func(p Partition) bool { return p.Topic == earlier }
	if slices.ContainsFunc(m.assigned, inEarlier) || slices.ContainsFunc(m.revoking, inEarlier) {
		return true
	}
	return m.guest != nil && slices.ContainsFunc(m.guest.topics, func(t Topic) bool {
		return (t.ID == later || t.Partitions == 0) && owns(m.guest.protocols, t.Name)
	})
}

// owns reports whether a classic consumer has kept partitions of a topic when it last joined.
func owns(protocols []Protocol, name string) bool {
	for _, p := range protocols {
		var asked kmsg.ConsumerMemberMetadata
		_ = asked.ReadFrom(p.Metadata) // what follows the owned partitions differs among clients
		for _, t := range asked.OwnedPartitions {
			if t.Topic == name && len(t.Partitions) > 0 {
				return true
			}
		}
	}
	return false
}

func (g *group) storeTopicID(t Topic) {
	g.topicIDs[t.Name] = t.ID
	g.set.changes.topicID(g.id, t.Name, t.ID)
}

func (g *group) snapshotTopicIDs(c *codec) {
	for _, topic := range slices.Sorted(maps.Keys(g.topicIDs)) {
		c.topicID(g.id, topic, g.topicIDs[topic])
	}
}

func (c *codec) topicID(group, topic string, id TopicID) {
	c.offsetRemoved(group, string(id[:])+topic, topicIDPartition)
}

func (g *group) applyTopicID(fields string) bool {
	var id TopicID
	topic := fields[copy(id[:], fields):]
	g.topicIDs[topic] = id
	return topic != ""
}
