// Package sharepartition delivers the records of one partition to the members of one of Kafka's share groups.
//
//	Take ── offsetlog ──▶ batches ──▶ sharestate.Acquire        take.go, wait.go
//	Acknowledge, expiry, Detach ────▶ sharestate ──▶ Env.Store  partition.go, stored.go
//	NextDeadLetters, Skip ── offsetlog ──▶ sharestate           deadletters.go, skip.go, scan.go
//
// A Partition belongs to a durable subscription with the group's name. That stores its state in the cursor's notes, and keeps the
// cursor at or before its start. So the group keeps its backlog, and is stored, moved, backed up and deleted with the topic. When
// something else moves the cursor, as a TTL or an operator does, the Partition follows.
//
// Any goroutine may call the methods. One fetch reads at a time, so that two never read the same entries in vain.
//
// Promises:
//
//   - An acknowledgement that is answered without an error survives a crash. Locks do not: their records are delivered again.
//   - Members are given only offsets that have a record: no markers, no gaps, and with Fetch.Committed nothing that is aborted.
//   - A record is given up unseen only if DeleteRecords or compaction has removed it, or if Skip or the cursor has passed it.
//   - A record that waits for the dead-letter topic is unfinished, so the log keeps it, and it still waits after a crash.
package sharepartition
