package serving

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/compaction"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/topic"
	"geminga/pkg/messaging/txnbuffer"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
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
						_ = lt.compact() // refused only while one runs, or the topic closes
					}
				})
			})
		}
	}
}

// compact is called on the topic's executor.
func (lt *Loaded) compact() error {
	log, err := lt.Topic.Compaction().Begin()
	if err != nil {
		return err
	}
	ts, retention, limit := lt.topics, lt.Topic.CompactedRetention(), lt.Topic.Compaction().Limit()
	ts.compactions.Run(func() {
		began := time.Now()
		work, err := lt.compactInRounds(log, retention, limit)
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

// compactInRounds compacts at least what is stored now, and nothing after limit.
func (lt *Loaded) compactInRounds(log *managedledger.ManagedLedger, retention time.Duration, limit ledger.Position) (work topic.CompactionWork, _ error) {
	if limit == ledger.Earliest && log.Compacted() == nil {
		return work, nil
	}
	o, last := &lt.topics.opts.Compaction, log.LastConfirmed()
	for tries := 1; ; {
		keys := compaction.New(o.KeepKeyless, cmp.Or(o.keysPerRound, compaction.KeysPerRound))
		if retention > 0 {
			keys.RemoveStoredBefore(time.Now().Add(-retention).UnixMilli())
		}
		c := compactionRun{loaded: lt, keys: keys, lastIndex: -1, work: &work}
		switch err := c.run(log, limit); {
		case errors.Is(err, errTombstonesNeeded) && tries < compactionTries:
			tries++
		case err != nil:
			return work, err
		default:
			if work.Removed += keys.Removed; !c.full || !c.noted.Less(last) {
				return work, nil
			}
		}
	}
}

// compactionRun is one round of a compaction, on a goroutine of its own.
type compactionRun struct {
	loaded    *Loaded
	keys      *compaction.Compactor
	store     *managedledger.Compaction
	lastIndex int32
	work      *topic.CompactionWork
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
	return next(after)
}

// step waits for a call to the storage, unless the topic is closed.
func (c *compactionRun) step(call func(done func(error))) error {
	lt := c.loaded
	if lt.topics.Serving(lt.FullName) != lt {
		return ownership.ErrMoved
	}
	ctx, cancel := context.WithTimeout(lt.topics.life.Context, compactionStep)
	defer cancel()
	return jobs.AwaitErr(ctx, "compaction", call)
}

// pass shows visit all entries but markers and aborted ones, many at a time. They are copies, so a read that answers too late leaves
// nothing to release.
func (c *compactionRun) pass(visit func([]ledger.Entry) error) error {
	for read := int64(0); ; {
		var copies []ledger.Entry
		var n int
		err := c.step(func(done func(error)) {
			c.store.Read(read, func(entries []ledger.Entry, err error) {
				n = len(entries)
				for _, e := range entries {
					if c.loaded.Topic.Judge(e.Payload.Data, e.Position) == txnbuffer.Committed {
						plain := entryformat.RemoveStamp(slices.Clone(e.Payload.Data)) // its transaction is forgotten when the log is trimmed
						copies = append(copies, ledger.Entry{Position: e.Position, Payload: ledger.Payload{Data: plain}})
					}
					e.Payload.Release()
				}
				done(err)
			})
		})
		if err != nil || n == 0 {
			return err
		}
		if err := visit(copies); err != nil {
			return err
		}
		read += int64(n)
	}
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
	var kept []managedledger.CompactedEntry
	for _, e := range entries {
		rest, err := c.keys.Keep(e.Position, e.Payload.Data)
		if err != nil {
			return err
		}
		if e.Payload.Data = rest.Payload; rest.Payload != nil {
			kept, c.lastIndex = append(kept, managedledger.CompactedEntry{Entry: e, Messages: rest.Messages}), rest.LastIndex
			c.work.BytesWritten += int64(len(rest.Payload))
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return c.step(func(done func(error)) { c.store.Append(kept, done) })
}

// setCompactionTimes puts the periods that Kafka's configs give to compaction into a topic's options.
func (lt *Loaded) setCompactionTimes(o *topic.Options, p *policy.Policies) {
	k := p.Kafka
	if k == nil {
		return
	}
	o.TombstoneRetention = k.Tombstones()
	o.CompactionLag, o.CompactionDelay = policy.Duration(k.CompactionLagMillis, time.Millisecond), policy.Duration(k.CompactionDelayMillis, time.Millisecond)
	if k.KeysExpire && p.Retention != nil && lt.topics.MayDelete() {
		o.CompactedRetention = max(0, p.Retention.Time())
	}
}
