// Package relay lets a broker serve Fetch for a partition that a broker in another rack owns (KIP-392), without moving the records
// between the racks (decision 049).
//
//	consumer ── Fetch ──▶ nearby broker ── Request ──▶ owner      decides what the consumer gets, as for a Fetch of its own
//	consumer ◀─ records ─ nearby broker ◀── Answer ─── owner      names the stored entries, and has a checksum of their batches
//	                            ▲ entries
//	                      the bookie in its rack, or the object store
//
// The nearby broker knows nothing of the partition: not its ends, its transactions or its ledgers. So it has no view that could be
// out of date. It serves only the batches that the owner has named, and only if their checksum agrees. Otherwise it asks the owner
// for the bytes, as it does for the few batches that are not stored as the consumer gets them.
//
// Two brokers share one WebSocket on the web port in each direction (link.go). On it, a Handle stands for one consumer of one
// partition, and has one request at a time.
//
// The nearby broker answers each Fetch in time, with or without records, so no timeout of the consumer ends a read that hangs.
// Therefore each wait here has a bound: a link ends when it is silent or its owner is no longer live, and a request when it
// has no answer.
package relay
