package model

import (
	"bytes"
	"encoding/binary"
	"slices"

	"geminga/pkg/broker/subjects"
	"geminga/pkg/messaging/schemaid"
	"geminga/rpc/pulsarpb"
)

// In a typed world every value is Avro of one of two versions, and each client names the version in its own protocol's way. A
// reader that is told the wrong one decodes a value that nobody has sent.
var avroVersions = []string{
	`{"type":"record","name":"R","fields":[{"name":"text","type":"string"}]}`,
	`{"type":"record","name":"R","fields":[{"name":"n","type":"int","default":0},{"name":"text","type":"string"}]}`,
}

func (w *world) registerSchemas(t *topic) {
	if !w.typed {
		return
	}
	bridge, subject := w.broker.Catalog.Schemas.Bridge, t.name.Local+"-value"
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
	return append(binary.AppendVarint(make([]byte, version), int64(len(text))), text...)
}

// kafkaValue changes the version from record to record, so that batches mix them.
func (w *world) kafkaValue(r *record) []byte {
	if !w.typed {
		return []byte(r.value)
	}
	version := int(r.value[len(r.value)-1]) % len(avroVersions)
	return slices.Concat(w.marks[version], asAvro(version, r.value))
}

// pulsarVersion is that of all messages in one entry.
func (w *world) pulsarVersion(first *record) []byte {
	if !w.typed {
		return nil
	}
	return []byte{7: first.value[len(first.value)-1] % byte(len(avroVersions))}
}

func pulsarValue(version []byte, r *record) []byte {
	if version == nil {
		return []byte(r.value)
	}
	return asAvro(int(version[7]), r.value)
}

func fromAvro(version int, value []byte) string {
	if version < 0 || version >= len(avroVersions) || len(value) <= version {
		return "without a version: " + string(value)
	}
	text := string(value[version+1:])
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

func (w *world) fromPulsarValue(version, value []byte) string {
	switch {
	case !w.typed:
		return string(value)
	case len(version) != 8:
		return fromAvro(-1, value)
	}
	return fromAvro(int(binary.BigEndian.Uint64(version)), value)
}
