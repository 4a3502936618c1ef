// Package raftnode runs one hashicorp/raft, for a ledger group or the metadata, and guards against the library's faults.
//
//   - Heartbeats go through raft's main loop, behind its fsyncs, because the fast path breaks Raft. The timeouts allow for it.
//   - Raft panics when it cannot persist its term or read an entry. GuardedStore fails the replica and hides the error, which
//     is safe because a failed replica sends nothing (TestFailedReplicaIsSilent).
//   - Raft uses a configuration that it could not store. The replica then restarts (Node.Reconfigure,
//     TestChangeThatIsNotWritten).
//   - Raft may drop a future when it stops, so every wait for one has another way out, and its goroutine is not awaited.
//   - An interrupted transfer of leadership leaves raft refusing proposals, so it is used at shutdown only (TestLeadGoesBack).
//   - A leader is ready after a barrier in its term. Before that it takes appends, but proves nothing absent.
//   - Raft confirms a leader by old answers and by non-voters. Node.Verify counts neither (TestStaleAnswerDoesNotConfirmALeader).
//   - Raft refuses a call that continues a compacted entry, so applied entries are stripped from calls first (TestStripApplied).
//
// A ledger group's leader holds calls back, so that a follower that the majority does not need gets many entries in one
// (schedule).
package raftnode
