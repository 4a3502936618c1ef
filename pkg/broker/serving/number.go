package serving

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/compaction"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
)

// A topic that has messages from before it had offsets gets them when the first of Kafka's clients asks, and serves Pulsar's
// meanwhile:
//
//	pause trimming and compaction ─▶ count the log ─▶ copy the compacted ledger with offsets ─▶ store the count ─▶ open the topic again
//
// The next opening counts the few entries that have come since. A crash before the count is stored changes nothing.

const numberingsAtOnce = 4

// Why one of Kafka's clients has to wait.
var (
	errNumbering  = metastore.NewRetryable("the topic's older messages are being given offsets")
	errOldBrokers = metastore.NewRetryable(
		"the topic's older messages get offsets once all brokers are upgraded and have kafkaListeners")
)

// AllowNumberingIf names what tells that every live broker can open a topic after its numbering. Without a call, none is
// numbered.
func (ts *Registry) AllowNumberingIf(allKnowIt func() bool) { ts.mayNumber.Store(&allKnowIt) }

// openOffsets is KafkaLog.OpenOffsets that starts the numbering if it is needed. On the topic's executor.
func (lt *Loaded) openOffsets(done func(*offsetlog.Log, error)) {
	lt.Topic.Kafka().OpenOffsets(func(log *offsetlog.Log, err error) {
		if errors.Is(err, topic.ErrNotNumbered) {
			err = fmt.Errorf("%s: %w", lt.FullName, lt.startNumbering())
		}
		done(log, err)
	})
}

// startNumbering returns why the client has to wait.
func (lt *Loaded) startNumbering() error {
	ts := lt.topics
	if allowed := ts.mayNumber.Load(); allowed == nil || !(*allowed)() {
		return errOldBrokers
	}
	log, err := lt.Topic.Compaction().Suspend()
	if err != nil { // a compaction is running, or the numbering
		return errNumbering
	}
	nextIndex, afterGaps := int64(log.NextIndex()), log.AfterGaps()
	var resumeTrimming func()
	resumeTrimming = log.PauseTrimming(func() {
		ts.numberings.Run(func() {
			began := time.Now()
			earlier, err := lt.countOlder(log, nextIndex, afterGaps)
			lt.Exec.PostFunc(func() {
				if err != nil {
					ts.log.Warn("older messages cannot be given Kafka's offsets yet", "topic", lt.FullName, "reason", err)
					resumeTrimming()
					lt.Topic.Compaction().Resume()
					return
				}
				ts.log.Info("older messages counted for Kafka's offsets", "topic", lt.FullName, "took", time.Since(began))
				log.BeginNumbering(earlier, func() { lt.Topic.EndDispatch(func() { ts.unload(lt, func(error) {}) }) })
			})
		})
	})
	return errNumbering
}

// countOlder returns the encoded offsets of all that is stored, when the compacted ledger carries them. It blocks.
func (lt *Loaded) countOlder(log *managedledger.ManagedLedger, nextIndex, afterGaps int64) ([]byte, error) {
	ts, counter := lt.topics, &offsetlog.NumberingCounter{}
	scan := offsetlog.ScanOn(log, ts.TopicEnv.Subscriptions.For(lt.FullName))
	if err := lt.countCompacted(log.View(), counter); err != nil {
		return nil, err
	}
	err := jobs.AwaitErr(ts.life.Context, "count of messages", func(done func(error)) {
		scan(ledger.Earliest, func(e ledger.Entry) bool {
			counter.Add(e)
			return ts.Serving(lt.FullName) == lt
		}, done)
	})
	if err != nil || ts.Serving(lt.FullName) != lt {
		return nil, cmp.Or(err, ownership.ErrMoved)
	}
	counter.KeepIndexes(nextIndex)
	counter.StartFrom(afterGaps) // a restored topic may have been numbered in another way after its backup
	if log.Compacted() != nil {
		c := compactionRun{
			loaded: lt, keys: compaction.New(true, compaction.KeysPerRound), lastIndex: -1, work: &topicstats.CompactionWork{},
			offsets: offsetStamper{earlier: counter.Table(scan), counter: counter, firstInLog: log.First()},
		}
		if err := c.run(log, ledger.Earliest); err != nil {
			return nil, err
		}
	}
	return counter.Encode()
}

// countCompacted counts the entries that only the compacted ledger still has.
func (lt *Loaded) countCompacted(view managedledger.View, counter *offsetlog.NumberingCounter) error {
	for i, more := int64(0), true; more && !view.InLog(i); {
		err := lt.step(func(done func(error)) {
			view.Fetch(i, ledger.Limits{Entries: 1000, Bytes: 4 << 20}, func(entries []ledger.Entry, err error) {
				for _, e := range entries {
					more = err == nil && e.Position.Less(view.FirstInLog())
					if more {
						counter.AddCompacted(e.Payload.Data)
					}
					e.Payload.Release()
				}
				i += int64(len(entries))
				done(err)
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// offsetStamper makes numbered entries carry their offsets in a compacted ledger, where no page of the log can tell them later.
type offsetStamper struct {
	earlier *offsetlog.NumberingTable // nil: all entries carry theirs
	page    *offsetlog.NumberingPage

	// These are set while the topic is being numbered. Then the compacted entries have no offsets yet either.
	counter    *offsetlog.NumberingCounter
	firstInLog ledger.Position
	trimmed    func(entry []byte) []byte // for the entries before that
}

func (s *offsetStamper) beginPass() {
	if s.counter != nil {
		s.trimmed = s.counter.CompactedStamper()
	}
}

// stamp takes all entries of a pass, in order.
func (s *offsetStamper) stamp(c *compactionRun, e ledger.Entry) ([]byte, error) {
	switch compacted := !c.store.PreviousHorizon().Less(e.Position); {
	case s.earlier == nil, compacted && s.counter == nil:
		return e.Payload.Data, nil
	case compacted && e.Position.Less(s.firstInLog):
		return s.trimmed(e.Payload.Data), nil
	case !s.earlier.Has(e.Position):
		return e.Payload.Data, nil
	}
	if s.page == nil || !s.page.Has(e.Position) {
		found := make(chan *offsetlog.NumberingPage, 1)
		err := c.step(func(done func(error)) {
			s.earlier.Page(e.Position, func(p *offsetlog.NumberingPage, err error) {
				found <- p
				done(err)
			})
		})
		if err != nil {
			return nil, err
		}
		s.page = <-found
	}
	entry := s.page.Stamp(e)
	if first, _, ok := kafkabatch.Offsets(entry); ok && s.counter == nil {
		c.store.StartAt(first)
	}
	return entry, nil
}
