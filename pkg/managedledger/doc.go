// Package managedledger chains ledgers into a topic's log, and keeps its cursors.
//
//	topic's executor                                                       subscription's executor
//
//	Add ─▶ ring ─▶ Bookies.Append                                          Cursor.Read ◀──────────────┐
//	                    │                                                    │    ▲                   │ wake
//	                    ▼ Waiter (a stream's goroutine)                      │    │ hit               │
//	               writer: newest acknowledged entry                         ▼    │                   │
//	                    │ one task, however many acks                      Cache ─┘   Bookies.Read    │
//	                    ▼                                                    ▲          (miss)        │
//	   complete: insert into the cache ──────────────────────────────────────┘                        │
//	             advance LastConfirmed ──▶ Listener.Completed ──▶ notify ─────────────────────────────┘
//
//	metadata:  topic's key    {epoch, ledgers}          put by compare-and-set; who puts a newer epoch owns the topic
//	           cursor's key   {epoch, ledger or state}  likewise
//
// It promises:
//
//   - Ops complete once, in the order of Add, at consecutive positions. A completed entry is on a quorum and stays readable
//     under any later owner, until all durable cursors have passed its ledger and retention ends (trim.go).
//   - LastConfirmed never decreases.
//   - A stalled ledger group delays adds by LedgerStallTimeout, not by an election (trouble.go).
//   - A deposed owner completes nothing that its successor does not see, and gets Lost.
//   - An acknowledgement with a receipt survives a crash, unless more than MaxUnackedRanges holes precede it, which is
//     logged. Others do after CursorFlushInterval. The same holds within batches.
//
// A ManagedLedger runs on its topic's executor and a Cursor on its subscription's, without locks; invariants builds assert
// that. They share an immutable view of the log, the confirmed position, one flag per cursor, and the Cache, whose shards
// have locks. The package starts no goroutines.
//
// Files: managedledger.go invariants · open.go recovery · add.go appends · roll.go rollover · trouble.go failover · trim.go
// deletion · view.go position arithmetic · cursor*.go, ackset.go, parts.go cursors · list.go, record.go metadata updates ·
// size.go backlog bytes · scan.go reads without a cursor · retention.go, details.go administration · timeindex.go,
// findtime.go search by time.
//
// Non-obvious:
//
//   - Adds are in flight to only one ledger at a time (roll.go:drained; TestSimulation).
//   - The ledger list is authoritative: a ledger closed there at S has S+1 entries, whatever its bookies hold
//     (TestScripts/trouble).
//   - A bookie's acknowledgement after a failover is ignored; the op completes in the next ledger
//     (TestLateAcknowledgementIsIgnored).
//   - Ledger ids must ascend in the list, so a ledger created before the old owner's last update is discarded
//     (open.go:create; TestSimulation).
//   - The list may have two open ledgers. The second stays empty while the first may grow, and recovery fences them in
//     order (TestCrashAtEveryStep).
//   - Listener.Completed may call Add. Rollover waits, because the completed ops are still in the ring
//     (TestAddInsideCompleted).
//   - The goroutine that clears Cursor.waiting resumes the Read (cursor_read.go:park).
//   - An update of unknown outcome may still apply late. Its retry expects the same version, so only one succeeds
//     (record.go).
//   - The list is updated before bookies delete, and names the pending deletes (trim.go; TestTrimCrashAtEveryRequest). A
//     deleted topic's ledgers get their own record (leftovers.go; TestDeletionCutShort).
//   - A cursor may point into a trimmed ledger; Cursor.log advances it (TestTrim).
//   - A cursor's delta only follows a confirmed record. After a failure the state goes to a new ledger
//     (cursor_store.go:handle; TestAcknowledgementsSurviveACrashAtEveryRequest).
//   - The backlog is computed from positions, not kept in a counter (TestBacklogIsWhatCountingFinds).
//   - A cached entry pins its whole receive buffer, unless CopyEntries is set.
package managedledger
