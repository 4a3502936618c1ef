// Package coordinator runs Kafka's groups on a broker, and stores them.
//
// A group belongs to one of 16 partitions, by the hash of its id. Package statelog spreads them over the brokers, and stores
// them.
//
//	Join, Commit, … ── may the caller? ──▶ statelog.Ask ──▶ group.Groups
//
//	requests and who may send them   requests.go, access.go
//	offsets in transactions          transactions.go
//	share groups                     shares.go
//	chores of a partition            coordinator.go, deletedtopics.go, publish.go
//
// Promises:
//
//   - No answer leaves before everything that its partition has changed so far is on a quorum.
//   - A coordinator that has been replaced answers no commit and no read of offsets, even if it has not been told yet.
//   - No answer about a group leaves before the topics' owners can see every message that the group needs (package groupoffsets).
//   - The next coordinator has all members, assignments and offsets, so that the groups go on without a rebalance.
//   - Until a cluster has had a group there is no goroutine, timer, ledger or key.
package coordinator
