package kafkabatch

import (
	"encoding/base64"

	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/sys/protoscan"
	"geminga/rpc/pulsarpb"
)

// Splitter walks over the messages of a batch of either protocol, and makes an entry for Pulsar's consumers of each one. It keeps
// its decoders and buffers, and so allocates nothing for most batches. The zero value is ready; it is for one goroutine at a time.
type Splitter struct {
	inflater     inflater
	decompressor entryformat.Decompressor

	// The open batch.
	entry   []byte
	section entryformat.Section
	size    int32
	kafka   bool
	header  Header                   // if it is Kafka's
	codec   pulsarpb.CompressionType // for a large message
	body    []byte                   // uncompressed

	// The current message.
	rest    []byte // those after it
	index   int32
	record  []byte // Kafka's, without its length
	fromKey []byte // the end of that
	message entryformat.BatchMessage
	bad     bool

	// What the entries of all its messages have in common; meta is empty until the first is made.
	broker entryformat.BrokerEntry
	meta   []byte

	key, converted, out []byte // scratch
}

// Open starts at the beginning of a stored entry, which must stay unchanged until the next Open or Close. It returns false if the
// entry is no batch, or if its messages cannot be seen because it is encrypted or damaged.
func (s *Splitter) Open(entry []byte) bool {
	var meta entryformat.Metadata
	if s.section.Parse(entry) != nil || meta.Parse(s.section.Metadata) != nil {
		return false
	}
	return s.OpenParsed(entry, &s.section, &meta)
}

// OpenParsed is Open for an entry that the caller has parsed.
func (s *Splitter) OpenParsed(entry []byte, section *entryformat.Section, meta *entryformat.Metadata) bool {
	if !meta.Batch || meta.NumMessages < 1 || meta.Encrypted || meta.IsMarker || meta.Chunks > 1 {
		return false
	}
	s.entry, s.section, s.size, s.meta = entry, *section, meta.NumMessages, s.meta[:0]
	s.kafka = entryformat.IsKafkaEntry(entry)
	var err error
	switch {
	case !s.kafka:
		s.codec = meta.Compression
		s.body, err = s.decompressor.Decompress(meta.Compression, section.Body, meta.UncompressedSize)
	case len(section.Body) < headerSize:
		return false
	default:
		s.header, s.codec = HeaderOf(section.Body), pulsarpb.CompressionType_ZSTD
		s.body, err = s.inflater.inflate(s.header.Codec, section.Body[headerSize:], MaxInflated)
	}
	s.Rewind()
	return err == nil
}

// Close lets go of the entry, and of buffers that are too large to keep.
func (s *Splitter) Close() {
	s.entry, s.section, s.body = nil, entryformat.Section{}, nil
	s.rest, s.record, s.fromKey, s.message = nil, nil, nil, entryformat.BatchMessage{}
	s.decompressor.Shrink(maxKeptBuffer)
	for _, buffer := range [...]*[]byte{&s.inflater.out, &s.converted, &s.out} {
		if cap(*buffer) > maxKeptBuffer {
			*buffer = nil
		}
	}
}

// Size returns the number of messages in the batch, including those that a compaction has removed.
func (s *Splitter) Size() int32 { return s.size }

// Rewind goes back to before the first message.
func (s *Splitter) Rewind() { s.rest, s.index, s.bad = s.body, -1, false }

// Next steps to the next message that no compaction has removed. It returns false at the end, and at a malformed message.
func (s *Splitter) Next() bool {
	if s.kafka {
		return s.nextRecord()
	}
	for s.index < s.size-1 && !s.bad {
		var ok bool
		s.rest, ok = s.message.Cut(s.rest)
		s.index, s.bad = s.index+1, !ok
		if ok && !s.message.CompactedOut {
			return true
		}
	}
	return false
}

func (s *Splitter) nextRecord() bool {
	if len(s.rest) == 0 || s.bad {
		return false
	}
	all := reader{b: s.rest}
	s.record = all.bytes()
	in := reader{b: s.record}
	in.take(1)  // attributes
	in.number() // the timestamp
	index := in.number()
	s.bad = in.bad || index <= int64(s.index) || index >= int64(s.size)
	s.rest, s.index, s.fromKey = all.b, int32(index), in.b
	return !s.bad
}

