// Package client is a client of Pulsar's binary protocol, for Geminga's and Pulsar's brokers alike. The WebSocket API, the REST
// producer and the command line use it. It links nothing of the broker.
//
//	Producer ─┬─ partitionProducer ─┐                         ┌─ conn ══ broker A
//	          └─ partitionProducer ─┤ link: lookup, register, ├─ conn ══ broker B
//	Consumer ─── partitionConsumer ─┘ and again after a loss  └─ conn ══ broker B, of another connection group
//
// Every method may be called from any goroutine. A connection has two goroutines; producers and consumers have none while they
// are connected.
//
// # Promises
//
//   - The messages of a producer reach each partition in the order of the calls, also across a reconnect. What had no receipt is
//     sent again, so without deduplication it may be stored twice.
//   - A reader gets each message once and in order, also across a reconnect. A durable consumer gets again what it had not
//     acknowledged.
//   - A consumer that does not receive delays no other on its connection, and holds at most twice QueueBytes, one more entry,
//     the entry that it is reading, and unfinished chunked messages of entryformat.MaxUncompressedSize in all.
//
// # Locks
//
// In this order: Producer.mu or Consumer.mu, link.mu, conn.mu. A connection calls producers and consumers without its lock, and
// they call their users' callbacks without theirs.
//
// # Non-obvious
//
//   - Permits count messages, not bytes. A consumer grants as many as fit QueueBytes at the sizes that it has seen. When messages
//     grow suddenly, it discards those that do not fit and asks for them again (TestQueueIsBoundedInBytes).
//   - A broker includes the entry at which a reader starts, so the client leaves it out (TestReaderStarts).
package client
