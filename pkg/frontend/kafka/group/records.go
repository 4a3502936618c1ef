package group

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/sys/recordcodec"
)

// A record is its kind, the id of its group, and the fields of that kind. It replaces what it describes. Other fields need
// another kind, which this build refuses.
type kind uint8

const (
	groupHeader kind = iota + 1
	groupRemoved
	classicMemberPut
	consumerPut
	memberRemoved
	offsetPut
	offsetRemoved
	pendingPut // without offsets, it removes
)

type codec struct{ recordcodec.Codec }

// ErrBadRecord says that stored records are damaged, or were written by a newer build.
var ErrBadRecord = errors.New("a record of a group cannot be read")

// Changes returns the records of what has changed since the last call. They must be stored as a whole or not at all.
func (s *Groups) Changes() []byte {
	b := s.changes.B
	s.changes.B = nil
	return b
}

// Snapshot returns records that make an empty set equal to this one.
func (s *Groups) Snapshot() []byte {
	var c codec
	for _, g := range inOrder(s.byID) {
		if !g.isStored() {
			continue
		}
		g.header(c.begin(groupHeader, g.id))
		for _, m := range inOrder(g.classic.members) {
			m.fields(c.begin(classicMemberPut, g.id))
		}
		for _, m := range inOrder(g.consumers.members) {
			c.consumer(g.id, m)
		}
		g.sharers.snapshot(&c)
		g.eachOffset(func(topic string, id TopicID, partition int32, o committed) { c.offset(g.id, topic, id, partition, o) })
		for _, topic := range slices.Sorted(maps.Keys(g.subscribed)) {
			c.offsetRemoved(g.id, topic, subscribedPartition)
		}
		g.snapshotTopicIDs(&c)
		for _, role := range g.owners {
			c.offsetRemoved(g.id, role, ownerPartition)
		}
		for _, p := range inOrder(g.pending) {
			p.fields(c.begin(pendingPut, g.id))
		}
	}
	return c.B
}

// isStored is false for a group that has only handed out member ids.
func (g *group) isStored() bool { return !g.changedAt.IsZero() || len(g.offsets)+len(g.pending) > 0 }

// Apply replays what Changes or Snapshot has returned. After an error the set is of no use.
func (s *Groups) Apply(records []byte) error {
	c := &codec{recordcodec.Reader(records)}
	for len(c.B) > 0 {
		var k kind
		var id string
		at := len(records) - len(c.B)
		recordcodec.Number(&c.Codec, &k)
		c.Text(&id)
		s.getOrAdd(id).apply(k, c)
		if c.Bad() {
			return fmt.Errorf("%w: kind %d at byte %d of %d", ErrBadRecord, k, at, len(records))
		}
	}
	return nil
}

func (g *group) apply(k kind, c *codec) {
	var name string
	var partition int32
	g.scope = nil
	switch k {
	case groupHeader:
		g.header(c)
		if g.classic.phase > stable {
			c.Fail()
		}
	case groupRemoved:
		delete(g.set.byID, g.id)
	case classicMemberPut:
		m := &classicMember{}
		m.fields(c)
		g.classic.members[m.id] = m
	case consumerPut:
		m := &consumer{}
		m.fields(c)
		if m.assignor != "" && assignorTable[m.assignor] == nil {
			c.Fail()
		}
		g.consumers.members[m.id] = m
	case memberRemoved:
		c.Text(&name)
		delete(g.classic.members, name)
		delete(g.consumers.members, name)
		delete(g.sharers.members, name)
	case offsetPut:
		var id TopicID
		var o committed
		c.partition(&name, &partition)
		o.fields(c, &id)
		g.putOffset(name, id, partition, o)
	case offsetRemoved:
		c.partition(&name, &partition)
		g.dropOffset(name, partition)
		g.applySubscribed(name, partition)
		g.applyOwner(name, partition)
		if !g.applyWrapped(name, partition) {
			c.Fail()
		}
	case pendingPut:
		var p pending
		p.fields(c)
		g.putPending(p)
	default:
		c.Fail()
	}
}

func (c *codec) begin(k kind, group string) *codec {
	recordcodec.Number(&c.Codec, &k)
	c.Text(&group)
	return c
}

func (g *group) storeHeader() { g.header(g.set.changes.begin(groupHeader, g.id)) }

func (g *group) storeMemberRemoved(id string) { g.set.changes.begin(memberRemoved, g.id).Text(&id) }

func (c *classic) store(m *classicMember) {
	m.fields(c.set.changes.begin(classicMemberPut, c.id))
	for _, topic := range m.topics {
		c.noteSubscribed(topic)
	}
}

func (c *consumers) store(m *consumer) {
	c.set.changes.consumer(c.id, m)
	for _, topic := range m.topics {
		c.noteSubscribed(topic.Name)
	}
}

func (g *group) storePending(p pending) {
	g.putPending(p)
	p.fields(g.set.changes.begin(pendingPut, g.id))
}

