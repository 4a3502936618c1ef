package ledger

import "errors"

// MaxPackedID is the highest ledger id that fits into the signed 64 bits into which Pulsar's functions and connectors pack a message
// id, as ledger<<28 | entry.
const MaxPackedID = 1<<35 - 1

// ErrLargeIDs refuses to take a cluster past MaxPackedID.
var ErrLargeIDs = errors.New("the other cluster has ledger ids of 2^35 or more, from a restore by an older build. " +
	"This cluster would get such ids too, and they stop Pulsar's functions that run effectively once")
