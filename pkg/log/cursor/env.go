package cursor

import (
	"log/slog"
	"time"

	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
)

// Env holds what the cursors of one log depend on.
type Env struct {
	Key      string // of the log in the metadata
	Epoch    ledger.Epoch
	Log      *sharedlog.Log
	Store    metastore.Async
	Owner    Owner
	Settings Settings
	Logger   *slog.Logger
}

// Owner is the managed ledger, as its cursors see it. Any goroutine may call it.
type Owner interface {
	// MarkMoved says that the cursors may need fewer ledgers than before.
	MarkMoved()
	// Discard deletes a ledger that held a cursor's state, and that the metadata no longer names.
	Discard(ledger.Ref)
	// Lost says that somebody else has written a cursor, and therefore owns the topic.
	Lost(error)
}

// Settings are those of managedledger.Options that concern cursors, and are described there.
type Settings struct {
	OpenTimeout, CloseTimeout, LedgerStallTimeout time.Duration

	MaxEntriesPerLedger        int64
	FlushInterval              time.Duration
	MaxUnackedRanges           int
	MaxBatchDeletedIndexes     int
	MaxUnackedRangesInMetadata int
}

func (o *Settings) fullRecordLimits() recordLimits {
	return recordLimits{ranges: o.MaxUnackedRanges, batches: o.MaxBatchDeletedIndexes, bytes: maxRecordBytes}
}

func (o *Settings) metadataLimits() recordLimits {
	return recordLimits{ranges: o.MaxUnackedRangesInMetadata, batches: o.MaxUnackedRangesInMetadata, bytes: maxMetadataBytes}
}

// A cursor's state must fit into one entry or one metadata value. A larger one would be refused, and the cursor could store
// nothing more. A range takes 3 to 7 bytes as long as its ledger has less than two million entries.
const (
	UnackedRangesLimit           = 1_000_000
	UnackedRangesInMetadataLimit = 300_000
	maxMetadataBytes             = 2800 << 10 // in base64 it is a third more; values have at most 4 MiB
)
