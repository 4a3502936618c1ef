// Package txn has what a transaction's coordinator and its participants tell each other, for Pulsar's transactions and Kafka's
// alike. A participant is a topic that the transaction writes to, or a subscription on which it acknowledges.
//
//	participant                             coordinator
//	first write or acknowledgement ── Question ──▶
//	                               ◀── Answer ────
//	stores the outcome             ◀── End ───────  repeated until it succeeds
//
// A participant takes nothing into a transaction before an Answer has said that it is open, and asks again if an End has arrived
// meanwhile. So every transaction that a participant knows is followed by an End, and none stays open for ever.
package txn
