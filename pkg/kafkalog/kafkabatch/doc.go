// Package kafkabatch knows Kafka's record batches of version 2, the entries that store them, and how they and the entries of
// Pulsar's producers turn into each other. It is pure, and any goroutine may call it.
//
//	stored entry = broker entry metadata | size | MessageMetadata | the batch
//
// The broker entry metadata marks the entry as Kafka's and has the offset of its last record. The MessageMetadata has the
// number of offsets and the broker's time, so that backlogs, TTL and seeks by time treat it like any other entry. The batch is
// the producer's, with the base offset and the leader epoch filled in, and is sent to Kafka's consumers as it is.
//
// A conversion keeps the number and order of the messages: the batch index is the offset minus the base offset. It never fails.
// What cannot be converted arrives as it is, in one record or message, with a header or property that says why.
package kafkabatch
