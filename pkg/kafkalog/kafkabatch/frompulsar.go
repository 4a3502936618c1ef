package kafkabatch

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/schemaid"
)

// The headers of a record that holds an entry of Pulsar's as it is stored.
const (
	// UnconvertedHeader says why the entry was not converted.
	UnconvertedHeader = "pulsar.unconverted"
	// MetadataHeader has the entry's MessageMetadata, which says how it is encrypted, compressed, batched or chunked.
	MetadataHeader = "pulsar.metadata"
)

// Why an entry is not converted.
var (
	errEncrypted     = errors.New("the message is encrypted")
	errMalformed     = errors.New("the message is malformed")
	errMessageSize   = fmt.Errorf("the message has more than %d bytes", MaxInflated)
	errChunksMissing = errors.New("this is the last chunk of a message, and the topic does not have all others")
)

// recompressAbove is the size from which records that were compressed are compressed again. Gzip is the only codec that every
// client has, and smaller batches are not worth its time.
const recompressAbove = 1 << 20

// pulsarMessage is the metadata of one message, in a batch or on its own.
type pulsarMessage struct {
	key, orderingKey []byte
	headers          []byte // the properties, encoded as in a record
	headerCount      int64
	eventTime, size  uint64

	keyBase64, nullValue, nullKey, compactedOut bool
}

func (m *pulsarMessage) parse(b []byte, f *messageFields) bool {
	*m = pulsarMessage{headers: m.headers[:0]}
	return eachField(b, func(field protowire.Number, value uint64, content []byte) {
		switch field {
		case f.properties:
			m.addProperty(content)
		case f.key:
			m.key = content
		case f.orderingKey:
			m.orderingKey = content
		case f.eventTime:
			m.eventTime = value
		case f.size:
			m.size = value
		case f.keyBase64:
			m.keyBase64 = value != 0
		case f.nullValue:
			m.nullValue = value != 0
		case f.nullKey:
			m.nullKey = value != 0
		case f.compactedOut:
			m.compactedOut = value != 0
		}
	})
}

func (m *pulsarMessage) addProperty(b []byte) {
	pair := [2][]byte{{}, {}}
	eachField(b, func(field protowire.Number, _ uint64, content []byte) {
		if field <= 2 && content != nil {
			pair[field-1] = content
		}
	})
	m.addHeader(pair[0], pair[1])
}

func (m *pulsarMessage) addHeader(name, value []byte) {
	m.headers = appendNullable(appendNullable(m.headers, name), value)
	m.headerCount++
}

func (m *pulsarMessage) kafkaKey() []byte {
	if m.key == nil || m.nullKey {
		return m.orderingKey
	}
	if m.keyBase64 {
		if key, err := base64.StdEncoding.AppendDecode([]byte{}, m.key); err == nil {
			return key
		}
	}
	return m.key
}

// batchBuilder appends records to out, and keeps the header that they need.
type batchBuilder struct {
	out         []byte
	header      Header
	publishTime int64
	record      []byte // scratch
	how         Conversion
	value       []byte // scratch
}

func (b *batchBuilder) add(index int32, m *pulsarMessage, value []byte) {
	h, timestamp := &b.header, b.publishTime
	if m.eventTime > 0 {
		timestamp = millis(m.eventTime)
	}
	if h.Records == 0 {
		h.FirstTimestamp = timestamp
	}
	h.Records, h.MaxTimestamp = h.Records+1, max(h.MaxTimestamp, timestamp)
	if m.nullValue || b.how.Compacted && len(value) == 0 && m.key != nil {
		value = nil
	} else if value == nil {
		value = []byte{}
	}
	if b.how.PrefixOf != nil && value != nil && (Record{headers: m.headers}).Header(schemaid.ValueHeader) == nil {
		if prefix := b.how.PrefixOf(value); prefix != nil {
			b.value = append(append(b.value[:0], prefix...), value...)
			value = b.value
		}
	}
	r := binary.AppendVarint(append(b.record[:0], 0), timestamp-h.FirstTimestamp)
	r = binary.AppendVarint(r, int64(index))
	r = appendNullable(appendNullable(r, m.kafkaKey()), value)
	b.record = append(binary.AppendVarint(r, m.headerCount), m.headers...)
	b.out = appendNullable(b.out, b.record)
}

