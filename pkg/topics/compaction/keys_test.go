package compaction

import (
	"encoding/base64"
	"fmt"
	"testing"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/kafkatest"
	"geminga/rpc/pulsarpb"
)

// A spelling makes the entry of a key. A nil value is a tombstone.
type spelling func(key string, value []byte) []byte

func fromKafka(key string, value []byte) []byte {
	return kafkabatch.AppendEntry(nil, kafkatest.Batch([]kafkatest.Record{{Key: []byte(key), Value: value}}, nil), kafkabatch.Stamp{})
}

// replicated is a record of Kafka's that has gone through a Pulsar.
func replicated(key string, value []byte) []byte {
	return kafkabatch.ToPulsar(fromKafka(key, value), 0)
}

func fromPulsar(m *pulsarpb.MessageMetadata, value []byte) []byte {
	m.ProducerName, m.SequenceId, m.PublishTime = new("p"), new(uint64(0)), new(uint64(1))
	entry, _ := entryformat.AppendSection(nil, m, value)
	return entry
}

func asText(key string, value []byte) []byte {
	return fromPulsar(&pulsarpb.MessageMetadata{PartitionKey: &key}, value)
}

func asBytes(key string, value []byte) []byte {
	key = base64.StdEncoding.EncodeToString([]byte(key))
	return fromPulsar(&pulsarpb.MessageMetadata{PartitionKey: &key, PartitionKeyB64Encoded: new(true)}, value)
}

func asBytesInBatch(key string, value []byte) []byte {
	return kafkabatch.WithBase64Keys(replicated(key, value))
}

func asOrderingKey(key string, value []byte) []byte {
	return fromPulsar(&pulsarpb.MessageMetadata{OrderingKey: []byte(key)}, value)
}

// survivors returns the numbers of the entries that are left.
func survivors(shared bool, entries ...[]byte) string {
	c, kept := New(true, KeysPerRound), []int{}
	if shared {
		c.SharedWithKafka()
	}
	for i, entry := range entries {
		c.Note(ledger.Position{Ledger: 1, Entry: ledger.EntryID(i)}, entry)
	}
	for i, entry := range entries {
		if rest, _ := c.Keep(ledger.Position{Ledger: 1, Entry: ledger.EntryID(i)}, entry); rest.Payload != nil {
			kept = append(kept, i)
		}
	}
	return fmt.Sprint(kept)
}

func TestEverySpellingOfAKeyIsThatKey(t *testing.T) {
	spellings := map[string]spelling{
		"Kafka": fromKafka, "replicated": replicated, "text": asText, "bytes": asBytes, "bytes in a batch": asBytesInBatch,
	}
	value := []byte("v")
	for _, key := range []string{"order-1", "abcd", "\xff\x00"} {
		for firstName, first := range spellings {
			for secondName, second := range spellings {
				replaced := survivors(true, first(key, value), first("other", value), second(key, value))
				removed := survivors(true, first(key, value), first("other", value), second(key, nil))
				if replaced != "[1 2]" || removed != "[1]" {
					t.Errorf("%q by %s, then by %s: a value leaves %s, and a tombstone %s", key, firstName, secondName, replaced, removed)
				}
			}
		}
	}
}

func TestKeysThatLookAlike(t *testing.T) {
	v := []byte("v")
	for name, c := range map[string]struct {
		shared  bool
		entries [][]byte
		want    string
	}{
		"Kafka's keys are compared as bytes":         {true, [][]byte{fromKafka("\xff\x00", v), fromKafka("/wA=", v)}, "[0 1]"},
		"also with Pulsar's bytes":                   {true, [][]byte{asBytes("a", v), fromKafka("YQ==", nil)}, "[0]"},
		"a table view deletes the text that it sees": {true, [][]byte{asBytes("a", v), asText("YQ==", nil)}, "[]"},
		"also that of Kafka's key":                   {true, [][]byte{fromKafka("\xff\x00", v), asText("/wA=", nil)}, "[]"},
		"without Kafka only the text counts":         {false, [][]byte{asBytes("a", v), asText("a", nil)}, "[0]"},
		"an ordering key is removed":                 {true, [][]byte{asOrderingKey("a", v), fromKafka("a", nil)}, "[]"},
		"and removes nothing":                        {true, [][]byte{fromKafka("a", v), asOrderingKey("a", v)}, "[0 1]"},
	} {
		if got := survivors(c.shared, c.entries...); got != c.want {
			t.Errorf("%s: %s are left, want %s", name, got, c.want)
		}
	}
}