func (p *pending) fields(c *codec) {
	recordcodec.Number(&c.Codec, &p.ProducerID)
	recordcodec.Number(&c.Codec, &p.Epoch)
	recordcodec.Number(&c.Codec, &p.Serial)
	c.Time(&p.Deadline)
	recordcodec.List(&c.Codec, &p.offsets, func(o *Offset) {
		c.partition(&o.Topic, &o.Partition)
		c.UUID(&o.TopicID)
		recordcodec.Number(&c.Codec, &o.Offset)
		recordcodec.Number(&c.Codec, &o.LeaderEpoch)
		c.Text(&o.Metadata)
	})
}

func (c *codec) offset(group, topic string, id TopicID, partition int32, o committed) {
	c.begin(offsetPut, group).partition(&topic, &partition)
	o.fields(c, &id)
}

func (c *codec) offsetRemoved(group, topic string, partition int32) {
	c.begin(offsetRemoved, group).partition(&topic, &partition)
}

func (c *codec) partition(topic *string, index *int32) {
	c.Text(topic)
	recordcodec.Number(&c.Codec, index)
}

func (g *group) header(c *codec) {
	c.Flag(&g.isConsumer)
	c.Time(&g.changedAt)
	recordcodec.Number(&c.Codec, &g.consumers.epoch)
	recordcodec.Number(&c.Codec, &g.classic.phase)
	recordcodec.Number(&c.Codec, &g.classic.generation)
	c.Texts(&g.classic.protocolType, &g.classic.protocol, &g.classic.leader)
}

func (m *classicMember) fields(c *codec) {
	c.Texts(&m.id, &m.instanceID, &m.client.ID, &m.client.Host, &m.client.Role)
	recordcodec.Number(&c.Codec, &m.sessionTimeout)
	recordcodec.Number(&c.Codec, &m.rebalanceTimeout)
	recordcodec.List(&c.Codec, &m.protocols, c.protocol)
	recordcodec.List(&c.Codec, &m.topics, c.Text)
	c.Flag(&m.opaque)
	c.Bytes(&m.assignment)
}

func (m *consumer) fields(c *codec) {
	c.Texts(&m.id, &m.instanceID, &m.client.ID, &m.client.Host, &m.client.Role, &m.rack, &m.assignor, &m.subscription.Regex)
	recordcodec.Number(&c.Codec, &m.rebalanceTimeout)
	recordcodec.Number(&c.Codec, &m.epoch)
	recordcodec.Number(&c.Codec, &m.previousEpoch)
	recordcodec.List(&c.Codec, &m.subscription.Names, c.Text)
	recordcodec.List(&c.Codec, &m.topics, c.topic)
	for _, ps := range []*partitions{&m.target, &m.assigned, &m.revoking} {
		recordcodec.List(&c.Codec, ps, func(p *Partition) {
			c.UUID(&p.Topic)
			recordcodec.Number(&c.Codec, &p.Index)
		})
	}
}

func (c *codec) protocol(p *Protocol) {
	c.Text(&p.Name)
	c.Bytes(&p.Metadata)
}

func (c *codec) topic(t *Topic) {
	c.partition(&t.Name, &t.Partitions)
	c.UUID(&t.ID)
}

// guestPartition marks a removal of an offset whose topic is the fields of a guest. An older build does nothing with it, and
// refuses that one member, as it always has. A new kind would make it refuse all groups of the log.
const guestPartition int32 = -848

func (c *codec) consumer(group string, m *consumer) {
	m.fields(c.begin(consumerPut, group))
	if m.guest != nil {
		var inner codec
		m.guest.fields(&inner, &m.id)
		c.offsetRemoved(group, string(inner.B), guestPartition)
	}
}

// applyWrapped takes the fields of a record that removes an offset, and reports whether they could be read.
func (g *group) applyWrapped(fields string, partition int32) bool {
	switch partition {
	case topicIDPartition:
		return g.applyTopicID(fields)
	case guestPartition:
		return g.applyGuest(fields)
	case shareHeaderPartition:
		return g.sharers.applyHeader(fields)
	case sharerPartition:
		return g.sharers.applyMember(fields)
	}
	return true
}

func (g *group) applyGuest(fields string) bool {
	var id string
	c, stored := &codec{recordcodec.Reader([]byte(fields))}, &guest{}
	stored.fields(c, &id)
	m := g.consumers.members[id]
	if m == nil || c.Bad() || len(stored.protocols) == 0 {
		return false
	}
	m.guest = stored
	return true
}

func (g *guest) fields(c *codec, memberID *string) {
	c.Text(memberID)
	recordcodec.Number(&c.Codec, &g.sessionTimeout)
	recordcodec.List(&c.Codec, &g.protocols, c.protocol)
	recordcodec.List(&c.Codec, &g.topics, c.topic)
}

func sameStored(a, b *consumer) bool {
	var ca, cb codec
	a.fields(&ca)
	b.fields(&cb)
	return bytes.Equal(ca.B, cb.B)
}

func (o *committed) fields(c *codec, id *TopicID) {
	c.UUID(id)
	recordcodec.Number(&c.Codec, &o.offset)
	recordcodec.Number(&c.Codec, &o.leaderEpoch)
	c.Text(&o.metadata)
	c.Time(&o.at)
	recordcodec.Number(&c.Codec, &o.retention)
}
