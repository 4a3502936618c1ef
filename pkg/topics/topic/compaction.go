package topic

import (
	"errors"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/topicstats"
)

// ErrCompacting says that a compaction of the topic is in progress.
var ErrCompacting = errors.New("Compaction already in progress") // Pulsar's words

// CompactionTracker knows when a topic needs compacting, admits one compaction at a time, and records the results. The broker
// does the compacting. It runs on the topic's executor.
type CompactionTracker struct {
	*core

	stats        topicstats.Compaction
	suspended    bool            // see Suspend
	closedBySize ledger.Position // as of the last call of Due
}

func (t *CompactionTracker) applyOptions() {
	if t.managed != nil {
		t.managed.AwaitCompaction(t.opts.CompactionThreshold > 0)
	}
}

// Stats returns the compaction stats.
func (t *CompactionTracker) Stats() topicstats.Compaction { return t.stats }

// Begin returns the log for the caller to compact. End must follow.
func (t *CompactionTracker) Begin() (*managedledger.ManagedLedger, error) {
	if t.busy() {
		return nil, ErrCompacting
	}
	m, err := t.managedLedger()
	t.stats.Running = err == nil
	return m, err
}

// Suspend is Begin for a caller that rewrites the compacted ledger for another reason. It counts as no compaction. Resume may
// follow.
func (t *CompactionTracker) Suspend() (*managedledger.ManagedLedger, error) {
	if t.busy() {
		return nil, ErrCompacting
	}
	m, err := t.managedLedger()
	t.suspended = err == nil
	return m, err
}

// Resume admits compactions again.
func (t *CompactionTracker) Resume() { t.suspended = false }

func (t *CompactionTracker) busy() bool { return t.stats.Running || t.suspended }

// Limit returns the last position that a compaction may take now: ledger.Latest without a CompactionDelay and open transactions,
// and ledger.Earliest if those leave no message. The topic must be persistent.
func (t *CompactionTracker) Limit() ledger.Position {
	limit := ledger.Latest
	if t.opts.CompactionDelay > 0 {
		limit = t.managed.StoredBy(time.Now().Add(-t.opts.CompactionDelay))
	}
	if last := t.managed.LastReadable(); last.Less(limit) && last.Less(t.managed.LastConfirmed()) {
		limit = last
	}
	if limit.Less(t.managed.First()) {
		return ledger.Earliest
	}
	return limit
}

