// Package idempotence recognizes the batches that Kafka's idempotent producers send again, and those that come out of order. It
// is a pure state machine for one partition.
//
//	Admit    before a batch is appended: new, a duplicate, or refused
//	Stored   when a batch is on a quorum, and for each batch that a new owner replays
//	Encode   what is stored, for the next owner
//
// Admit decides by everything that was admitted, and Encode shows only what is stored. Nothing is ever rolled back: an append
// that fails ends the ownership, and the next owner starts from the snapshot and the log.
package idempotence
