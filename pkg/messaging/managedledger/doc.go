// Package managedledger chains ledgers into a topic's log, and keeps its cursors.
//
//	topic's executor                                                       subscription's executor
//
//	Add ─▶ ring ─▶ Bookies.Append                                          Cursor.Read ◀──────────────┐
//	                    │                                                    │    ▲                   │ wake
//	                    ▼ Waiter (a stream's goroutine)                      │    │ hit               │
//	         ledgerWriter: newest acknowledged entry                         ▼    │                   │
//	                    │ one task, however many acks                      Cache ─┘   Bookies.Read    │
//	                    ▼                                                    ▲          (miss)        │
//	   complete: insert into the cache ──────────────────────────────────────┘                        │
//	             advance LastConfirmed ──▶ Listener.Completed ──▶ wakeAll ────────────────────────────┘
//
//	metadata:  topic's key    {epoch, ledgers}          put by compare-and-set; the broker with the newest epoch owns the topic
//	           cursor's key   {epoch, ledger or state}  likewise
//
// It promises:
//
//   - Ops complete once, in the order of Add, at consecutive positions. A completed entry is on a quorum and stays readable
//     under any later owner, until all durable cursors have passed its ledger and retention ends.
//   - LastConfirmed never decreases. Cursors and compactions read nothing beyond the read limit, and nothing beyond it is trimmed.
//   - A stalled ledger group delays adds by LedgerStallTimeout, not by an election.
//   - A deposed owner completes nothing that its successor does not see, and gets Lost.
//   - An acknowledgement with a receipt survives a crash, unless more than MaxUnackedRanges holes precede it, which is
//     logged. Others do after CursorFlushInterval. The same holds within batches.
//
// A ManagedLedger runs on its topic's executor and a Cursor on its subscription's, without locks; invariants builds assert
// that. They share the sharedLog, a few atomic fields of each cursor, and the Cache, whose shards have locks. The package
// starts no goroutines.
//
// Where things are:
//
//	ManagedLedger  managedledger.go     invariants; open.go recovery, close.go, delete.go
//	  appender     add.go               appends; rollover.go when a ledger is full, failover.go when its group fails
//	  ledgerList   ledgerlist.go        updates of the topic's key; info.go its format, versionedkey.go compare-and-set
//	  trimmer      trim.go              which ledgers are deleted; trim_last.go the newest of them, retention.go the settings
//	  arrivalIndex arrivals.go          when entries were stored, by the broker's clock; marks.go its format
//	  sizeIndex    sizeindex.go         exact sizes, for quotas and retention
//	  timeIndex    timeindex.go         speeds up the search by time in findtime.go
//	  sharedLog    sharedlog.go         reads for all executors; logview.go position arithmetic, size.go estimates
//	               transactions.go      the read limit, and what the list has for transactions
//	  cursorSet    cursorset.go         the topic's cursors, and waking them
//	Cursor         cursor.go            acknowledge and seek; cursor_open.go, cursor_recover.go recovery
//	  cursorState  cursor_state.go      mark-delete and read position; ackset.go holes, batches.go batch indexes
//	  cursorReader cursor_read.go       Read; cursor_readahead.go, cursor_compacted.go
//	  replay       cursor_replay.go     ReadAt, for redelivery
//	  cursorStore  cursor_store.go      writes the state; cursor_record.go, cursor_delta.go its format; cursor_notes.go
//	               cursor_quiet.go      when the state is in the key, and when in a ledger
//	View           view.go              reads without a cursor; offsets.go what the list has for Kafka's offsets
//	Compaction     compaction.go        writes the ledger that compacted.go reads
//
// Non-obvious:
//
//   - Adds are in flight to only one ledger at a time (appender.rollIfDrained; TestSimulation).
//   - The ledger list is authoritative: a ledger closed there at S has S+1 entries, whatever its bookies hold
//     (TestScripts/failover).
//   - A bookie's acknowledgement after a failover is ignored; the op completes in the next ledger
//     (TestLateAcknowledgementIsIgnored).
//   - Ledger ids must ascend in the list, so a ledger created before the old owner's last update is discarded
//     (opening.create; TestSimulation).
//   - The list may have two open ledgers. The second stays empty while the first may grow, and recovery fences them in
//     order (TestCrashAtEveryStep).
//   - Listener.Completed may call Add. Rollover waits, because the completed ops are still in the ring
//     (TestAddInsideCompleted).
//   - The goroutine that clears cursorReader.waiting resumes the Read (cursorReader.park).
//   - An update of unknown outcome may still apply late. Its retry expects the same version, so only one succeeds
//     (versionedKey).
//   - The list is updated before bookies delete, and names the pending deletes (trimmer; TestTrimCrashAtEveryRequest). A
//     deleted topic's ledgers get their own key (leftovers.go; TestDeletionCutShort).
//   - A cursor may point into a trimmed ledger; cursorState.snapshot advances it (TestTrim).
//   - A cursor's delta only follows a confirmed record. After a failure the state goes to a new ledger
//     (stateAppend.handle; TestAcknowledgementsSurviveACrashAtEveryRequest).
//   - The backlog is computed from positions, not kept in a counter (TestBacklogIsWhatCountingFinds).
//   - A cached entry pins its whole receive buffer, unless CopyEntries is set.
package managedledger
