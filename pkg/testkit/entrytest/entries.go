package entrytest

import (
	"encoding/binary"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/rpc/pulsarpb"
)

// From returns a producer's batch of n messages, or for 0 a single message.
func From(t testing.TB, producer string, sequence uint64, n int32) []byte {
	return encode(t, metadata(producer, sequence, n))
}

// Keyed is From with a key, unless that is empty.
func Keyed(t testing.TB, key string, sequence uint64, n int32) []byte {
	return Delayed(t, key, sequence, n, 0)
}

// Delayed is Keyed with a time of delivery in milliseconds, unless that is 0.
func Delayed(t testing.TB, key string, sequence uint64, n int32, due int64) []byte {
	md := metadata("p", sequence, n)
	if key != "" {
		md.PartitionKey = &key
	}
	if due != 0 {
		md.DeliverAtTime = &due
	}
	return encode(t, md)
}

// Message is one of a Batch. An empty key is none.
type Message struct{ Key, Value string }

// Timed returns a compressed batch with a message for each event time, of which 0 is none. Its publish time is 1.
func Timed(t testing.TB, eventTimes ...uint64) []byte {
	var body []byte
	for _, at := range eventTimes {
		body = appendMessage(t, body, &pulsarpb.SingleMessageMetadata{EventTime: &at}, "value")
	}
	return compress(t, metadata("p", 0, int32(len(eventTimes))), pulsarpb.CompressionType_LZ4, body)
}

// Batch returns a batch with a real body. As clients do, it names the key of its first message in its own metadata.
func Batch(t testing.TB, sequence uint64, compression pulsarpb.CompressionType, messages ...Message) []byte {
	var body []byte
	for _, m := range messages {
		single := &pulsarpb.SingleMessageMetadata{}
		if m.Key != "" {
			single.PartitionKey = &m.Key
		}
		body = appendMessage(t, body, single, m.Value)
	}
	md := metadata("p", sequence, int32(len(messages)))
	if messages[0].Key != "" {
		md.PartitionKey = &messages[0].Key
	}
	return compress(t, md, compression, body)
}

func appendMessage(t testing.TB, body []byte, single *pulsarpb.SingleMessageMetadata, value string) []byte {
	single.PayloadSize = new(int32(len(value)))
	meta, err := proto.Marshal(single)
	must(t, err)
	return append(append(binary.BigEndian.AppendUint32(body, uint32(len(meta))), meta...), value...)
}

func compress(t testing.TB, md *pulsarpb.MessageMetadata, compression pulsarpb.CompressionType, body []byte) []byte {
	md.Compression, md.UncompressedSize = &compression, new(uint32(len(body)))
	body, err := entryformat.Compress(compression, body)
	must(t, err)
	entry, err := entryformat.AppendSection(nil, md, body)
	must(t, err)
	return entry
}

// Read returns the messages of an entry as a client sees them, and checks its checksum.
func Read(t testing.TB, entry []byte) (messages []Message) {
	var section entryformat.Section
	var md pulsarpb.MessageMetadata
	must(t, errors.Join(section.Parse(entry), section.Verify(), proto.Unmarshal(section.Metadata, &md)))
	body, err := entryformat.Decompress(md.GetCompression(), section.Body, md.GetUncompressedSize())
	must(t, err)
	if md.NumMessagesInBatch == nil {
		return []Message{{md.GetPartitionKey(), string(body)}}
	}
	for range md.GetNumMessagesInBatch() {
		var single pulsarpb.SingleMessageMetadata
		start := 4 + int(binary.BigEndian.Uint32(body))
		must(t, proto.Unmarshal(body[4:start], &single))
		end := start + int(single.GetPayloadSize())
		messages, body = append(messages, Message{single.GetPartitionKey(), string(body[start:end])}), body[end:]
	}
	return messages
}

func must(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func metadata(producer string, sequence uint64, n int32) *pulsarpb.MessageMetadata {
	md := &pulsarpb.MessageMetadata{ProducerName: &producer, SequenceId: &sequence, PublishTime: new(uint64(1))}
	if n > 0 {
		md.NumMessagesInBatch = &n
	}
	return md
}

func encode(t testing.TB, md *pulsarpb.MessageMetadata) []byte {
	entry, err := entryformat.AppendSection(nil, md, []byte("payload"))
	must(t, err)
	return entry
}
