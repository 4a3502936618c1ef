// Package bookieclient is the brokers' gRPC client for ledgers and metadata.
//
//	managedledger ── Append ──► stream of the group ── AppendRequest ──► leader of the group
//	      ▲                       │  queue   not sent yet; grows while messages are in flight
//	      │                       │  flight  sent, not answered: resent after a failure
//	      └──── Waiter ◄──────────┴── AppendResponse ◄───────────────────┘
//	              Create, Fence, Close, Delete ── in batches, to the leader, hints followed ──►
//	              Read ── any replica, first the one in this rack; short ones of a burst together, long ones on a readlane ──►
//	              Get, List, Commit (in batches), Watch ── leader of the metadata group ──►
//
// Client is the facade. Its parts share an env and each own their state: streams (appends), reader, commandSender and
// idAllocator (the other ledger calls), committer (metadata writes), and discovery, relays and outages in the background.
//
// A Client promises:
//
//  1. Appends reach a ledger in call order and exactly once, across reconnects and elections, until the ledger is fenced or
//     abandoned, or the client shuts down.
//  2. A Waiter gets increasing entry ids. After an error it hears nothing more about earlier appends.
//  3. A call's callback runs exactly once, on a goroutine of the client, never inline.
//  4. Every attempt and every call has a deadline, except Close, which retries until it is answered or Shutdown. In a burst
//     a call first waits in a queue (callqueue.go).
//  5. "Does not exist" needs a bookie's proof. Damage is ledger.ErrUnreadable, and no answer is ledger.ErrUnknown.
//  6. A timeout names the silent or full bookies, and is also ledger.ErrOutage once that has lasted a CallTimeout. Storage
//     and CanCreate report the same to health checks.
//
// All methods are safe for concurrent use, and those with callbacks never block. The client bounds only what is in flight;
// callers must bound what they queue.
//
// Non-obvious:
//   - A sent command keeps its boundaries: a bookie accepts an exact repeat, but refuses a partial overlap
//     (TestAckedPrefixIsWhatTheMachineHolds).
//   - The first inconclusive answer ends the session. All unanswered commands are resent in order on a new one.
//   - Abandon must not release a command that the sender is encoding (command.pinned).
//   - Calls wait for a ready connection themselves, to tell "not sent" from "unknown".
package bookieclient
