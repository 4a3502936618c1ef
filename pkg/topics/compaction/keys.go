package compaction

import (
	"encoding/base64"
	"hash/maphash"
	"unicode/utf8"
)

// Pulsar's keys are text, and a producer that has bytes sends them in Base64, with a flag. Its consumers and table views know a
// key by that text. Kafka's know it by the bytes. So on a topic that both use, a message has up to two names, and a later message
// replaces it if they have one in common:
//
//	the message                        its name for Kafka   its name for Pulsar
//	Pulsar's, with text                the text             the text
//	Pulsar's, with bytes               the bytes            their Base64
//	Kafka's, with a key not in UTF-8   the bytes            their Base64
//	Kafka's, with any other key        the bytes            none
//
// The last has no second name, so two of Kafka's records never replace each other unless their keys are equal.

// names are the digests of a message's names. A zero one is none.
type names [2]digest

// SharedWithKafka says that Kafka's clients use the topic. It must precede Note.
func (c *Compactor) SharedWithKafka() { c.kafka = true }

func (c *Compactor) digest(key []byte) digest {
	return digest{maphash.Bytes(c.seeds[0], key), maphash.Bytes(c.seeds[1], key)}
}

func (c *Compactor) digestOfText(text []byte) digest {
	d := c.digest(text)
	d[1] = ^d[1]
	return d
}

// namesOf takes a message that has a key. It leaves out a name for Pulsar that is no Base64, since the other then says as much.
func (c *Compactor) namesOf(m *message) names {
	if !c.kafka || m.kafka && utf8.Valid(m.key) {
		return names{c.digest(m.key)}
	}
	if m.kafka {
		c.scratch = base64.StdEncoding.AppendEncode(c.scratch[:0], m.key)
		return names{c.digest(m.key), c.digestOfText(c.scratch)}
	}
	decoded, err := base64.StdEncoding.AppendDecode(c.scratch[:0], m.key)
	c.scratch = decoded
	switch {
	case err != nil:
		return names{c.digest(m.key)}
	case m.keyBase64:
		return names{c.digest(decoded), c.digestOfText(m.key)}
	}
	return names{c.digest(m.key), c.digestOfText(m.key)}
}

// namesEach returns how many places in the table a message may take.
func (c *Compactor) namesEach() int {
	if c.kafka {
		return len(names{})
	}
	return 1
}

func (c *Compactor) noteLatest(m *message, id messageID) {
	for _, name := range c.namesOf(m) {
		if name != (digest{}) {
			c.latest.set(name, id)
		}
	}
}

// replaced reports that a message has a later one with the same key.
//
// Kafka's consumers see an ordering key as the key of a message that has no other. To Pulsar's it has none, so it replaces
// nothing. But it must not outlast a tombstone of that key.
func (c *Compactor) replaced(m *message, id messageID) bool {
	if m.key == nil {
		return c.kafka && m.orderingKey != nil && c.latest.get(c.digest(m.orderingKey)) > id
	}
	all := c.namesOf(m)
	return c.latest.get(all[0]) > id || all[1] != digest{} && c.latest.get(all[1]) > id
}
