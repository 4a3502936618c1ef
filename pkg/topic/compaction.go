package topic

import (
	"errors"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/managedledger"
)

// ErrCompacting says that a compaction of the topic is in progress.
var ErrCompacting = errors.New("Compaction already in progress") //nolint:staticcheck // Pulsar's words

// CompactionStats describe the compactions since the topic was opened.
type CompactionStats struct {
	LastRemoved   int64 `json:"lastCompactionRemovedEventCount"`
	LastSucceeded int64 `json:"lastCompactionSucceedTimestamp"`
	LastFailed    int64 `json:"lastCompactionFailedTimestamp"`
	LastMillis    int64 `json:"lastCompactionDurationTimeInMills"`

	Running           bool           `json:"-"`
	LastError         error          `json:"-"`
	Succeeded, Failed int64          `json:"-"`
	Work              CompactionWork `json:"-"` // total
}

// CompactionWork is what compactions have removed, read and written, and how long they took.
type CompactionWork struct {
	Removed, BytesRead, BytesWritten int64
	Took                             time.Duration
}

// Compactions returns the compaction stats.
func (t *Topic) Compactions() CompactionStats { return t.compactions }

// BeginCompaction returns the log for the caller to compact. EndCompaction must follow.
func (t *Topic) BeginCompaction() (*managedledger.ManagedLedger, error) {
	if t.compactions.Running {
		return nil, ErrCompacting
	}
	m, err := t.managedLedger()
	t.compactions.Running = err == nil
	return m, err
}

// EndCompaction records the result.
func (t *Topic) EndCompaction(work CompactionWork, err error) {
	c, now := &t.compactions, time.Now().UnixMilli()
	c.Running, c.LastError, c.LastMillis = false, err, work.Took.Milliseconds()
	c.Work.Took += work.Took
	c.Work.BytesRead += work.BytesRead
	c.Work.BytesWritten += work.BytesWritten
	if err != nil {
		c.Failed, c.LastFailed = c.Failed+1, now
		return
	}
	c.Succeeded, c.LastSucceeded, c.LastRemoved = c.Succeeded+1, now, work.Removed
	c.Work.Removed += work.Removed
}

// CompactionDue reports that more than CompactionThreshold bytes were stored since the last compaction.
func (t *Topic) CompactionDue() bool {
	m, err := t.managedLedger()
	if err != nil || t.opts.CompactionThreshold <= 0 {
		return false
	}
	m.EstimateSizes()
	horizon := ledger.Earliest
	if c := m.Compacted(); c != nil {
		horizon = c.Horizon
	}
	return m.BytesAfter(horizon) > t.opts.CompactionThreshold
}

// retainsCompacted reports that the topic has, or will have, compacted messages. They must stay even if the topic is unused.
func (t *Topic) retainsCompacted() bool {
	return t.managed != nil && (t.managed.Compacted() != nil || t.compactions.Running ||
		t.opts.CompactionThreshold > 0 && t.LastConfirmed().Entry != ledger.NoEntry)
}

// compactionSubscription is the subscription that Pulsar's compactor uses. As in Pulsar, deleting it deletes the compacted
// ledger.
const compactionSubscription = "__compaction"

// dropCompacted deletes the compacted ledger if the subscription to delete stands for it, and reports whether it does.
func (t *Topic) dropCompacted(subscription string, done func(error)) bool {
	if subscription != compactionSubscription || t.managed == nil || t.managed.Compacted() == nil {
		return false
	}
	done = t.untilClosed(done)
	t.managed.DropCompacted(func() { done(nil) })
	return true
}
