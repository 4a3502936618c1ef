// Package bookie is the storage daemon: it holds replicas of Raft groups, serves ledgers and metadata over gRPC, and keeps
// all ledgers in one journal. bookied runs one, and so does a standalone broker.
//
//	broker                                     other bookies
//	  │ Append stream per group, Read, Execute       │ two lanes: calls of Raft, all groups of a pair
//	  ▼                                              ▼
//	LedgerService ── check commands, checksums   lanes ─▶ Service ──────▶ Transport of the group
//	  │                                              │
//	  ▼                                              ▼
//	proposer ──── many streams, one proposal ──▶ hashicorp/raft ──▶ Transport ──▶ link ──▶ other bookies
//	  ▲                                              │      │
//	  │ results, in order                  StoreLogs │      │ committed
//	  │                                              ▼      ▼
//	  │                       GuardedStore ─▶ grouplog      FSM: ledger.Machine + index
//	  └──────────────────────────────────────────────│──────┘      ▲
//	                                                 ▼             │ where?
//	                                     journal (one per bookie) ◀── Read
//
// It promises:
//
//   - An acknowledged append is durable on a majority of its group.
//   - A command ends as done, refused or unknown. One that raft took and did not answer is unknown, never refused.
//   - NO_LEDGER and NO_ENTRY prove absence. Damage is UNREADABLE, and lag is BEHIND.
//   - A metadata read sees every commit acknowledged before it began.
//   - After a failed or hung write the bookie stops serving and reports it on Failed. Damage stops only one replica.
//   - A nearly full disk only makes the bookie read-only, until there is space again.
//
// All methods are safe for concurrent use. No lock is held across a callback or a call into another package, except an
// FSM's lock around its state machine.
//
// Each subpackage imports only those listed before it, the left column first:
//
//	fault       errors, and what to do about them       runindex    where a ledger's entries lie in the log
//	settings    options                                 groupstate  a ledger group's state machine and snapshots
//	meters      instruments                             grouplog    its Raft log, in the journal
//	datadir     identity and other small files          repair      fetching what a replica lacks or has wrong
//	placement   which bookie holds which group          reclaim     the space of deleted ledgers
//	peers       connections between bookies             replica     the ledger groups of this bookie
//	raftnode    one hashicorp/raft and its guards       offline     inspect, verify, dump, salvage
//	metagroup   the metadata's Raft group
//
// This package wires them (bookie.go, server.go), has the tests that need whole bookies, and runs one type for each background
// job:
//
//	registration  this bookie's record and mode         member       its replica of the metadata group (membership.go)
//	auditor       writes the groups' records            diskMonitor  read-only on a full disk (space.go)
//	reconfigurer  makes Raft match a group's record     reclaimer    frees the space of deleted ledgers
//	groupLeader   hands over to the preferred replica   scrubber     looks for damage
//
// A bookie's life begins in init.go or firststart.go, or in successor.go if it replaces a lost one. stop.go delays its end.
package bookie
