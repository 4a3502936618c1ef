package topic

import (
	"encoding/base64"
	"strconv"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/sys/murmur3"
)

// keyHashes is how many hashes of keys there are. Ranges of hashes, as clients name them, lie in [0, keyHashes).
const keyHashes = 1 << 16

// keyHash is the hash of a message key. Key_Shared treats keys with equal hashes as one key.
type keyHash uint16

// hashKey is the low half of murmur3_32 with seed 0. Clients choose ranges by it, so it can never change.
func hashKey(key []byte) keyHash { return keyHash(murmur3.Sum32(key)) }

// keyHasher hashes the key of an entry. It holds only scratch memory.
type keyHasher struct{ buf []byte }

// noKey stands for the key of an entry whose metadata does not parse.
const noKey = "NONE_KEY"

// hash hashes the ordering key, else the partition key (decoded, if it is Base64), else "producer-sequence", which spreads
// messages without a key and keeps the chunks of one message together. A batch has the key in its outer metadata.
func (h *keyHasher) hash(md *entryformat.Metadata) keyHash {
	switch {
	case md.OrderingKey != nil:
		return hashKey(md.OrderingKey)
	case md.PartitionKey != nil && md.KeyBase64:
		if key, err := base64.StdEncoding.AppendDecode(h.buf[:0], md.PartitionKey); err == nil {
			h.buf = key
			return hashKey(key)
		}
		fallthrough
	case md.PartitionKey != nil:
		return hashKey(md.PartitionKey)
	}
	h.buf = append(h.buf[:0], md.ProducerName...)
	h.buf = append(h.buf, '-')
	h.buf = strconv.AppendUint(h.buf, md.SequenceID, 10)
	return hashKey(h.buf)
}

// none returns the hash for an entry that does not parse.
func (h *keyHasher) none() keyHash {
	h.buf = append(h.buf[:0], noKey...)
	return hashKey(h.buf)
}
