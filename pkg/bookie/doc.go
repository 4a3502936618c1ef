// Package bookie is the storage daemon: it holds replicas of Raft groups, serves ledgers and metadata over gRPC, and
// keeps everything in one journal. cmd/bookied opens one; the one-process mode opens it in the broker's process.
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
// What it promises:
//
//   - An append that is answered OK is durable on a majority of its group, and stays.
//   - An outcome is one of done, refused, or unknown. What was given to raft and not answered is unknown, never refused.
//   - NO_LEDGER and NO_ENTRY are proofs. Damage is UNREADABLE, delay is BEHIND.
//   - A read of metadata sees every commit that was answered before the read began.
//   - A process whose stable storage failed or hung says so through Failed and serves no more. A damaged entry stops
//     one replica of one group.
//   - A full disk is none of these: entries are refused before it is full, and a reserve is there to live on when others
//     fill it. Reads go on, and writes when there is room.
//
// Everything exported may be called from any goroutine. Handlers run on gRPC's goroutines, the machines on raft's. Locks
// are leaves: none is held while another package or a callback is called, but for ledger.Machine and metadata.Machine
// under the lock of their fsm.
//
// Its parts are the packages below it. Each imports only those listed before it, the left column first:
//
//	fault       errors, and what to do about them       runindex    where a ledger's entries lie in the log
//	settings    options                                 groupstate  a ledger group's state machine and snapshots
//	meters      instruments                             grouplog    its Raft log, in the journal
//	datadir     identity and other small files          mend        fetching what a replica lacks or has wrong
//	placement   which bookie holds which group          reclaim     the space of deleted ledgers
//	peers       connections between bookies             replica     the ledger groups of this bookie
//	raftnode    one hashicorp/raft and its guards       offline     inspect, verify, dump, salvage
//	metagroup   the metadata's Raft group
//
// This package wires them and runs the loops. The metadata leader writes the groups' records (supervise.go); each group's leader
// carries its record out, never by a step that would lose the quorum (reconfigure.go), and returns the lead to the preferred
// replica (lead.go). Members of the metadata group move too (membership.go). Tests that need whole bookies are here.
package bookie
