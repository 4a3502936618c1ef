// Package murmur3 is the 32-bit MurmurHash3 with seed 0. Pulsar's brokers and clients agree on it: Key_Shared subscriptions
// divide keys among consumers by it, and producers may choose the partition of a key by it. Its results can therefore never
// change.
package murmur3
