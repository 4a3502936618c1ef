// Package ledgerlist is the stored form of a topic's log: the list of its ledgers, and what is recorded with it for compaction,
// Kafka's offsets and transactions.
//
// It does no I/O. The managed ledger changes an Info and stores it by compare-and-set. Info.Format makes older builds refuse a
// list that they would misread.
package ledgerlist
