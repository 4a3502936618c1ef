// Package participant is the side of a topic or a subscription in a transaction; package txn describes the protocol. A
// Participant asks the coordinator whether a transaction is open, repeats the question if the transaction's end has overtaken the
// answer, and asks about transactions whose end is overdue.
package participant
