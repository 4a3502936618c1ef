package compaction

import (
	"cmp"
	"fmt"
	"testing"
	"unsafe"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/pulsarpb"
)

// Batches and plain messages are compared with a model in pkg/broker. These are the other kinds of entries.
func TestWhatIsKept(t *testing.T) {
	type meta = pulsarpb.MessageMetadata
	key, keys := new("k"), []*pulsarpb.EncryptionKeys{{Key: new("k"), Value: []byte("v")}}
	chunk := func(uuid string, id int32) *meta {
		return &meta{PartitionKey: key, Uuid: &uuid, ChunkId: &id, NumChunksFromMsg: new(int32(2))}
	}
	// A producer with a fixed name uses the same uuids after each start.
	again := func(key string, published uint64, id int32) *meta {
		m := chunk("a", id)
		m.PartitionKey, m.PublishTime = &key, &published
		return m
	}
	for name, c := range map[string]struct {
		keyless bool
		entries []*meta
		want    string
	}{
		"without a key":       {false, []*meta{{}, {PartitionKey: new("")}}, "[1]"},
		"without a key, kept": {true, []*meta{{}, {}}, "[0 1]"},
		"interleaved chunks":  {false, []*meta{chunk("a", 0), chunk("b", 0), chunk("b", 1), chunk("a", 1)}, "[0 3]"},
		"unfinished chunks":   {false, []*meta{{PartitionKey: key}, chunk("a", 0)}, "[0 1]"},
		"replaced chunks":     {false, []*meta{chunk("a", 0), chunk("a", 1), {PartitionKey: key}}, "[2]"},
		"resent chunk":        {false, []*meta{chunk("a", 0), chunk("a", 1), chunk("a", 1)}, "[0 1 2]"},
		"uuid of another key": {false, []*meta{chunk("a", 0), chunk("a", 1), again("other", 1, 0), again("other", 1, 1)}, "[0 1 2 3]"},
		"uuid used again":     {false, []*meta{chunk("a", 0), chunk("a", 1), again("k", 2, 0), again("k", 2, 1)}, "[2 3]"},
		"and unfinished":      {false, []*meta{chunk("a", 0), chunk("a", 1), {PartitionKey: key}, again("k", 2, 0)}, "[2 3]"},
		"encrypted":           {false, []*meta{{PartitionKey: key}, {PartitionKey: key, EncryptionKeys: keys}}, "[1]"},
		"encrypted tombstone": {
			false, []*meta{{PartitionKey: key}, {PartitionKey: key, EncryptionKeys: keys, UncompressedSize: new(uint32(0))}}, "[]",
		},
		"encrypted batch": {
			false, []*meta{{PartitionKey: key, EncryptionKeys: keys, NumMessagesInBatch: new(int32(2))}, {PartitionKey: key}}, "[0 1]",
		},
		"marker":        {true, []*meta{{}, {MarkerType: new(int32(10))}}, "[0]"},
		"foreign batch": {false, []*meta{{NumMessagesInBatch: new(int32(2))}}, "[0]"},
	} {
		compactor, payloads, kept := New(c.keyless, KeysPerRound), [][]byte{}, []int{}
		for i, m := range c.entries {
			m.ProducerName, m.SequenceId, m.PublishTime = new("p"), new(uint64(0)), cmp.Or(m.PublishTime, new(uint64(1)))
			payload, _ := entryformat.AppendSection(nil, m, []byte("some bytes"))
			payloads = append(payloads, payload)
			compactor.Note(ledger.Position{Ledger: 1, Entry: ledger.EntryID(i)}, payload)
		}
		for i, payload := range payloads {
			if rest, _ := compactor.Keep(ledger.Position{Ledger: 1, Entry: ledger.EntryID(i)}, payload); rest.Payload != nil {
				kept = append(kept, i)
			}
		}
		if fmt.Sprint(kept) != c.want {
			t.Errorf("%s: %v, want %s", name, kept, c.want)
		}
	}
}

func TestARoundFitsItsBudget(t *testing.T) {
	var table keyTable
	for i := range uint64(KeysPerRound) {
		table.set(digest{i, i}, messageID(i+1))
	}
	size := len(table.slots) * int(unsafe.Sizeof(keySlot{}))
	if size > 48<<20 || table.get(digest{7, 7}) != 8 || table.get(digest{1 << 30, 7}) != 0 {
		t.Errorf("%d bytes, or wrong answers", size)
	}
}