func (b *batchBuilder) addBatch(body []byte) bool {
	var m pulsarMessage
	for index := range b.header.LastOffsetDelta + 1 {
		meta, rest, ok := cutSized(body)
		if !ok || !m.parse(meta, &batchedFields) || m.size > uint64(len(rest)) {
			return false
		}
		if !m.compactedOut {
			b.add(index, &m, rest[:m.size])
		}
		body = rest[m.size:]
	}
	return true
}

// plainBody returns the body of an entry as the application made it.
func plainBody(meta *entryformat.Metadata, body []byte) ([]byte, error) {
	switch {
	case meta.Encrypted:
		return nil, errEncrypted
	case meta.Chunks > 1 && joinable(meta):
		return nil, errChunksMissing
	case meta.Chunks > 1:
		return nil, fmt.Errorf("this is chunk %d of %d, and %w", meta.ChunkID+1, meta.Chunks, errMessageSize)
	case meta.Compressed() && meta.UncompressedSize > MaxInflated:
		return nil, errMessageSize
	}
	plain, err := entryformat.Decompress(meta.Compression, body, meta.UncompressedSize)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	return plain, nil
}

// appendFromPulsar appends the batch for an entry that InfoOf can read, or nothing for a marker and for a chunk that is part of a
// later record.
func appendFromPulsar(dst, entry []byte, info Info, how Conversion) []byte {
	var c chunk
	if c.parse(entry) && c.meta.ChunkID < c.meta.Chunks-1 || c.meta.IsMarker {
		return dst
	}
	out, err := appendConverted(dst, &c, info, how)
	if err != nil {
		// A batch begins with a small number, which a deserializer would take for a mark. No schema has the id 0.
		if _, looksMarked := schemaid.Find(nil, c.section.Body); looksMarked && how.PrefixOf != nil {
			c.section.Body = append(schemaid.Prefix(0, nil), c.section.Body...)
		}
		return appendUnconverted(dst, &c.section, info, err)
	}
	return out
}

func newBatchBuilder(dst []byte, size int, info Info) batchBuilder {
	return batchBuilder{
		out: append(slices.Grow(dst, headerSize+size), make([]byte, headerSize)...),
		header: Header{
			BaseOffset: info.First, LastOffsetDelta: int32(info.Next - info.First - 1), FirstTimestamp: -1, MaxTimestamp: -1,
		},
		publishTime: info.PublishTime,
	}
}

func appendConverted(dst []byte, c *chunk, info Info, how Conversion) ([]byte, error) {
	section, meta := &c.section, &c.meta
	body, err := plainBody(meta, section.Body)
	if err != nil {
		return nil, err
	}
	b := newBatchBuilder(dst, len(body), info)
	b.how = how
	var whole pulsarMessage
	switch {
	case meta.Batch && b.addBatch(body):
	case !meta.Batch && whole.parse(section.Metadata, &wholeFields):
		b.add(0, &whole, body)
	default:
		return nil, errMalformed
	}
	if b.header.Records == 0 { // another cluster's compaction has left nothing of it
		return dst, nil
	}
	if at := len(dst) + headerSize; meta.Compressed() && len(b.out)-at > recompressAbove {
		b.header.Codec = Gzip
		b.out, err = appendDeflated(slices.Clone(b.out[:at]), Gzip, b.out[at:])
		if err != nil {
			return nil, err
		}
	}
	putHeader(b.out[len(dst):], &b.header, -1)
	return b.out, nil
}

// appendUnconverted appends a batch whose only record is the entry's body. The record has the entry's last offset, so that a
// consumer gets it from any of them.
func appendUnconverted(dst []byte, section *entryformat.Section, info Info, reason error) []byte {
	b := newBatchBuilder(dst, len(section.Metadata)+len(section.Body), info)
	var m pulsarMessage
	m.parse(section.Metadata, &wholeFields)
	m.nullValue = false
	m.addHeader([]byte(UnconvertedHeader), []byte(reason.Error()))
	m.addHeader([]byte(MetadataHeader), section.Metadata)
	b.add(b.header.LastOffsetDelta, &m, section.Body)
	putHeader(b.out[len(dst):], &b.header, -1)
	return b.out
}
