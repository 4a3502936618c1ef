package keyshared

import (
	"encoding/base64"
	"testing"

	"geminga/pkg/messaging/entryformat"
)

// Hashes that clients in other languages compute, too.
func TestKeyHash(t *testing.T) {
	for key, want := range map[string]Hash{
		"key-shared-0": 30051, "key-shared-1": 9321, "key-shared-2": 34195, "key1": 293, "key2": 14772, "key3": 60248,
	} {
		if got := HashOf([]byte(key)); got != want {
			t.Errorf("%q: %d, expected %d", key, got, want)
		}
	}
	// Reference values of the algorithm for each length of the tail.
	for text, want := range map[string]uint32{
		"": 0, "a": 0x3c2569b2, "ab": 0x9bbfd75f, "abc": 0xb3dd93fa, "abcd": 0x43ed676a, "hello, world": 0x149bbb7f,
		"The quick brown fox jumps over the lazy dog": 0x2e4ff723,
	} {
		if got := entryformat.Murmur3([]byte(text)); got != want {
			t.Errorf("%q: %#x, expected %#x", text, got, want)
		}
	}
}

// The ordering key comes before the partition key, which may be Base64 text; then producer and sequence id.
func TestKeyOfMessage(t *testing.T) {
	var h Hasher
	b64 := []byte(base64.StdEncoding.EncodeToString([]byte("key2")))
	for _, x := range []struct {
		name string
		md   entryformat.Metadata
		want string
	}{
		{"ordering key", entryformat.Metadata{OrderingKey: []byte("key1"), PartitionKey: []byte("key2")}, "key1"},
		{"partition key", entryformat.Metadata{PartitionKey: []byte("key2"), ProducerName: []byte("p")}, "key2"},
		{"base64", entryformat.Metadata{PartitionKey: b64, KeyBase64: true}, "key2"},
		{"not base64 after all", entryformat.Metadata{PartitionKey: []byte("key2!"), KeyBase64: true}, "key2!"},
		{"empty", entryformat.Metadata{PartitionKey: []byte{}}, ""},
		{"none", entryformat.Metadata{ProducerName: []byte("p"), SequenceID: 71}, "p-71"},
	} {
		if got := h.Hash(&x.md); got != HashOf([]byte(x.want)) {
			t.Errorf("%s: %d, expected the hash of %q", x.name, got, x.want)
		}
	}
}
