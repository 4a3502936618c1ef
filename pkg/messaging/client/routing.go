package client

import (
	"math"
	"unicode/utf16"

	"geminga/pkg/sys/murmur3"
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
func Murmur3Hash(key string) int32 { return int32(murmur3.Sum32([]byte(key)) & math.MaxInt32) }
