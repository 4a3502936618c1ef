// Package replication has the rules of Pulsar's geo-replication that need no I/O: what a replicator changes in an entry, how the
// receiving topic knows a duplicate, and the snapshots of replicated subscriptions. Package replicator puts them to work.
//
// # Non-obvious
//
//   - Pulsar stores its markers as entries of the topic. Here they only travel: a marker is sent once the peer has everything
//     that was stored before it, and takes effect once everything that came before it is stored. That keeps the order on which
//     snapshots rest (TestNoSnapshotSkipsAMessage), and no consumer, backlog or compaction can meet one.
//   - A position of another cluster is kept with the log that it was taken from (logs.go).
//   - A lost marker costs only time: snapshots are started until one completes, and an update is repeated until it has a receipt.
package replication
