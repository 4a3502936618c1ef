package client

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"unicode/utf16"

	"geminga/pkg/messaging/entryformat"
)

// Hash maps a key to a number that is not negative. The partition of the key is that number modulo the partitions.
type Hash func(key string) int32

// JavaStringHash is the default of Pulsar's clients for Java and Go.
func JavaStringHash(key string) int32 {
	var h int32
	for _, unit := range utf16.Encode([]rune(key)) {
		h = 31*h + int32(unit)
	}
	return h & math.MaxInt32
}

// Murmur3Hash is what Pulsar's clients call Murmur3_32Hash.
func Murmur3Hash(key string) int32 { return int32(entryformat.Murmur3([]byte(key)) & math.MaxInt32) }

// routingKey is the key of a message.
type routingKey struct {
	text     *string // nil: it has none
	isBase64 bool
}

// hash is called under the producer's lock. Pulsar's clients hash the text of a key in Base64, and Kafka's its bytes.
func (p *Producer) hash(key routingKey) int32 {
	switch {
	case p.opts.Hash != nil:
		return p.opts.Hash(*key.text)
	case !p.kafkaTopic:
		return JavaStringHash(*key.text)
	case key.isBase64:
		if decoded, err := base64.StdEncoding.DecodeString(*key.text); err == nil {
			return kafkaHash(decoded)
		}
	}
	return kafkaHash([]byte(*key.text))
}

// kafkaHash is that of Kafka's Java producer: MurmurHash2 with its seed, without the sign bit.
func kafkaHash(key []byte) int32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		word := binary.LittleEndian.Uint32(key) * multiplier
		h = h*multiplier ^ (word^word>>24)*multiplier
	}
	for i, b := range key {
		h ^= uint32(b) << (8 * i)
	}
	if len(key) > 0 {
		h *= multiplier
	}
	h = (h ^ h>>13) * multiplier
	return int32((h ^ h>>15) & math.MaxInt32)
}
