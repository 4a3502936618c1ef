package schemabridge

import (
	"errors"
	"slices"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
)

var errBesideFault = errors.New("another record of its batch is undecodable, and the consumer could not tell the two apart")

// misfit returns the value of a message with a fault: a number without an end, which is no Protobuf and no JSON either. An empty
// value is the last resort, because table views take that for a deletion.
func (t *Translator) misfit() []byte {
	if value := []byte{0xff}; !t.own.fits(value) {
		return value
	}
	return []byte{}
}

// exposeFaults returns the version under which each message with a fault fails to decode. The Go client reads zeros where Avro
// ends before a number or a text, but fails where it ends before a boolean. So the sound values get one at their end.
func (t *Translator) exposeFaults(messages []kafkabatch.Message, common *writer) int64 {
	isSound := func(m kafkabatch.Message) bool { return m.Value != nil && m.Fault == nil }
	if common.form.kind != schema.Avro && common.form.kind != schema.KeyValue ||
		!slices.ContainsFunc(messages, func(m kafkabatch.Message) bool { return m.Fault != nil }) {
		return common.version
	}
	number := common.version
	if v := t.ownVersion(); v != nil && number == kafkabatch.NoVersion {
		number = v.Version
	}
	guarded, result := number != kafkabatch.NoVersion && common.form.avro != nil && common.form.avro.CanBeGuarded(), schemaid.Missing
	for i := range messages {
		switch m := &messages[i]; {
		case !isSound(*m):
		case guarded:
			m.Value, result = append(slices.Clip(m.Value), 1), schema.Guarded(number)
			m.Fault = misreading(common.reading, m.Value) // a client that ran out of bytes before may now read the added one
		default:
			m.Fault = errBesideFault
		}
	}
	return result
}

// ownVersion returns the topic's version that is the consumer's Avro schema, or nil.
func (t *Translator) ownVersion() *version {
	return t.find(func(v *version) bool { return v.form().sameAvro(t.own) })
}
