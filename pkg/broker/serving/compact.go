package serving

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/compaction"
	"geminga/pkg/topics/topicstats"
	"geminga/pkg/transactions/txnbuffer"
)

// CompactionOptions are the settings of compaction that are no policies.
type CompactionOptions struct {
	Check       time.Duration // brokerServiceCompactionMonitorIntervalInSeconds; 0 or less: only on request
	KeepKeyless bool          // topicCompactionRetainNullKey
	// KeepTombstones is topicCompactionTombstoneRetentionInMinutes; negative: no limit.
	KeepTombstones time.Duration

	keysPerRound int // 0: compaction.KeysPerRound
}

const (
	compactionsAtOnce = 1 // of a broker, as each has a table of keys in memory
	compactionStep    = 30 * time.Second
	compactionTries   = 3
)

var (
	errTombstonesNeeded = errors.New("a subscription has come to need tombstones that this compaction would remove")
	errTableFull        = errors.New("the table of keys is full")
)

// compactWhenDue enforces compaction thresholds until ctx ends.
func (ts *Registry) compactWhenDue(ctx context.Context) {
	for check := ts.opts.Compaction.Check; check > 0 && jobs.Receive(ctx, time.After(check)); {
		for _, lt := range ts.All(nil) {
			lt.Exec.PostFunc(func() {
				if ts.Serving(lt.FullName) != lt {
					return
				}
				lt.Topic.Compaction().Due(func(due bool) {
					if due {
						_ = lt.compact(lt.Topic.Compaction().DueLimit) // refused only while one runs, or the topic closes
					}
				})
			})
		}
	}
}

// compactionBounds are what one compaction may take, and what it removes although it is the latest of its key.
type compactionBounds struct {
	limit     ledger.Position // nothing after it is compacted
	retention time.Duration   // see topic.Options.CompactedRetention
	expired   ledger.Position // all up to it is older than that
	keyless   bool            // messages without a key stay, whatever the broker's setting
	kafka     bool            // Kafka's clients use the topic
	excess    int64           // so many bytes of the oldest entries go
}

// compact is called on the topic's executor. limit returns the last entry that it may take.
func (lt *Loaded) compact(limit func() ledger.Position) error {
	log, err := lt.Topic.Compaction().Begin()
	if err != nil {
		return err
	}
	ts := lt.topics
	bounds := compactionBounds{limit: limit(), retention: lt.Topic.Compaction().Retention(), excess: lt.Topic.Compaction().Excess()}
	bounds.keyless = lt.Topic.Compaction().ForKafka() // only Pulsar's producers can have written them, and have got no error
	bounds.kafka = log.OffsetsInUse() || lt.Topic.Compaction().ForKafka()
	if bounds.retention > 0 {
		bounds.expired = log.CompactedAgo(bounds.retention)
	}
	ts.compactions.Run(func() {
		began := time.Now()
		work, err := lt.compactInRounds(log, bounds)
		work.Took = time.Since(began)
		if err != nil {
			ts.log.Warn("topic is not compacted", "topic", lt.FullName, "reason", err)
		} else {
			ts.log.Info("topic compacted", "topic", lt.FullName, "removed", work.Removed, "bytes", work.BytesWritten, "took", work.Took)
		}
		lt.Exec.PostFunc(func() {
			lt.Topic.Compaction().End(work, err)
			ts.endVisit(lt, func(error) {})
		})
	})
	return nil
}

// compactInRounds compacts at least what is stored now, within the bounds.
func (lt *Loaded) compactInRounds(
	log *managedledger.ManagedLedger, b compactionBounds,
) (work topicstats.CompactionWork, _ error) {
	if b.limit == ledger.Earliest && log.Compacted() == nil {
		return work, nil
	}
	o, last := &lt.topics.opts.Compaction, log.LastConfirmed()
	for tries := 1; ; {
		keys := compaction.New(o.KeepKeyless || b.keyless, cmp.Or(o.keysPerRound, compaction.KeysPerRound))
		if b.retention > 0 {
			keys.RemoveStoredBefore(time.Now().Add(-b.retention).UnixMilli(), b.expired)
		}
		if b.kafka {
			keys.SharedWithKafka()
		}
		keys.RemoveOldest(b.excess)
		stamper := offsetStamper{earlier: lt.Topic.Kafka().Earlier()}
		c := compactionRun{loaded: lt, keys: keys, lastIndex: -1, work: &work, offsets: stamper}
		switch err := c.run(log, b.limit); {
		case errors.Is(err, errTombstonesNeeded) && tries < compactionTries:
			tries++
		case err != nil:
			return work, err
		default:
			work.Removed += keys.Removed
			if !c.full || !c.noted.Less(last) {
				return work, nil
			}
			b.excess = 0
		}
	}
}

