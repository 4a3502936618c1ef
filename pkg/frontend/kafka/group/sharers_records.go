package group

import "geminga/pkg/sys/recordcodec"

// The records of share groups are wrapped as that of a guest is, so that an older build still reads the other groups of the log.
const (
	shareHeaderPartition int32 = -932
	sharerPartition      int32 = -933
)

func (c *codec) shareHeader(of *sharers) {
	var inner codec
	topics := of.topicRefs()
	inner.shareHeaderFields(&of.epoch, &topics)
	c.offsetRemoved(of.id, string(inner.B), shareHeaderPartition)
}

func (c *codec) shareHeaderFields(epoch *int32, topics *[]TopicRef) {
	recordcodec.Number(&c.Codec, epoch)
	recordcodec.List(&c.Codec, topics, func(t *TopicRef) {
		c.Text(&t.Name)
		c.UUID(&t.ID)
	})
}

func (c *codec) sharer(group string, m *sharer) {
	var inner codec
	m.fields(&inner)
	c.offsetRemoved(group, string(inner.B), sharerPartition)
}

func (m *sharer) fields(c *codec) {
	c.Texts(&m.id, &m.rack, &m.client.ID, &m.client.Host, &m.client.Role)
	recordcodec.Number(&c.Codec, &m.epoch)
	recordcodec.Number(&c.Codec, &m.previousEpoch)
	recordcodec.Number(&c.Codec, &m.sessionTimeout)
	recordcodec.List(&c.Codec, &m.names, c.Text)
	recordcodec.List(&c.Codec, &m.topics, c.topic)
}

func (c *sharers) snapshot(to *codec) {
	if c.isShare {
		to.shareHeader(c)
	}
	for _, m := range inOrder(c.members) {
		to.sharer(c.id, m)
	}
}

func (c *sharers) applyMember(fields string) bool {
	from, m := &codec{recordcodec.Reader([]byte(fields))}, &sharer{}
	m.fields(from)
	c.members[m.id] = m
	return !from.Bad()
}

func (c *sharers) applyHeader(fields string) bool {
	from := &codec{recordcodec.Reader([]byte(fields))}
	var topics []TopicRef
	from.shareHeaderFields(&c.epoch, &topics)
	c.isShare = true
	clear(c.topics)
	for _, t := range topics {
		c.topics[t.Name] = t.ID
	}
	return !from.Bad()
}
