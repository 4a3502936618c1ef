package managedledger

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"geminga/pkg/log/backlogcache"
	"geminga/pkg/log/cursor"
	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/executor"
)

// Env holds the dependencies of a managed ledger.
type Env struct {
	Bookies  sharedlog.Bookies
	Archive  sharedlog.Archive // nil: the broker has no object store
	Store    metastore.Async
	Executor *executor.Executor  // the topic's
	Cache    *entrycache.Cache   // nil: nothing is cached
	Backlog  *backlogcache.Cache // nil: none
	Epoch    ledger.Epoch        // of the ownership
	Listener Listener
	// Paused reports that a backup is making its cut, during which nothing is trimmed. It may be nil. Any goroutine.
	Paused func() bool
	// FirstOffset returns that of an entry, for a log with offsets. Any goroutine.
	FirstOffset func(payload []byte) int64
	// TimeOf returns the Op.Time of an entry, for the time index of the compacted ledger. Any goroutine. nil: that has no index.
	TimeOf  func(payload []byte) int64
	Logger  *slog.Logger // nil: discarded
	Metrics *Metrics     // nil: not measured
}

func (e *Env) ensureDefaults() {
	if e.Logger == nil {
		e.Logger = slog.New(slog.DiscardHandler)
	}
	if e.Metrics == nil {
		e.Metrics, _ = NewMetrics(nil) // cannot fail: nothing is measured
	}
}

// after runs f on the topic's executor when d has passed.
func (e *Env) after(d time.Duration, f func()) *executor.Timer {
	return e.Executor.After(d, executor.Func(f))
}

// Options are the settings of managed ledgers, in the meaning of Pulsar's broker.conf.
type Options struct {
	// MaxEntriesPerLedger (managedLedgerMaxEntriesPerLedger) and MaxBytesPerLedger (managedLedgerMaxSizePerLedgerMbytes)
	// make a ledger full. Both are soft: a ledger takes more until its successor is ready.
	MaxEntriesPerLedger int64
	MaxBytesPerLedger   int64
	// MinRolloverTime (managedLedgerMinLedgerRolloverTimeMinutes) is the minimum age at which a full ledger is rolled;
	// MaxRolloverTime the age at which one that has entries is rolled in any case.
	MinRolloverTime time.Duration
	MaxRolloverTime time.Duration
	// MaxLedgers is the list length at which rollovers for size or age stop. The list is one metadata value, and the topic
	// fails if it does not fit. The remaining room is for failovers and new owners.
	MaxLedgers int
	// Ledgers that all cursors have passed are kept until RetentionTime (defaultRetentionTimeInMinutes) after their last entry,
	// or until the topic exceeds RetentionBytes (defaultRetentionSizeInMB). Negative means no limit; if either is zero, nothing
	// is kept. RetentionCheckInterval (retentionCheckIntervalInSeconds) is how often that is checked, and failed deletes retried.
	RetentionTime          time.Duration
	RetentionBytes         int64
	RetentionCheckInterval time.Duration

	// Offsets records in the list that the entries from now on have offsets, unless that is recorded already.
	Offsets            bool
	TombstoneRetention time.Duration // see SetTombstoneRetention

	AwaitCompaction bool // nothing is trimmed before the first compaction
	// LedgerStallTimeout (ledgerStallTimeout) without an acknowledgement makes the managed ledger move to another group.
	LedgerStallTimeout time.Duration
	// OpenTimeout bounds the retries while opening; CloseTimeout the wait for pending ops while closing.
	OpenTimeout  time.Duration
	CloseTimeout time.Duration

	// CursorMaxEntriesPerLedger (managedLedgerCursorMaxEntriesPerLedger) rolls a cursor's ledger.
	CursorMaxEntriesPerLedger int64
	// CursorFlushInterval is how long acknowledgements that want no receipt may gather before they are written
	// (1 / managedLedgerDefaultMarkDeleteRateLimit).
	CursorFlushInterval time.Duration
	// MaxUnackedRanges (managedLedgerMaxUnackedRangesToPersist) bounds the ranges in a full record of a cursor's state,
	// MaxBatchDeletedIndexes (managedLedgerMaxBatchDeletedIndexToPersist) the partly acknowledged batches in it, and
	// MaxUnackedRangesInMetadata (managedLedgerMaxUnackedRangesToPersistInMetadataStore) either of them in the metadata,
	// where a clean close puts the state; with more it stays in the cursor's ledger. Acknowledgements beyond
	// MaxUnackedRanges, or beyond the 6 MiB of a record, get their receipts but are lost in a crash. Batches beyond
	// MaxBatchDeletedIndexes are not kept at all: Cursor.DeleteBatchIndexes refuses them.
	MaxUnackedRanges           int
	MaxBatchDeletedIndexes     int
	MaxUnackedRangesInMetadata int
}