// End records the result.
func (t *CompactionTracker) End(work topicstats.CompactionWork, err error) {
	c, now := &t.stats, time.Now().UnixMilli()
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

// DueLimit is Limit for a compaction that nobody has asked for. With KafkaCompaction it leaves the active segment alone, as Kafka
// does. Segments follow each other from the end of the last compaction on; each is closed by its size or by its age.
func (t *CompactionTracker) DueLimit() ledger.Position {
	limit, m := t.Limit(), t.managed
	if !t.opts.KafkaCompaction {
		return limit
	}
	closed, horizon := t.closedBySize, t.horizon()
	if age := t.opts.CompactionLag; age > 0 && horizon.Less(m.LastConfirmed()) {
		began := m.StoredAt(m.Next(horizon))
		if whole := time.Since(began).Truncate(age); whole > 0 {
			if byAge := m.StoredBy(began.Add(whole)); closed.Less(byAge) {
				closed = byAge
			}
		}
	}
	if closed.Less(m.First()) {
		return ledger.Earliest
	}
	if closed.Less(limit) {
		return closed
	}
	return limit
}

func (t *CompactionTracker) horizon() ledger.Position {
	if c := t.managed.Compacted(); c != nil {
		return c.Horizon
	}
	return ledger.Earliest
}

// Due tells done whether more than CompactionThreshold bytes lie between the last compaction and DueLimit, or whether
// CompactionLag, CompactedRetention or CompactedBytes asks for one. Without a threshold it applies CompactedRetention itself.
// done may run inline.
func (t *CompactionTracker) Due(done func(bool)) {
	m, err := t.managedLedger()
	if err != nil {
		done(false)
		return
	}
	if t.opts.CompactionThreshold <= 0 {
		t.dropExpired()
		done(false)
		return
	}
	horizon, compacted, threshold := t.horizon(), m.Compacted(), t.opts.CompactionThreshold
	t.closeSegments(func() {
		m.BytesAtLeast(horizon, threshold, func(bytes int64, _ error) { // after an error, the next check asks again
			if limit := t.DueLimit(); !horizon.Less(limit) {
				bytes = 0
			} else if limit != ledger.Latest {
				bytes = max(1, m.BytesAfter(horizon)-m.BytesAfter(limit))
			}
			hasWork := bytes > threshold || bytes > 0 && (t.opts.KafkaCompaction || t.lags(horizon))
			done(m.Compacted() == compacted && (hasWork || t.mayHaveExpired(compacted) || t.Excess() > 0))
		})
	})
}

// closeSegments finds the end of the last segment that is full.
func (t *CompactionTracker) closeSegments(done func()) {
	size := t.opts.Segment.Bytes
	t.closedBySize = ledger.Earliest
	uncompacted := t.managed.BytesAfter(t.horizon())
	if !t.opts.KafkaCompaction || size <= 0 || uncompacted <= size {
		done()
		return
	}
	t.managed.PositionForBacklogSize(uncompacted%size, func(p ledger.Position, err error) {
		if err == nil {
			t.closedBySize = p
		}
		done()
	})
}

// Excess returns by how many bytes the compacted ledger alone is larger than CompactedBytes allows. It tolerates a tenth more,
// because each compaction copies all that stays.
func (t *CompactionTracker) Excess() int64 {
	most, c := t.opts.CompactedBytes, t.managed.Compacted()
	if most <= 0 || c == nil || c.Entries < 2 || c.Bytes-most <= max(most/10, 2*c.Bytes/c.Entries) {
		return 0
	}
	return c.Bytes - most
}

// dropExpired deletes the compacted ledger of a topic that is no longer compacted, once all of it is older than
// CompactedRetention. Until then the log after its horizon cannot be trimmed.
func (t *CompactionTracker) dropExpired() {
	keep, c := t.opts.CompactedRetention, t.managed.Compacted()
	if keep > 0 && c != nil && !t.busy() && !t.managed.StoredBy(time.Now().Add(-keep)).Less(c.Horizon) {
		t.managed.DropCompacted(func() {})
	}
}

func (t *CompactionTracker) lags(horizon ledger.Position) bool {
	lag := t.opts.CompactionLag
	return lag > 0 && horizon.Less(t.managed.StoredBy(time.Now().Add(-lag)))
}

// mayHaveExpired is true once in each CompactedRetention and at least daily, since only a compaction finds old records.
func (t *CompactionTracker) mayHaveExpired(c *ledgerlist.Compacted) bool {
	keep, last := t.opts.CompactedRetention, time.UnixMilli(max(t.stats.LastSucceeded, t.stats.LastFailed))
	return keep > 0 && c != nil && c.Last != ledger.Earliest && time.Since(last) >= min(keep, 24*time.Hour)
}

// retainsMessages reports that the topic has, or will have, compacted messages. They must stay even if the topic is unused.
func (t *CompactionTracker) retainsMessages() bool {
	return t.managed != nil && (t.managed.Compacted() != nil || t.busy() ||
		t.opts.CompactionThreshold > 0 && t.managed.LastConfirmed().Entry != ledger.NoEntry)
}

// Retention returns the option CompactedRetention.
func (t *CompactionTracker) Retention() time.Duration { return t.opts.CompactedRetention }

// ForKafka returns the option KafkaCompaction.
func (t *CompactionTracker) ForKafka() bool { return t.opts.KafkaCompaction }
