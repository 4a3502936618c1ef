// Package cursor keeps a reader's place in a topic's log: what it has acknowledged, and what it reads next.
//
// A Cursor runs on its subscription's executor, without locks. It sees the log through package sharedlog, and its managed ledger
// through Owner. The Set of a log's cursors runs on the topic's executor, and uses only their names and atomic fields.
//
// An acknowledgement with a receipt survives a crash, unless more than MaxUnackedRanges holes precede it, which is logged. Others
// do after FlushInterval. The same holds within batches.
//
// Where things are:
//
//	Cursor    cursor.go  acknowledge and seek; open.go and recover.go recovery
//	  state   state.go   mark-delete and read position; ackset.go holes, batches.go batch indexes
//	  reader  read.go    Read; readahead.go, compacted.go
//	  replay  replay.go  ReadAt, for redelivery
//	  store   store.go   writes the state; record.go and delta.go its format; quiet.go when it is in the key, when in a ledger
//	Set       set.go     the cursors of a log, and waking them
//
// Non-obvious:
//
//   - The goroutine that clears reader.waiting resumes the Read (reader.park).
//   - A cursor may point into a trimmed ledger; state.snapshot advances it.
//   - A delta only follows a confirmed record. After a failure the state goes to a new ledger (stateAppend.handle;
//     TestAcknowledgementsSurviveACrashAtEveryRequest).
//   - The backlog is computed from positions, not kept in a counter (TestBacklogIsWhatCountingFinds).
package cursor
