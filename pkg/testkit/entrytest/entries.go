package entrytest

import (
	"testing"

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

func metadata(producer string, sequence uint64, n int32) *pulsarpb.MessageMetadata {
	md := &pulsarpb.MessageMetadata{ProducerName: &producer, SequenceId: &sequence, PublishTime: new(uint64(1))}
	if n > 0 {
		md.NumMessagesInBatch = &n
	}
	return md
}

func encode(t testing.TB, md *pulsarpb.MessageMetadata) []byte {
	entry, err := entryformat.AppendSection(nil, md, []byte("payload"))
	if err != nil {
		t.Fatal(err)
	}
	return entry
}
