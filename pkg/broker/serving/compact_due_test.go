package serving_test

import (
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/topic"
)

func TestTimeMakesAKafkaTopicDueForCompaction(t *testing.T) {
	for _, expire := range []bool{false, true} {
		onKafkaTopic(t, 0, func(k *kafkaTopic) {
			brokertest.Steps(t, k.Broker.Catalog.Policies.EditTopicPolicies(k.T.Context(), k.name, func(p *policy.Policies) {
				p.Retention = &policy.Retention{Minutes: 300, MB: -1}
				p.Kafka = &policy.KafkaTopic{KeysExpire: expire, CompactionLagMillis: time.Hour.Milliseconds()}
			}), nil)
			dueAfter := func(d time.Duration, want bool) {
				k.T.Helper()
				brokertest.Elapse(d)
				due := !want
				k.on(func(t *topic.Topic) { t.Compaction().Due(func(is bool) { due = is }) })
				if due != want {
					k.T.Fatalf("keys expire: %t; after %v more, due is %t", expire, d, due)
				}
			}
			dueAfter(2*time.Hour, false)
			k.produce(kafkatest.Record{Key: []byte("k"), Value: []byte("v")})
			dueAfter(50*time.Minute, false)
			dueAfter(20*time.Minute, true)
			k.compact()
			dueAfter(4*time.Hour, false)
			dueAfter(2*time.Hour, expire)
			k.compact()
			dueAfter(48*time.Hour, false)
		})
	}
}

func TestRetentionEndsTheKeysOfATopicThatIsNoLongerCompacted(t *testing.T) {
	for _, expire := range []bool{false, true} {
		onKafkaTopic(t, 0, func(k *kafkaTopic) {
			k.produce(kafkatest.Record{Key: []byte("k"), Value: []byte("v")})
			brokertest.Steps(t, k.Broker.Catalog.Policies.EditTopicPolicies(k.T.Context(), k.name, func(p *policy.Policies) {
				p.Retention, p.CompactionThreshold, p.Kafka = &policy.Retention{Minutes: 60, MB: -1}, new(int64(0)),
					&policy.KafkaTopic{KeysExpire: expire}
			}), nil)
			k.compact()
			startAfter := func(d time.Duration) (start int64) {
				brokertest.Elapse(d)
				k.on(func(t *topic.Topic) { t.Compaction().Due(func(bool) {}) })
				k.on(func(t *topic.Topic) { t.Trimmer().Trim(func(error) {}) })
				k.log.Start(func(offset int64, _ error) { start = offset })
				synctest.Wait()
				return start
			}
			for range 5 { // fills the ledger
				k.produce(kafkatest.Record{Value: []byte("v")})
			}
			if early, late := startAfter(50*time.Minute), startAfter(time.Hour); early != 0 || (late > 0) != expire {
				k.T.Errorf("keys expire: %t; the log starts at %d, later at %d", expire, early, late)
			}
		})
	}
}

func TestCompactionLeavesYoungRecordsAlone(t *testing.T) {
	onKafkaTopic(t, 0, func(k *kafkaTopic) {
		brokertest.Steps(t, k.Broker.Catalog.Policies.EditTopicPolicies(k.T.Context(), k.name, func(p *policy.Policies) {
			p.Kafka = &policy.KafkaTopic{NeedsKeys: true, CompactionLagMillis: 1, CompactionDelayMillis: time.Hour.Milliseconds()}
		}), nil)
		all := []kafkatest.Record{}
		compactAfter := func(d time.Duration, wantDue bool, firstLeft int) {
			k.T.Helper()
			brokertest.Elapse(d)
			k.on(func(t *topic.Topic) {
				t.Compaction().Due(func(due bool) {
					if due != wantDue {
						k.T.Errorf("after %v more, due is %t", d, due)
					}
				})
			})
			k.compactedTopic.compact()
			k.records = all[firstLeft:]
			k.fetch(offsetlog.Position{})
		}
		write := func(n int) {
			for range n {
				k.produce(kafkatest.Record{Key: []byte("k"), Value: []byte("v")})
				all = append(all, k.records[len(k.records)-1])
			}
		}
		write(7)
		compactAfter(40*time.Minute, false, 0)
		write(2)
		compactAfter(30*time.Minute, true, 6)
		compactAfter(10*time.Minute, false, 6)
		compactAfter(30*time.Minute, true, 8)
	})
}
