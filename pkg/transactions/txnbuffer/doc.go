// Package txnbuffer is what one topic knows of the transactions that write to it, Pulsar's and Kafka's alike. It does no I/O.
//
// A transaction's messages go into the topic's log at once, and its end is one more entry, the marker. Each of these entries has
// a stamp, which holds the serial number that the topic has given to the transaction:
//
//	log      plain   first 7   plain   first 8   message 7   abort 7   plain   message 8 │ in flight
//	readable ────────────────────────┘ 8 is open, and holds back everything after it
//	                 └──────── hidden, since bit 7 of Aborted is set ───────┘
//
// Serial numbers are dense, so an aborted transaction costs about one bit, however many entries it has. The bits go when its
// marker is trimmed.
//
// A Buffer is restored from a Snapshot, the pages that the snapshot names, and the entries after it. A page holds bits of Aborted
// and travels in the stamp of an abort marker, which keeps snapshots small. It lies after all entries that it describes, so it is
// trimmed after them.
//
// Only Aborted may be used by several goroutines.
package txnbuffer
