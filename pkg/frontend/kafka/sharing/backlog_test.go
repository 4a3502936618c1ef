package sharing_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

func (r *rig) skip(n int64) {
	r.t.Helper()
	r.must(r.Topics.Subscriptions.Skip(r.t.Context(), brokertest.Parse(r.t, fullName), r.group, n))
}

func (r *rig) deleteRecords(before int64) {
	r.want(kafkatest.Call[*kmsg.DeleteRecordsResponse](r.root, &kmsg.DeleteRecordsRequest{
		Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}},
		},
	}).Topics[0].Partitions[0].ErrorCode, 0)
}

// withSweeper replaces the broker by one that applies the policies to closed topics.
func (r *rig) withSweeper() {
	r.tune = func(o *brokertest.Options) { o.Rules.SweepInterval = time.Minute }
	r.crash()
}

func TestSkipCountsTheRecordsThatAreNotFinished(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "abcdef")
		r.produce(0, "ghijkl")
		m := r.join()
		r.want([]any{m.fetch(4), m.ack(0, release, accept, release)}, "[a1 b1 c1 d1 0]")
		r.skip(1)
		r.want(r.progress(), "start 2, lag 10")
		r.skip(3) // one is available, one is held, and one has never been delivered
		r.want(r.progress(), "start 5, lag 7")
		r.skip(2)
		r.crash()
		r.want(r.progress(), "start 7, lag 5")
		r.deleteRecords(9)
		r.skip(1)
		r.want(r.join().fetch(1), "k1")
		r.skip(1000)
		r.produce(0, "m")
		r.want(r.join().fetch(9), "m1")
	})
}

func (r *rig) beyondRetentionInMiB() int64 { return r.stats().ShareGroup.BytesBeyondRetention >> 20 }

func TestAGroupHoldsBackRetentionBySizeUnlessTheTopicOverridesThat(t *testing.T) {
	withRig(t, func(r *rig) {
		r.setConfig("t", policy.ConfigRetentionBytes, "4194304")
		m := r.join()
		r.want(m.fetch(9), "")
		m.leave()
		for i, letter := range "abcdefghijkl" {
			r.produceRecords(0, kafkatest.Record{Value: []byte(strings.Repeat(string(letter), 1<<20))})
			if i == 3 {
				r.want(r.stats().ShareGroup.BytesBeyondRetention, 0)
			}
		}
		r.pause(10 * time.Minute)
		r.want([]any{r.progress(), r.beyondRetentionInMiB()}, "[start 0, lag 12 8]")
		r.setConfig("t", policy.ConfigRetentionOverShares, "true")
		r.pause(10 * time.Minute)
		st, err := r.TopicStats(r.t.Context(), fullName)
		r.must(err)
		r.want([]any{r.progress(), r.beyondRetentionInMiB(), st.StorageSize >> 20, r.join().fetch(1)[:1]}, "[start 8, lag 4 0 4 i]")
	})
}

func TestRetentionByTimeReachesTheGroupOfAClosedTopic(t *testing.T) {
	withRig(t, func(r *rig) {
		r.withSweeper()
		r.setConfig("t", policy.ConfigRetentionMs, "3600000")
		r.produce(0, "a")
		m := r.join()
		r.want(m.fetch(9), "a1")
		m.leave()
		r.must(r.Services().Topics.Unload(r.t.Context(), brokertest.Parse(r.t, fullName)))
		summary := func() string {
			for _, closed := range r.Sweeper.Closed() {
				if s := closed.Summary.Subscriptions[r.group]; closed.FullName == fullName {
					return fmt.Sprint(s.Backlog, s.BytesBeyondRetention > 0, closed.Summary.Bytes > 0)
				}
			}
			return "it is open"
		}
		r.pause(50 * time.Minute)
		r.want(summary(), "1 false true")
		r.pause(20 * time.Minute)
		r.want(summary(), "1 true true")
		r.setConfig("t", policy.ConfigRetentionOverShares, "true")
		r.pause(20 * time.Minute)
		r.want(summary(), "0 false false")
	})
}

func TestRetentionOverridesNoGroupWhereItDeletesNothing(t *testing.T) {
	for name, prepare := range map[string]func(*rig){
		"without a retention": func(r *rig) { r.edit(func(p *policy.Policies) { p.Retention = nil }) },
		"with compaction": func(r *rig) {
			r.setConfig("t", policy.ConfigCleanupPolicy, "compact")
			r.setConfig("t", policy.ConfigRetentionMs, "60000")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				prepare(r)
				r.setConfig("t", policy.ConfigRetentionOverShares, "true")
				m := r.join()
				r.want(m.fetch(9), "")
				m.leave()
				r.produceRecords(0, kafkatest.Record{Key: []byte("k"), Value: []byte("a")})
				r.must(r.Services().Topics.Unload(r.t.Context(), brokertest.Parse(r.t, fullName)))
				r.pause(10 * time.Minute)
				r.want(r.progress(), "start 0, lag 1")
				r.pause(2 * time.Minute)
				r.want(r.join().fetch(9), "a1")
			})
		})
	}
}