// Malformed reports that Next has stopped before the end.
func (s *Splitter) Malformed() bool { return s.bad }

// Index returns that of the current message in its batch.
func (s *Splitter) Index() int32 { return s.index }

// Seek steps forward to the message with an index, and reports whether the batch has it.
func (s *Splitter) Seek(index int32) bool {
	for s.index < index {
		if !s.Next() {
			return false
		}
	}
	return s.index == index
}

// Key returns the bytes that order the current message, or nil if it has none: a record's key, or else the ordering key or the
// decoded partition key. They are valid until the next call.
func (s *Splitter) Key() []byte {
	m := &s.message
	switch {
	case s.kafka:
		in := reader{b: s.fromKey}
		return in.bytes()
	case m.OrderingKey != nil:
		return m.OrderingKey
	case m.KeyBase64 && len(m.PartitionKey) > 0:
		if key, err := base64.StdEncoding.AppendDecode(s.key[:0], m.PartitionKey); err == nil {
			s.key = key
			return key
		}
	}
	return m.PartitionKey
}

// ToPulsar is the function of that name for the open entry. It does not inflate the records again.
func (s *Splitter) ToPulsar(maxMessageSize int) []byte {
	return toPulsar(s.entry, s.body, nil, &s.converted, maxMessageSize)
}

// The fields of MessageMetadata that differ between a batch and the entry of one of its messages.
const (
	fieldSequenceID       = 2
	fieldCompression      = 8
	fieldUncompressedSize = 9
	fieldBatchSize        = 11
)

// Entry returns a batch that has only the current message, with that message's offset. It is valid until the next call.
func (s *Splitter) Entry() []byte {
	if len(s.meta) == 0 {
		s.readCommonFields()
	}
	broker, body := s.broker, s.message.Encoded
	broker.Index -= uint64(s.size - 1 - s.index)
	out := entryformat.AppendBrokerEntry(s.out[:0], broker)
	if !broker.HasIndex && !broker.HasTimestamp {
		out = out[:0]
	}
	start := len(out)
	out = append(entryformat.BeginSection(out), s.meta...)
	if s.kafka {
		body = s.convertRecord()
		out = appendNumber(out, fieldSequenceID, s.header.BaseOffset+int64(s.index))
	}
	out = appendNumber(appendNumber(out, fieldBatchSize, 1), fieldUncompressedSize, int64(len(body)))
	if len(body) > compressAbove { // it may be larger than clients accept
		if compressed, err := entryformat.Compress(s.codec, body); err == nil {
			out, body = appendNumber(out, fieldCompression, int64(s.codec)), compressed
		}
	}
	bodyAt := len(out) - start
	out = append(out, body...)
	entryformat.EndSection(out[start:], bodyAt)
	s.out = out
	return out
}

func (s *Splitter) convertRecord() []byte {
	var r Record
	r.parse(&s.header, s.record) // it was checked when it was stored
	s.converted = appendMessage(s.converted[:0], &r, s.header.BaseOffset)
	return s.converted
}

// readCommonFields leaves out the keys of the batch, which are those of its first message.
func (s *Splitter) readCommonFields() {
	var stored entryformat.BrokerEntry
	_ = stored.Parse(s.section.BrokerEntry) // what cannot be read is left out
	s.broker = entryformat.BrokerEntry{
		Timestamp: stored.Timestamp, HasTimestamp: stored.HasTimestamp, Index: stored.Index, HasIndex: stored.HasIndex,
	}
	f := protoscan.Fields{Rest: s.section.Metadata}
	for from := f.Rest; f.Next(); from = f.Rest {
		if s.isCommon(f.Num) {
			s.meta = append(s.meta, from[:len(from)-len(f.Rest)]...)
		}
	}
}

func (s *Splitter) isCommon(field protowire.Number) bool {
	const producer, publishTime, replicatedFrom = 1, 3, 5
	if s.kafka {
		return field == producer || field == publishTime || field == replicatedFrom
	}
	switch field {
	case fieldCompression, fieldUncompressedSize, fieldBatchSize, wholeFields.key, wholeFields.keyBase64, wholeFields.orderingKey:
		return false
	}
	return true
}
