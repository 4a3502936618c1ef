package kafkabatch

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/schemaid"
	"geminga/rpc/pulsarpb"
)

// The properties of a message whose value the consumer's schema would read wrongly.
const (
	// UndecodableProperty says why.
	UndecodableProperty = "kafka.undecodable"
	// ValueProperty has the record's value in Base64, if the batch has room for it.
	ValueProperty = "kafka.value"
)

// NoVersion is the schema version of an entry that names none.
const NoVersion = -1

// SchemaVersion returns that of one of Pulsar's entries.
func SchemaVersion(entry []byte) int64 {
	var c chunk
	c.parse(entry)
	if len(c.meta.SchemaVersion) < 8 {
		return NoVersion
	}
	return max(NoVersion, int64(binary.BigEndian.Uint64(c.meta.SchemaVersion)))
}

// MayBeConverted is true for all that ToPulsar has converted, and for little else. It allocates nothing.
func MayBeConverted(entry []byte) bool {
	var section entryformat.Section
	return section.Parse(entry) == nil && bytes.HasPrefix(section.Metadata, []byte("\x0a\x05"+producerName))
}

// Shrink compresses a converted batch with Zstandard if its body has more than most bytes. Conversion adds some bytes to each
// record, so a batch that was within a broker's maxMessageSize can exceed it afterwards. The result may still be too large.
func Shrink(entry []byte, most int) []byte {
	var section entryformat.Section
	if section.Parse(entry) != nil || len(section.Body) <= most {
		return entry
	}
	var meta pulsarpb.MessageMetadata
	if proto.Unmarshal(section.Metadata, &meta) != nil || meta.NumMessagesInBatch == nil ||
		meta.GetCompression() == pulsarpb.CompressionType_ZSTD {
		return entry
	}
	plain, err := entryformat.Decompress(meta.GetCompression(), section.Body, meta.GetUncompressedSize())
	if err != nil {
		return entry
	}
	body, err := appendDeflated(nil, Zstd, plain)
	if err != nil || len(body) >= len(section.Body) {
		return entry
	}
	meta.Compression = pulsarpb.CompressionType_ZSTD.Enum()
	brokerEntry := entry[:len(entry)-len(entryformat.CutBrokerEntry(entry))]
	out, _ := entryformat.AppendSection(slices.Clone(brokerEntry), &meta, body) // the required fields were parsed
	return out
}

// Converted is a result of ToPulsar, or an entry of a Pulsar producer, whose values can be replaced.
type Converted struct {
	Messages []Message
	Fault    error // why it has a whole record batch in place of messages
	// MaxMessageSize is the broker's, or 0 for the default. Rewrite makes no batch that Pulsar clients would refuse.
	MaxMessageSize int

	entry  []byte
	meta   pulsarpb.MessageMetadata
	single bool // it is a message of Pulsar's, and no batch
}

// Message is a record of a Converted.
type Message struct {
	Key, Value   []byte // nil: null, or removed by compaction
	SchemaHeader []byte // of the value; setting it to nil removes it
	Fault        error  // setting it replaces the value

	meta, original []byte
}

// ParseConverted returns nil for any other entry.
func ParseConverted(entry []byte) *Converted {
	var section entryformat.Section
	c := &Converted{entry: entry}
	if !MayBeConverted(entry) || section.Parse(entry) != nil || proto.Unmarshal(section.Metadata, &c.meta) != nil ||
		len(c.meta.SchemaVersion)+len(c.meta.EncryptionKeys) > 0 {
		return nil
	}
	if p := c.meta.Properties; len(p) == 1 && p[0].GetKey() == UnconvertedProperty {
		c.Fault = errors.New(p[0].GetValue())
		return c
	}
	body, err := entryformat.Decompress(c.meta.GetCompression(), section.Body, c.meta.GetUncompressedSize())
	if err != nil || c.meta.NumMessagesInBatch == nil || !c.parseMessages(body) {
		return nil
	}
	return c
}

// ParsePulsar is ParseConverted for the entry of a Pulsar producer. It returns nil for one that is encrypted, chunked or damaged.
func ParsePulsar(entry []byte) *Converted {
	var section entryformat.Section
	c := &Converted{entry: entry}
	if section.Parse(entry) != nil || proto.Unmarshal(section.Metadata, &c.meta) != nil ||
		len(c.meta.EncryptionKeys) > 0 || c.meta.GetNumChunksFromMsg() > 1 || c.meta.GetNullValue() {
		return nil
	}
	body, err := entryformat.Decompress(c.meta.GetCompression(), section.Body, c.meta.GetUncompressedSize())
	c.single = c.meta.NumMessagesInBatch == nil
	if err != nil || !c.single && !c.parseMessages(body) {
		return nil
	}
	if c.single {
		c.Messages = []Message{{Value: body, original: body}}
	}
	return c
}