// ledgersLimit leaves a quarter of a 4 MiB metadata value, at about 100 bytes a ledger, for failovers and new owners.
const ledgersLimit = 30_000

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	def(&o.MaxEntriesPerLedger, 50_000)
	def(&o.MaxBytesPerLedger, 2048<<20)
	def(&o.MinRolloverTime, 10*time.Minute)
	def(&o.MaxRolloverTime, 240*time.Minute)
	def(&o.MaxLedgers, ledgersLimit)
	def(&o.RetentionCheckInterval, 2*time.Minute)
	def(&o.LedgerStallTimeout, 250*time.Millisecond)
	def(&o.OpenTimeout, 30*time.Second)
	def(&o.CloseTimeout, 5*time.Second)
	def(&o.CursorMaxEntriesPerLedger, 50_000)
	def(&o.CursorFlushInterval, time.Second)
	def(&o.MaxUnackedRanges, 200_000)
	def(&o.MaxBatchDeletedIndexes, 200_000)
	def(&o.MaxUnackedRangesInMetadata, 1_000)
}

// Validate reports all faults.
func (o *Options) Validate() error {
	var errs []error
	check := func(ok bool, name string, value any) {
		if !ok {
			errs = append(errs, fmt.Errorf("managedledger: %s is %v", name, value))
		}
	}
	check(o.MaxEntriesPerLedger > 0, "MaxEntriesPerLedger", o.MaxEntriesPerLedger)
	check(o.MaxBytesPerLedger > 0, "MaxBytesPerLedger", o.MaxBytesPerLedger)
	check(o.MinRolloverTime >= 0, "MinRolloverTime", o.MinRolloverTime)
	check(o.MaxRolloverTime >= o.MinRolloverTime, "MaxRolloverTime below MinRolloverTime:", o.MaxRolloverTime)
	check(o.MaxLedgers > 1 && o.MaxLedgers <= ledgersLimit, "MaxLedgers", o.MaxLedgers)
	check(o.RetentionCheckInterval > 0, "RetentionCheckInterval", o.RetentionCheckInterval)
	check(o.LedgerStallTimeout > 0, "LedgerStallTimeout", o.LedgerStallTimeout)
	check(o.OpenTimeout > 0, "OpenTimeout", o.OpenTimeout)
	check(o.CloseTimeout > 0, "CloseTimeout", o.CloseTimeout)
	check(o.CursorMaxEntriesPerLedger > 0, "CursorMaxEntriesPerLedger", o.CursorMaxEntriesPerLedger)
	check(o.CursorFlushInterval > 0, "CursorFlushInterval", o.CursorFlushInterval)
	check(o.MaxUnackedRanges > 0 && o.MaxUnackedRanges <= cursor.UnackedRangesLimit,
		fmt.Sprintf("MaxUnackedRanges, of 1 to %d,", cursor.UnackedRangesLimit), o.MaxUnackedRanges)
	check(o.MaxBatchDeletedIndexes > 0 && o.MaxBatchDeletedIndexes <= cursor.UnackedRangesLimit,
		fmt.Sprintf("MaxBatchDeletedIndexes, of 1 to %d,", cursor.UnackedRangesLimit), o.MaxBatchDeletedIndexes)
	check(o.MaxUnackedRangesInMetadata > 0 && o.MaxUnackedRangesInMetadata <= cursor.UnackedRangesInMetadataLimit,
		fmt.Sprintf("MaxUnackedRangesInMetadata, of 1 to %d,", cursor.UnackedRangesInMetadataLimit), o.MaxUnackedRangesInMetadata)
	return errors.Join(errs...)
}

func def[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}
