package model

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
	"geminga/rpc/pulsarpb"
)

// In a typed world every value is Avro of one of three versions, and each client names the version in its own protocol's way. A
// reader that is told the wrong one decodes a value that nobody has sent.
//
// Pulsar consumers declare the second version, and decode like the Python client: they take the third version's HELD for PAID, which
// has the same index in their enum. So the broker must deliver such a value as undecodable, and every other value as it is.
var avroVersions = [...]string{
	`{"type":"record","name":"R","fields":[{"name":"text","type":"string"}]}`,
	withStates(`"NEW","PAID"`),
	withStates(`"NEW","HELD","PAID"`),
}

const versionWithHeld = 2

func withStates(symbols string) string {
	return `{"type":"record","name":"R","fields":[
		{"name":"state","type":{"type":"enum","name":"State","symbols":[` + symbols + `]},"default":"PAID"},
		{"name":"text","type":"string"}]}`
}

// isHeld chooses the records that are not PAID. The broker does not check chunked messages, whose text is longer.
func isHeld(version int, text string) bool {
	return version == versionWithHeld && len(text) == len("r00005") && strings.HasSuffix(text, "5")
}

func (w *world) registerSchemas(t *Topic) {
	if !w.typed {
		return
	}
	bridge, subject := w.broker.Catalog.Schemas.Bridge, t.Name.Local+"-value"
	for version, text := range avroVersions {
		c, err := bridge.Subjects.Prepare(w.ctx(), bridge.Subjects.Cached(), subjects.Request{
			Subject: subject, Content: subjects.Content{Text: text},
		})
		w.must(err)
		done, err := bridge.Register(w.ctx(), subject, c)
		w.must(err)
		w.marks[version] = schemaid.Prefix(done.Schema.ID, nil)
	}
}

func (w *world) consumerSchema() *pulsarpb.Schema {
	if !w.typed {
		return nil
	}
	return &pulsarpb.Schema{Name: new("R"), Type: pulsarpb.Schema_Avro.Enum(), SchemaData: []byte(avroVersions[1])}
}

func asAvro(version int, text string) []byte {
	var value []byte
	switch {
	case isHeld(version, text):
		value = binary.AppendVarint(nil, 1)
	case version > 0:
		value = binary.AppendVarint(nil, int64(version)) // the index of PAID
	}
	return append(binary.AppendVarint(value, int64(len(text))), text...)
}

// kafkaValue changes the version from record to record, so that batches mix them.
func (w *world) kafkaValue(r *Record) []byte {
	if !w.typed {
		return []byte(r.Value)
	}
	version := int(r.Value[len(r.Value)-1]) % len(avroVersions)
	return slices.Concat(w.marks[version], asAvro(version, r.Value))
}

// pulsarVersion is that of all messages in one entry.
func (w *world) pulsarVersion(first *Record) []byte {
	if !w.typed {
		return nil
	}
	return []byte{7: first.Value[len(first.Value)-1] % byte(len(avroVersions))}
}

func pulsarValue(version []byte, r *Record) []byte {
	if version == nil {
		return []byte(r.Value)
	}
	return asAvro(int(version[7]), r.Value)
}

func fromAvro(version int, value []byte) string {
	beforeText := min(version, 1) + 1
	if version < 0 || version >= len(avroVersions) || len(value) < beforeText {
		return "without a version: " + string(value)
	}
	text := string(value[beforeText:])
	if !bytes.Equal(value, asAvro(version, text)) {
		return "of another version: " + string(value)
	}
	return text
}

func (w *world) fromKafkaValue(value []byte) string {
	if !w.typed {
		return string(value)
	}
	version := slices.IndexFunc(w.marks[:], func(mark []byte) bool { return bytes.HasPrefix(value, mark) })
	return fromAvro(version, value[min(len(value), len(w.marks[0])):])
}

func (w *world) fromPulsarValue(schemaVersion, value []byte, properties []*pulsarpb.KeyValue) string {
	if !w.typed {
		return string(value)
	}
	if i := slices.IndexFunc(properties, func(p *pulsarpb.KeyValue) bool { return p.GetKey() == kafkabatch.ValueProperty }); i >= 0 {
		return w.fromUndecodable(properties[i].GetValue(), properties)
	}
	if len(schemaVersion) != 8 {
		return fromAvro(-1, value)
	}
	version := int(binary.BigEndian.Uint64(schemaVersion))
	for plain := range avroVersions {
		if int64(version) == schema.Guarded(int64(plain)) {
			version, value = plain, bytes.TrimSuffix(value, []byte{1})
		}
	}
	text := fromAvro(version, value)
	if isHeld(version, text) {
		return "HELD read as PAID: " + text
	}
	return text
}

// fromUndecodable does what an application does with a value that fails to decode: it takes the original from a property.
func (w *world) fromUndecodable(encoded string, properties []*pulsarpb.KeyValue) string {
	original, err := base64.StdEncoding.DecodeString(encoded)
	w.must(err)
	text := fromAvro(versionWithHeld, bytes.TrimPrefix(original, w.marks[versionWithHeld]))
	if !isHeld(versionWithHeld, text) {
		w.t.Fatalf("the value %q was delivered as undecodable, although the consumer can read it: %v", original, properties)
	}
	return text
}
