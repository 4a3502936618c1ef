package keyshared

import (
	"encoding/base64"
	"strconv"

	"geminga/pkg/messaging/entryformat"
)

// Hashes is how many hashes of keys there are. Ranges of hashes, as clients name them, lie in [0, keyHashes).
const Hashes = 1 << 16

// Hash is the hash of a message key. Key_Shared treats keys with equal hashes as one key.
type Hash uint16

// HashOf is the low half of murmur3_32 with seed 0. Clients choose ranges by it, so it can never change.
func HashOf(key []byte) Hash { return Hash(entryformat.Murmur3(key)) }

// Hasher hashes the key of an entry. It holds only scratch memory.
type Hasher struct{ buf []byte }

// noKey stands for the key of an entry whose metadata does not parse.
const noKey = "NONE_KEY"

// Hash hashes the ordering key, else the partition key (decoded, if it is Base64), else "producer-sequence", which spreads
// messages without a key and keeps the chunks of one message together. A batch has the key in its outer metadata.
func (h *Hasher) Hash(md *entryformat.Metadata) Hash {
	switch {
	case md.OrderingKey != nil:
		return HashOf(md.OrderingKey)
	case md.PartitionKey != nil && md.KeyBase64:
		if key, err := base64.StdEncoding.AppendDecode(h.buf[:0], md.PartitionKey); err == nil {
			h.buf = key
			return HashOf(key)
		}
		fallthrough
	case md.PartitionKey != nil:
		return HashOf(md.PartitionKey)
	}
	h.buf = append(h.buf[:0], md.ProducerName...)
	h.buf = append(h.buf, '-')
	h.buf = strconv.AppendUint(h.buf, md.SequenceID, 10)
	return HashOf(h.buf)
}

// None returns the hash for an entry that does not parse.
func (h *Hasher) None() Hash {
	h.buf = append(h.buf[:0], noKey...)
	return HashOf(h.buf)
}
