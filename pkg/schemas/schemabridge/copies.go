package schemabridge

import (
	"errors"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/schemas/subjects"
)

// This file serves replicators.

// ErrNotCopied says that a translation would drop values.
var ErrNotCopied = errors.New("a batch has records that the topic's schema cannot read, and is too large to carry them in properties")

// NewCopyTranslator returns the Translator for a cluster that knows no marks. It keeps every value, or fails with ErrNotCopied.
func (b *Bridge) NewCopyTranslator(topic naming.TopicName) *Translator {
	t := b.NewTranslator(topic, &schema.Schema{Type: schema.AutoConsume}, schemacodec.Lenient)
	t.names, t.forCopies = b.Subjects.ValueSubjects(topic), true
	return t
}

// Concerns reports that Translate may change an entry for a copy. It does not block. Values that only look like marks, as
// big-endian numbers do, count only on a topic with a subject.
func (t *Translator) Concerns(entry []byte) bool {
	if !t.bridge.Active() {
		return false
	}
	c, s := kafkabatch.ParseConverted(entry), t.bridge.Subjects.Cached()
	return c != nil && (newest(s, t.names) != nil || slices.ContainsFunc(c.Messages, func(m kafkabatch.Message) bool {
		mark, marked := schemaid.Find(m.SchemaHeader, m.Value)
		return marked && (subjects.MayBeOurs(mark.Name) || s.Schema(mark.Name) != nil)
	}))
}

// IDsOf returns the ids in the subjects of a topic's keys and values. It does not block.
func (b *Bridge) IDsOf(topic naming.TopicName) (ids []int32) {
	s := b.Subjects.Cached()
	for _, subject := range b.Subjects.KeyAndValueSubjects(topic) {
		for _, v := range s.Versions(subject, true) {
			ids = append(ids, v.ID)
		}
	}
	return ids
}
