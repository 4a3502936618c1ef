package model

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/schemas/schema"
	"geminga/rpc/pulsarpb"
)

// AvroVersions are the schemas of typed values. Each client names the version in its own protocol's way. A reader that is told the
// wrong one decodes a value that nobody has sent.
//
// Pulsar consumers declare the second version, and decode like the Python client: they take the third version's HELD for PAID, which
// has the same index in their enum. So the broker must deliver such a value as undecodable, and every other value as it is.
var AvroVersions = [...]string{ //nolint:gochecknoglobals // a table that is never written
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

// IsHeld chooses the records that are not PAID. The broker does not check chunked messages, whose text is longer.
func IsHeld(version int, text string) bool {
	return version == versionWithHeld && len(text) < len("r00005r00005") && strings.HasSuffix(text, "5")
}

// Codec writes and reads values as the applications of both protocols do. Unless it is typed, a value is its text.
type Codec struct {
	Test  Failer
	Typed bool
	Marks [len(AvroVersions)][]byte // what Kafka's clients put in front of each version; nil until that is registered
}

func (c *Codec) must(err error) {
	c.Test.Helper()
	if err != nil {
		c.Test.Fatalf("%v", err)
	}
}

// ConsumerSchema returns what Pulsar's consumers declare.
func (c *Codec) ConsumerSchema() *pulsarpb.Schema {
	if !c.Typed {
		return nil
	}
	return &pulsarpb.Schema{Name: new("R"), Type: pulsarpb.Schema_Avro.Enum(), SchemaData: []byte(AvroVersions[1])}
}

// AsAvro returns a text as a value of a version.
func AsAvro(version int, text string) []byte {
	var value []byte
	switch {
	case IsHeld(version, text):
		value = binary.AppendVarint(nil, 1)
	case version > 0:
		value = binary.AppendVarint(nil, int64(version)) // the index of PAID
	}
	return append(binary.AppendVarint(value, int64(len(text))), text...)
}

func fromAvro(version int, value []byte) string {
	beforeText := min(version, 1) + 1
	if version < 0 || version >= len(AvroVersions) || len(value) < beforeText {
		return "without a version: " + string(value)
	}
	text := string(value[beforeText:])
	if !bytes.Equal(value, AsAvro(version, text)) {
		return "of another version: " + string(value)
	}
	return text
}

// FromKafkaValue returns the text of a record, or one that nobody has sent.
func (c *Codec) FromKafkaValue(value []byte) string {
	if !c.Typed {
		return string(value)
	}
	version := slices.IndexFunc(c.Marks[:], func(mark []byte) bool { return mark != nil && bytes.HasPrefix(value, mark) })
	return fromAvro(version, value[min(len(value), len(c.Marks[0])):])
}

// FromPulsarValue is FromKafkaValue for a message.
func (c *Codec) FromPulsarValue(schemaVersion, value []byte, properties []*pulsarpb.KeyValue) string {
	if !c.Typed {
		return string(value)
	}
	if i := slices.IndexFunc(properties, func(p *pulsarpb.KeyValue) bool { return p.GetKey() == kafkabatch.ValueProperty }); i >= 0 {
		return c.fromUndecodable(properties[i].GetValue(), properties)
	}
	if len(schemaVersion) != 8 {
		return fromAvro(-1, value)
	}
	version := int(binary.BigEndian.Uint64(schemaVersion))
	for plain := range AvroVersions {
		if int64(version) == schema.Guarded(int64(plain)) {
			version, value = plain, bytes.TrimSuffix(value, []byte{1})
		}
	}
	text := fromAvro(version, value)
	if IsHeld(version, text) {
		return "HELD read as PAID: " + text
	}
	return text
}

// fromUndecodable does what an application does with a value that fails to decode: it takes the original from a property.
func (c *Codec) fromUndecodable(encoded string, properties []*pulsarpb.KeyValue) string {
	original, err := base64.StdEncoding.DecodeString(encoded)
	c.must(err)
	text := fromAvro(versionWithHeld, bytes.TrimPrefix(original, c.Marks[versionWithHeld]))
	if !IsHeld(versionWithHeld, text) {
		c.Test.Fatalf("the value %q was delivered as undecodable, although the consumer can read it: %v", original, properties)
	}
	return text
}

// Unpack returns the messages of an entry that is no chunk.
func (c *Codec) Unpack(meta *entryformat.Metadata, section *entryformat.Section) (messages []Delivered) {
	body, err := entryformat.Decompress(meta.Compression, section.Body, meta.UncompressedSize)
	c.must(err)
	if !meta.Batch {
		var whole pulsarpb.MessageMetadata
		c.must(proto.Unmarshal(section.Metadata, &whole))
		return []Delivered{{string(meta.PartitionKey), c.FromPulsarValue(meta.SchemaVersion, body, whole.Properties), -1}}
	}
	for range meta.NumMessages {
		var single pulsarpb.SingleMessageMetadata
		start := 4 + int(binary.BigEndian.Uint32(body))
		c.must(proto.Unmarshal(body[4:start], &single))
		end := start + int(single.GetPayloadSize())
		value := c.FromPulsarValue(meta.SchemaVersion, body[start:end], single.Properties)
		messages, body = append(messages, Delivered{single.GetPartitionKey(), value, -1}), body[end:]
	}
	return messages
}
