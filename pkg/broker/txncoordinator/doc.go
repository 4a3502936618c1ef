// Package txncoordinator is the transaction coordinator, for Pulsar's clients and for Kafka's. What a transaction does inside a
// topic or a subscription is in package topic.
//
// There are 16 coordinators. Package txnstate has their rules, and package statelog spreads them over the brokers and stores
// them.
//
//	client ── begin, add, end ──▶ coordinator ── the decision is on a quorum ──▶ end, repeated until it succeeds ─┐
//	   │                              ▲                                                                           │
//	   └── first write ──▶ participant ┘ verify          participant: a partition, a subscription or a group ◀────┘
//
//	Service   loads the coordinators, also without a client   service.go, metrics.go
//	requests  of clients and administrators                   requests.go
//	ends      tell the participants                           ends.go
//	verify    answers the participants                        verify.go
//	peers     carry both to other brokers, in batches         peers.go, calls.go
//
// Promises:
//
//   - The stored decision is the commit: all participants learn it, whatever fails afterwards.
//   - A transaction times out, and a decided one finishes, although no client comes.
//   - A refusal comes only from a coordinator that has just written to its log, so never from one that has been replaced. Such a
//     one may still call a transaction open; the participant asks again at the deadline.
package txncoordinator
