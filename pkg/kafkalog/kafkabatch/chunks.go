package kafkabatch

import (
	"bytes"
	"encoding/base64"
	"errors"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/rpc/pulsarpb"
)

// Each chunk of a message of Pulsar's is an entry with an offset of its own. Kafka's consumers get the whole message at the
// offset of its last chunk, and nothing at the others. If it is encrypted or too large, they get each chunk as it is.

// maxChunks bounds the bookkeeping for one message. With MaxInflated it allows chunks as small as 1 KiB.
const maxChunks = 1 << 16

// chunk is a parsed entry.
type chunk struct {
	section entryformat.Section
	meta    entryformat.Metadata
}

// parse reports whether the entry is a chunk of a message that can be joined.
func (c *chunk) parse(entry []byte) bool {
	if entryformat.IsKafkaEntry(entry) || c.section.Parse(entry) != nil || c.meta.Parse(c.section.Metadata) != nil {
		return false
	}
	return c.meta.Chunks > 1 && joinable(&c.meta)
}

func joinable(m *entryformat.Metadata) bool {
	small := m.ChunkedSize <= MaxInflated && m.UncompressedSize <= MaxInflated && m.Chunks <= maxChunks
	return small && !m.Encrypted && m.ChunkID >= 0 && m.ChunkID < m.Chunks
}

// IsLastChunk reports whether an entry completes a message that Chunks can join.
func IsLastChunk(entry []byte) bool {
	var c chunk
	return c.parse(entry) && c.meta.ChunkID == c.meta.Chunks-1
}

// Chunks gathers the chunks of one message.
type Chunks struct {
	entry   []byte // the last chunk
	last    chunk
	bodies  [][]byte // by chunk id; nil: missing
	missing int
	bytes   int
}

// NewChunks takes a copy of an entry for which IsLastChunk is true.
func NewChunks(entry []byte) *Chunks {
	c := &Chunks{entry: slices.Clone(entry)}
	c.last.parse(c.entry)
	c.bodies = make([][]byte, c.last.meta.Chunks)
	c.missing = len(c.bodies) - 1
	c.bodies[c.missing], c.bytes = c.last.section.Body, len(c.last.section.Body)
	return c
}

// Missing returns the number of chunks that have not been offered.
func (c *Chunks) Missing() int { return c.missing }

// Offer takes a copy of an entry's body if it is a missing chunk. The uuid alone does not tell: it has a sequence id, which
// begins at 0 again when the producer restarts.
func (c *Chunks) Offer(entry []byte) {
	var other chunk
	if !other.parse(entry) {
		return
	}
	m, last := &other.meta, &c.last.meta
	same := bytes.Equal(m.UUID, last.UUID) && m.PublishTime == last.PublishTime && m.Chunks == last.Chunks
	if same && c.bodies[m.ChunkID] == nil && c.bytes+len(other.section.Body) <= MaxInflated {
		c.bodies[m.ChunkID] = append([]byte{}, other.section.Body...)
		c.bytes += len(other.section.Body)
		c.missing--
	}
}

// Join returns an entry with the whole message and the offset of its last chunk. While a chunk is missing, it returns the last.
func (c *Chunks) Join() []byte {
	var meta pulsarpb.MessageMetadata
	if c.missing > 0 || proto.Unmarshal(c.last.section.Metadata, &meta) != nil {
		return c.entry
	}
	meta.NumChunksFromMsg, meta.ChunkId, meta.TotalChunkMsgSize = nil, nil, nil
	brokerEntry := c.entry[:len(c.entry)-len(entryformat.CutBrokerEntry(c.entry))]
	whole, err := entryformat.AppendSection(slices.Clone(brokerEntry), &meta, slices.Concat(c.bodies...))
	if err != nil {
		return c.entry
	}
	return whole
}

// ErrHeadersTooLarge says that a record cannot be split, because each chunk repeats its key and its headers.
var ErrHeadersTooLarge = errors.New("the key and the headers leave no room in a chunk")

// ToChunks is the reverse of Join for a record that is too large for one entry. It returns the entries, each of at most size bytes,
// that one of Pulsar's producers would send as its first message. The time is in ms.
func (c *RecordContent) ToChunks(producer string, timestamp int64, size int) (entries [][]byte, _ error) {
	meta := &pulsarpb.MessageMetadata{
		ProducerName: &producer, SequenceId: new(uint64(0)), PublishTime: new(uint64(timestamp)), Uuid: new(producer + "-0"),
		UncompressedSize: new(uint32(len(c.Value))), TotalChunkMsgSize: new(int32(len(c.Value))),
	}
	if c.Key != nil && utf8.Valid(c.Key) {
		meta.PartitionKey = new(string(c.Key))
	} else if c.Key != nil {
		meta.PartitionKey, meta.PartitionKeyB64Encoded = new(base64.StdEncoding.EncodeToString(c.Key)), new(true)
	}
	for _, h := range c.Headers {
		meta.Properties = append(meta.Properties, &pulsarpb.KeyValue{Key: new(h.Name), Value: new(string(h.Value))})
	}
	const framing = 64 // the fields that are still missing, the sizes and the checksum
	room := size - proto.Size(meta) - framing
	if room < size/2 {
		return nil, ErrHeadersTooLarge
	}
	room = min(room, len(c.Value)/2+1) // a single chunk would be no chunked message
	meta.NumChunksFromMsg = new(int32((len(c.Value) + room - 1) / room))
	for body := range slices.Chunk(c.Value, room) {
		meta.ChunkId = new(int32(len(entries)))
		entry, err := entryformat.AppendSection(nil, meta, body)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}