func (c *Converted) parseMessages(body []byte) bool {
	var single pulsarMessage
	for range c.meta.GetNumMessagesInBatch() {
		meta, rest, ok := cutSized(body)
		if !ok || !single.parse(meta, &batchedFields) || single.size > uint64(len(rest)) {
			return false
		}
		m := Message{Key: single.key, meta: meta}
		if single.keyBase64 {
			m.Key = single.orderingKey
		}
		if !single.nullValue && !single.compactedOut {
			m.Value, m.original = rest[:single.size], rest[:single.size]
		}
		if header := (Record{headers: single.headers}).Header(schemaid.ValueHeader); header != nil {
			m.SchemaHeader = schemaid.InProperty(header)
		}
		c.Messages, body = append(c.Messages, m), rest[single.size:]
	}
	return true
}

var errOutgrown = errors.New("its batch would be larger than clients accept")

// Rewrite returns the entry with its changed messages and a schema version. Each message with a fault gets the value misfit. whole
// reports that there was room to keep the original values of those in a property.
func (c *Converted) Rewrite(version int64, misfit []byte) (entry []byte, whole bool) {
	var body []byte
	if c.single {
		body, whole = c.singleBody(misfit)
	} else if c.Fault == nil {
		body = c.body(misfit, true)
		whole = body != nil
		if !whole {
			body = c.body(misfit, false)
		}
	}
	if body == nil {
		version = schemaid.Missing
		why := fmt.Sprint(cmp.Or(c.Fault, errOutgrown))
		body, c.meta.NumMessagesInBatch, c.meta.Compression, c.meta.UncompressedSize = misfit, nil, nil, nil
		c.meta.Properties = append(c.meta.Properties, &pulsarpb.KeyValue{Key: new(UndecodableProperty), Value: &why})
	}
	if version != NoVersion {
		c.meta.SchemaVersion = binary.BigEndian.AppendUint64(nil, uint64(version))
	}
	brokerEntry := c.entry[:len(c.entry)-len(entryformat.CutBrokerEntry(c.entry))]
	out, _ := entryformat.AppendSection(slices.Clone(brokerEntry), &c.meta, body) // the required fields were parsed
	return out, whole
}

// maxOriginal bounds the value that a single message keeps in a property.
const maxOriginal = 1 << 20

func (c *Converted) singleBody(misfit []byte) (body []byte, whole bool) {
	m := &c.Messages[0]
	c.meta.Compression, c.meta.UncompressedSize = nil, nil
	if m.Fault == nil {
		return append([]byte{}, m.Value...), true
	}
	why := string(asText(fmt.Appendf(nil, "%.300s", m.Fault)))
	c.meta.Properties = append(c.meta.Properties, &pulsarpb.KeyValue{Key: new(UndecodableProperty), Value: &why})
	whole = len(m.original) <= maxOriginal
	if whole {
		original := base64.StdEncoding.EncodeToString(m.original)
		c.meta.Properties = append(c.meta.Properties, &pulsarpb.KeyValue{Key: new(ValueProperty), Value: &original})
	}
	return misfit, whole
}

// body returns nil if it is too large.
func (c *Converted) body(misfit []byte, withOriginals bool) []byte {
	plain := make([]byte, 0, len(c.entry))
	for i := range c.Messages {
		if plain = c.Messages[i].appendTo(plain, misfit, withOriginals); len(plain) > entryformat.MaxUncompressedSize {
			return nil
		}
	}
	c.meta.UncompressedSize = new(uint32(len(plain)))
	var body []byte
	var err error
	if kind := c.meta.GetCompression(); kind == pulsarpb.CompressionType_ZSTD || len(plain) > compressAbove {
		c.meta.Compression = pulsarpb.CompressionType_ZSTD.Enum()
		body, err = appendDeflated(nil, Zstd, plain)
	} else {
		body, err = entryformat.Compress(kind, plain)
	}
	if isIncompressible(plain, body) {
		c.meta.Compression, body = nil, plain
	}
	if err != nil || len(body) > max(entryformat.DefaultMaxMessageSize, c.MaxMessageSize, len(c.entry)) {
		return nil
	}
	return body
}

func (m *Message) appendTo(dst, misfit []byte, withOriginal bool) []byte {
	f, start, value := &batchedFields, len(dst), m.Value
	dst = append(dst, 0, 0, 0, 0)
	eachField(m.meta, func(field protowire.Number, number uint64, content []byte) {
		switch {
		case field == f.size, field == f.nullValue && m.Fault != nil:
		case field == f.properties && m.SchemaHeader == nil && bytes.HasPrefix(content, []byte("\x0a\x11"+schemaid.ValueHeader)):
		case content != nil:
			dst = appendBytes(dst, field, content)
		default:
			dst = appendNumber(dst, field, int64(number))
		}
	})
	if m.Fault != nil {
		value = misfit
		dst = appendProperty(dst, []byte(UndecodableProperty), asText(fmt.Appendf(nil, "%.300s", m.Fault)))
		if withOriginal {
			dst = appendProperty(dst, []byte(ValueProperty), base64.StdEncoding.AppendEncode(nil, m.original))
		}
	}
	dst = appendNumber(dst, f.size, int64(len(value)))
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return append(dst, value...)
}
