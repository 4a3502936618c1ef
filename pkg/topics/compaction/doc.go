// Package compaction decides what is left of a topic when only the latest message of each key counts. It is pure: pkg/broker
// passes it all entries twice, and pkg/log/managedledger stores what it keeps.
//
//	first pass:   Note   where the latest message of each key is
//	second pass:  Keep   the entry as it is, a batch with fewer messages, or nothing
//
// The table of keys has a fixed size. When it is full the round ends there, and the next one goes on from its result. So a topic
// may have any number of keys, and each further round costs one more copy of what is compacted so far.
//
// A message without a payload deletes its key; it is a tombstone, and stays only for subscriptions that have yet to see it.
// Messages keep their ids: one removed from a batch leaves an empty slot,
// marked compacted_out. An entry that cannot be parsed, such as an encrypted batch, is kept whole.
//
// Kafka's records keep their offsets, and only a null value is a tombstone among them. keys.go says when the keys of the
// two protocols are the same.
package compaction
