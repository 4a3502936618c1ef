// Package statelog runs a state machine in partitions that are spread over the brokers, and stores it. The coordinators of
// Kafka's groups and of transactions are made of it.
//
// A partition has the name of a topic, and is run by the broker that owns that name's bundle, so it moves and is fenced like a
// topic. Its log is a managed ledger under a key of its own, not a topic's: no client can list, read, write or delete it, and no
// policy applies to it.
//
//	request's goroutine        the executor
//
//	Ask ─────────────────────▶ Machine ──changes──▶ recordLog ──▶ managed ledger
//	 ▲                            │ answers             │ on a quorum
//	 └────────────────────────────┴───── wait for ◀─────┘
//
//	Set        finds and loads partitions     set.go, lease.go
//	Partition  one machine and its timer      partition.go
//	recordLog  entries, snapshots, replay     recordlog.go
//
// Promises:
//
//   - No answer leaves before everything that its partition has changed so far is on a quorum.
//   - A broker that has been replaced answers no step that changes something or calls Confirm, even if it has not been told yet.
//   - A log is at most a few times as long as the state that it describes, or a few MiB.
//   - Until the first request for a partition there is no goroutine, timer, ledger or key.
package statelog
