package group

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// MaxOffsetMetadata bounds the text that a client commits with an offset (offset.metadata.max.bytes).
const MaxOffsetMetadata = 4096

// TopicID tells a topic from earlier ones of its name.
type TopicID = [16]byte

// Offset is where a group goes on reading a partition.
type Offset struct {
	Topic       string
	TopicID     TopicID
	Partition   int32
	Offset      int64
	LeaderEpoch int32
	Metadata    string
}

// Commit is an OffsetCommit request. One from outside the group has no member and a negative generation.
type Commit struct {
	Member
	Retention time.Duration // instead of Options.OffsetsRetention, if positive
	Offsets   []Offset
	Known     Topics // those of the offsets
}

type topicOffsets struct {
	id         TopicID
	partitions map[int32]committed
}

type committed struct {
	offset      int64
	leaderEpoch int32
	metadata    string
	at          time.Time
	retention   time.Duration
}

// Commit stores all offsets or none.
func (s *Groups) Commit(now time.Time, r Commit) Code {
	s.expelReadersOfDeleted(now, r)
	if code := s.checkCommit(now, r); code != OK || len(r.Offsets) == 0 {
		return code
	}
	if slices.ContainsFunc(r.Offsets, func(o Offset) bool { return len(o.Metadata) > MaxOffsetMetadata }) {
		return OffsetMetadataTooLarge
	}
	g := s.getOrAdd(r.Group)
	g.supersedePending(r.Offsets)
	g.commit(now, r.Offsets, r.Retention)
	return OK
}

func (g *group) commit(now time.Time, offsets []Offset, retention time.Duration) {
	for _, o := range offsets {
		c := committed{o.Offset, o.LeaderEpoch, o.Metadata, now, retention}
		if !g.movesForward(o) {
			g.revise()
		}
		g.putOffset(o.Topic, o.TopicID, o.Partition, c)
		g.set.changes.offset(g.id, o.Topic, o.TopicID, o.Partition, c)
		g.tickAt(g.expiry(c))
	}
}

func compareOffsets(a, b Offset) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func (s *Groups) checkCommit(now time.Time, r Commit) Code {
	from := r.Member
	switch g := s.byID[from.Group]; {
	case g != nil && g.sharers.isShare:
		return GroupIDNotFound
	case from.Generation < 0 && (g == nil || g.empty()):
		return OK
	case g == nil:
		return IllegalGeneration
	case g.isConsumer:
		return g.consumers.checkCommit(r)
	}
	c, m, code := s.currentMember(from)
	if code != OK {
		return code
	}
	if c.phase == completing {
		return RebalanceInProgress
	}
	c.heard(now, m)
	return OK
}

func (g *group) putOffset(topic string, id TopicID, partition int32, c committed) {
	t := g.offsets[topic]
	if t == nil || t.id != id {
		t = &topicOffsets{id, map[int32]committed{}}
		g.offsets[topic], g.scope = t, nil
	}
	t.partitions[partition] = c
}

// Offsets returns all offsets of a group, by topic and partition. A member of the consumer protocol that names itself must
// have its current epoch.
func (s *Groups) Offsets(from Member) ([]Offset, Code) {
	g := s.byID[from.Group]
	if g == nil {
		return nil, OK
	}
	if g.isConsumer && (from.ID != "" || from.Generation >= 0) {
		if code := g.consumers.checkEpoch(from); code != OK {
			return nil, code
		}
	}
	var out []Offset
	g.eachOffset(func(topic string, id TopicID, partition int32, c committed) {
		out = append(out, Offset{topic, id, partition, c.offset, c.leaderEpoch, c.metadata})
	})
	return out, OK
}

func (g *group) eachOffset(visit func(topic string, id TopicID, partition int32, c committed)) {
	for _, name := range slices.Sorted(maps.Keys(g.offsets)) {
		t := g.offsets[name]
		for _, p := range slices.Sorted(maps.Keys(t.partitions)) {
			visit(name, t.id, p, t.partitions[p])
		}
	}
}

// DeleteOffsets deletes the offsets of partitions, given by topic. It leaves out, and returns, the topics that a member
// subscribes to.
func (s *Groups) DeleteOffsets(now time.Time, id string, partitions map[string][]int32) (subscribed []string, _ Code) {
	g := s.byID[id]
	switch {
	case g == nil || g.sharers.isShare:
		return nil, GroupIDNotFound
	case g.currentScope().opaque:
		return nil, NonEmptyGroup
	}
	for _, topic := range slices.Sorted(maps.Keys(partitions)) {
		if g.subscribes(topic) {
			subscribed = append(subscribed, topic)
			continue
		}
		for _, p := range partitions[topic] {
			g.deleteOffset(topic, p)
		}
		if g.offsets[topic] == nil {
			g.forgetSubscribed(topic)
		}
	}
	g.tickAt(now)
	return subscribed, OK
}

// TopicRef names a topic as it was when an offset was committed.
type TopicRef struct {
	Name string
	ID   TopicID
}

// CommittedTopics returns the topics in which any group has offsets.
func (s *Groups) CommittedTopics() []TopicRef {
	refs := map[TopicRef]bool{}
	for _, g := range s.byID {
		for name, t := range g.offsets {
			refs[TopicRef{name, t.id}] = true
		}
		for name, id := range g.sharers.topics {
			refs[TopicRef{name, id}] = true
		}
	}
	return slices.Collect(maps.Keys(refs))
}

// ForgetTopic deletes all groups' offsets in a topic that has been deleted.
func (s *Groups) ForgetTopic(now time.Time, topic TopicRef) {
	for _, g := range inOrder(s.byID) {
		g.sharers.forget(now, topic)
		if t := g.offsets[topic.Name]; t != nil && t.id == topic.ID {
			for _, p := range slices.Sorted(maps.Keys(t.partitions)) {
				g.deleteOffset(topic.Name, p)
			}
			if !g.subscribes(topic.Name) {
				g.forgetSubscribed(topic.Name)
			}
			g.tickAt(now)
		}
	}
}

func (g *group) deleteOffset(topic string, partition int32) {
	if g.dropOffset(topic, partition) {
		g.set.changes.offsetRemoved(g.id, topic, partition)
		g.revise()
	}
}

func (g *group) dropOffset(topic string, partition int32) bool {
	t := g.offsets[topic]
	if t == nil {
		return false
	}
	_, found := t.partitions[partition]
	delete(t.partitions, partition)
	if len(t.partitions) == 0 {
		delete(g.offsets, topic)
		g.scope = nil
	}
	return found
}

// expiry counts from the commit or from the last change of the members, whichever is later. So an offset that has not moved
// for weeks outlasts the restart of its consumers.
func (g *group) expiry(c committed) time.Time {
	from, keep := c.at, g.set.opts.OffsetsRetention
	if g.changedAt.After(from) {
		from = g.changedAt
	}
	if c.retention > 0 {
		keep = c.retention
	}
	return from.Add(keep)
}

func (g *group) expireOffsets(now time.Time) {
	var idle []string
	for name := range g.offsets {
		if !g.subscribes(name) {
			idle = append(idle, name)
		}
	}
	for _, name := range sortedSet(idle) {
		t := g.offsets[name]
		for _, p := range slices.Sorted(maps.Keys(t.partitions)) {
			if g.reached(now, g.expiry(t.partitions[p])) {
				g.deleteOffset(name, p)
			}
		}
	}
}
