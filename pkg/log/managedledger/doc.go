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
//   - LastConfirmed never decreases. Cursors and compactions read nothing beyond the read limit, and nothing beyond it is
//     trimmed.
//   - A stalled ledger group delays adds by LedgerStallTimeout, not by an election.
//   - A deposed owner completes nothing that its successor does not see, and gets Lost.
//
// A ManagedLedger runs on its topic's executor and a Cursor on its subscription's, without locks; invariants builds assert
// that. They are in separate packages, and share only the sharedlog.Log, a few atomic fields of each cursor, and the cache.
// No package here starts goroutines.
//
// Where things are:
//
//	ManagedLedger  managedledger.go     invariants; open.go recovery, close.go, delete.go
//	  appender     add.go               appends; rollover.go when a ledger is full, failover.go when its group fails
//	  ledgerList   ledgerlist.go        updates of the topic's key; package ledgerlist has its format
//	  trimmer      trim.go              which ledgers are deleted; trim_last.go the newest of them, retention.go the settings
//	  arrivalIndex arrivals.go          when entries were stored, by the broker's clock
//	  sizeIndex    sizeindex.go         exact sizes, for quotas and retention
//	  timeIndex    timeindex.go         speeds up the search by time in findtime.go
//	  cursor.Set   cursors.go           the topic's cursors; transactions.go their read limit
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
//   - The list is updated before bookies delete, and names the pending deletes (trimmer; TestTrimCrashAtEveryRequest). A
//     deleted topic's ledgers get their own key (leftovers.go; TestDeletionCutShort).
package managedledger
