// Package txnstate is the state machine of one transaction coordinator, for Pulsar's clients and for Kafka's. It has no I/O,
// clock or goroutines. Callers pass the time, call Tick when Due says so, and store what Changes returns before they pass on an
// answer or tell a participant of a decision.
//
//	          ┌─ commit ──────────────────▶ Committing ─┐ Decided: the caller tells every participant,
//	Open ─────┤                                         ├─ and then calls Finish ─▶ Committed or Aborted
//	          └─ abort, timeout, fencing ─▶ Aborting ───┘
//
// A client of Pulsar names a transaction by its serial number. A client of Kafka names its producer, which has one transaction
// at a time.
//
//	Coordinator  transactions and their timeouts           coordinator.go, pulsar.go, verify.go, describe.go
//	producer     Kafka's transactional ids and epochs      kafka.go
//	outcomes     how Pulsar's transactions have ended      outcomes.go
//	records      what is stored; every change is one       records.go
//
// Promises:
//
//   - A decision never changes, and no participant is added after it.
//   - No serial number is given twice.
//   - Applying all Changes, or a Snapshot and the Changes after it, gives the same coordinator, except that a transaction which
//     has finished within the last second may be decided again. So participants must take a repeated end.
//   - A producer's next transaction does not begin before the last one has finished.
package txnstate
