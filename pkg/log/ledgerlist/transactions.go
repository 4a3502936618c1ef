package ledgerlist

import "geminga/pkg/storage/ledger"

// FormatTransactions is Info.Format once a transaction has used a topic. Builds without it would deliver aborted messages, and
// cannot read the notes of cursors.
const FormatTransactions = "3"

// Transactions is the part of the list for a log that transactions have used. Like Checkpoint, it is what the log's user has
// derived from the entries up to At, and every put of the list has the newest one.
type Transactions struct {
	At       ledger.Position `json:"at"`
	Snapshot []byte          `json:"snapshot"`
}
