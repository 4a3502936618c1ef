package compaction

import (
	"cmp"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/rpc/pulsarpb"
)

// entry is a parsed entry. It has no messages if parsing failed.
type entry struct {
	section  entryformat.Section
	meta     entryformat.Metadata
	valid    bool
	messages []message
}

type message struct {
	key         []byte // nil: none
	orderingKey []byte // likewise
	keyBase64   bool
	kafka       bool // it is one of Kafka's records
	tombstone   bool
	removed     bool
	bytes       []byte // in one of Pulsar's batches: size of the metadata, metadata, payload
}

const sizeBytes = 4

func parseMetadata(payload []byte) (e entry) {
	if e.section.Parse(payload) != nil || e.meta.Parse(e.section.Metadata) != nil {
		return entry{}
	}
	e.valid = true
	return e
}

func (e *entry) parseMessages(payload []byte) {
	batch, isKafka := kafkabatch.Stored(payload)
	switch meta := &e.meta; {
	case !e.valid:
	case isKafka:
		e.messages = splitKafka(batch)
	case !meta.Batch:
		e.messages = []message{{
			key: meta.PartitionKey, orderingKey: meta.OrderingKey, keyBase64: meta.KeyBase64,
			tombstone: len(e.section.Body) == 0 || e.declaresEmpty(),
		}}
	case !meta.Encrypted:
		if body, err := entryformat.Decompress(meta.Compression, e.section.Body, meta.UncompressedSize); err == nil {
			e.messages = split(body, int(meta.NumMessages))
		}
	}
}

// splitKafka returns a message for each offset, or nil for a batch that cannot be read.
func splitKafka(batch []byte) (messages []message) {
	fill := func(n int32) {
		for len(messages) < int(n) {
			messages = append(messages, message{removed: true})
		}
	}
	if kafkabatch.Records(batch, func(r kafkabatch.Record) {
		fill(r.Index)
		messages = append(messages, message{key: r.Key, kafka: true, tombstone: r.Value == nil})
	}) != nil {
		return nil
	}
	fill(kafkabatch.HeaderOf(batch).LastOffsetDelta + 1)
	return messages
}

// declaresEmpty reports a compressed or encrypted message whose metadata gives its original size as 0.
func (e *entry) declaresEmpty() bool {
	if e.meta.UncompressedSize != 0 || !e.meta.Encrypted && e.meta.Compression == pulsarpb.CompressionType_NONE {
		return false
	}
	var meta pulsarpb.MessageMetadata
	return proto.Unmarshal(e.section.Metadata, &meta) == nil && meta.UncompressedSize != nil
}

// split returns nil for a batch that is not in Pulsar's format.
func split(body []byte, n int) (messages []message) {
	var meta pulsarpb.SingleMessageMetadata
	for range n {
		if len(body) < sizeBytes {
			return nil
		}
		head := sizeBytes + int64(binary.BigEndian.Uint32(body))
		if head > int64(len(body)) || proto.Unmarshal(body[sizeBytes:head], &meta) != nil {
			return nil
		}
		end := head + int64(meta.GetPayloadSize())
		if end < head || end > int64(len(body)) {
			return nil
		}
		m := message{tombstone: end == head, removed: meta.GetCompactedOut(), bytes: body[:end]}
		m.orderingKey, m.keyBase64 = meta.OrderingKey, meta.GetPartitionKeyB64Encoded()
		if meta.PartitionKey != nil {
			m.key = []byte(*meta.PartitionKey)
		}
		messages, body = append(messages, m), body[end:]
	}
	return messages
}

// rewrite returns the payload of a batch without the removed messages, compressed as it was.
func (e *entry) rewrite(payload []byte) ([]byte, error) {
	if entryformat.IsKafkaEntry(payload) {
		return kafkabatch.Filter(payload, func(r kafkabatch.Record) bool { return !e.messages[r.Index].removed })
	}
	var meta pulsarpb.MessageMetadata
	gap, err := proto.Marshal(&pulsarpb.SingleMessageMetadata{PayloadSize: new(int32(0)), CompactedOut: new(true)})
	if err := cmp.Or(err, proto.Unmarshal(e.section.Metadata, &meta)); err != nil {
		return nil, err
	}
	var body []byte
	for _, m := range e.messages {
		if m.removed {
			body = append(binary.BigEndian.AppendUint32(body, uint32(len(gap))), gap...)
		} else {
			body = append(body, m.bytes...)
		}
	}
	meta.UncompressedSize = new(uint32(len(body)))
	if body, err = entryformat.Compress(e.meta.Compression, body); err != nil {
		return nil, err
	}
	brokerEntry := payload[:len(payload)-len(entryformat.CutBrokerEntry(payload))]
	return entryformat.AppendSection(slices.Clone(brokerEntry), &meta, body)
}