// compactionRun is one round of a compaction, on a goroutine of its own.
type compactionRun struct {
	loaded    *Loaded
	keys      *compaction.Compactor
	store     *managedledger.Compaction
	offsets   offsetStamper
	lastIndex int32
	work      *topicstats.CompactionWork
	noted     ledger.Position // the last entry of the first pass
	full      bool            // the round ends there, before the log does
}

func (c *compactionRun) run(log *managedledger.ManagedLedger, limit ledger.Position) error {
	err := c.step(func(done func(error)) { c.store = log.BeginCompaction(done) })
	if c.store != nil {
		defer c.store.End()
	}
	if err == nil {
		c.store.EndAt(limit)
		err = c.withTombstonesNeeded(func(after ledger.Position) error {
			c.keys.KeepTombstonesAfter(after)
			c.keys.CompactedUpTo(c.store.PreviousHorizon())
			return c.pass(c.note)
		})
	}
	if errors.Is(err, errTableFull) {
		c.store.EndAt(c.noted)
		c.full, err = true, nil
	}
	if err == nil {
		err = c.pass(c.keep)
	}
	if err != nil {
		return err
	}
	return c.withTombstonesNeeded(func(after ledger.Position) error {
		if after.Less(c.keys.LastApplied) { // it is new, or has gone back
			return errTombstonesNeeded
		}
		return c.step(func(done func(error)) { c.store.Commit(c.lastIndex, done) })
	})
}

// withTombstonesNeeded calls next with the position after which subscriptions need the tombstones now.
func (c *compactionRun) withTombstonesNeeded(next func(after ledger.Position) error) error {
	var after ledger.Position
	err := c.step(func(done func(error)) {
		c.store.TombstonesNeeded(c.loaded.topics.opts.Compaction.KeepTombstones, func(p ledger.Position) {
			after = p
			done(nil)
		})
	})
	if err != nil {
		return err
	}
	if c.loaded.Name.IsSegment() { // an ancestor may have a value of the key, which would else come back
		after = ledger.Earliest
	}
	return next(after)
}

func (c *compactionRun) step(call func(done func(error))) error { return c.loaded.step(call) }

// step waits for a call to the storage, unless the topic is closed.
func (lt *Loaded) step(call func(done func(error))) error {
	if lt.topics.Serving(lt.FullName) != lt {
		return ownership.ErrMoved
	}
	ctx, cancel := context.WithTimeout(lt.topics.life.Context, compactionStep)
	defer cancel()
	return jobs.AwaitErr(ctx, "the storage of "+lt.FullName, call)
}

// pass shows visit all entries but markers and aborted ones, many at a time.
func (c *compactionRun) pass(visit func([]ledger.Entry) error) error {
	c.offsets.beginPass()
	for read := int64(0); ; {
		entries, err := c.read(read)
		if err != nil || len(entries) == 0 {
			return err
		}
		read += int64(len(entries))
		committed := entries[:0]
		for _, e := range entries {
			e.Payload.Data, err = c.offsets.stamp(c, e)
			if err != nil {
				return err
			}
			if c.loaded.Topic.Transactions().Judge(e.Payload.Data, e.Position) == txnbuffer.Committed {
				e.Payload.Data = entryformat.RemoveStamp(e.Payload.Data) // its transaction is forgotten when the log is trimmed
				committed = append(committed, e)
			}
		}
		if err := visit(committed); err != nil {
			return err
		}
	}
}

// read returns copies, so that a read that answers too late leaves nothing to release.
func (c *compactionRun) read(skip int64) ([]ledger.Entry, error) {
	var copies []ledger.Entry
	err := c.step(func(done func(error)) {
		c.store.Read(skip, func(entries []ledger.Entry, err error) {
			for _, e := range entries {
				copies = append(copies, ledger.Entry{Position: e.Position, Payload: ledger.Payload{Data: slices.Clone(e.Payload.Data)}})
				e.Payload.Release()
			}
			done(err)
		})
	})
	if err != nil {
		return nil, err
	}
	return copies, nil
}

func (c *compactionRun) note(entries []ledger.Entry) error {
	for _, e := range entries {
		c.work.BytesRead += int64(len(e.Payload.Data))
		if !c.keys.Note(e.Position, e.Payload.Data) {
			return errTableFull
		}
		c.noted = e.Position
	}
	return nil
}

func (c *compactionRun) keep(entries []ledger.Entry) error {
	var kept []sharedlog.CompactedEntry
	for _, e := range entries {
		rest, err := c.keys.Keep(e.Position, e.Payload.Data)
		if err != nil {
			return err
		}
		e.Payload.Data = rest.Payload
		if rest.Payload != nil {
			kept, c.lastIndex = append(kept, sharedlog.CompactedEntry{Entry: e, Messages: rest.Messages}), rest.LastIndex
			c.work.BytesWritten += int64(len(rest.Payload))
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return c.step(func(done func(error)) { c.store.Append(kept, done) })
}
