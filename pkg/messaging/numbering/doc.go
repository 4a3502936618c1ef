// Package numbering gives Kafka's offsets to the entries that a topic stored before it had any.
//
// Such entries cannot be changed, and say only how many messages they hold. A Counter therefore reads them all once, and notes
// the first offset of each page. A page is a run of entries in one ledger. The resulting Table is stored with the topic's list of
// ledgers. Whoever reads an old entry has the table count its page again, and gets a copy of the entry that carries its offsets.
package numbering
