package topic

import (
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
)

// publishMixed stores 110,000 bytes, nearly all in the first of 101 entries, and crashes.
func (b *backlogged) publishMixed() {
	for i := range 101 {
		size := 100
		if i == 0 {
			size = 100_000
		}
		m := Message{Producer: b.p, Messages: 1, Payload: ledger.Payload{Data: make([]byte, size)}}
		b.on(func() { b.topic.Publish([]Message{m}, time.Now()) })
	}
	b.crash()
	b.connect()
}

func TestQuotasGoByExactSizes(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publishMixed()
		left := func(rule Quota, entries int64) {
			t.Helper()
			b.rule(BacklogRules{SizeQuota: rule})
			same(t, "backlog", b.stats().Subscriptions["s"].MsgBacklog, entries)
		}
		left(Quota{110_001, RefuseProducers}, 101)
		b.do(b.topic.Backlog().WithinQuotas)
		left(Quota{110_000, HoldProducers}, 101)
		fails(t, "a producer", b.try(b.topic.Backlog().WithinQuotas), ErrQuotaHolds)
		left(Quota{110_000, EvictBacklog}, 101)
		left(Quota{109_999, EvictBacklog}, 100)
		left(Quota{10_001, HoldProducers}, 100)
		b.do(b.topic.Backlog().WithinQuotas)
		left(Quota{5000, EvictBacklog}, 45)
	})
}

func TestEvictionSparesBacklogsWithinTheQuota(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(5, 0)
		b.do(func(done func(error)) { b.topic.Subscriptions().Create("within", ledger.Latest, nil, done) })
		b.publish(10, 0)
		b.rule(BacklogRules{SizeQuota: Quota{10_000, EvictBacklog}})
		b.has("beyond the quota", 9)
		same(t, "at the quota", b.stats().Subscriptions["within"].MsgBacklog, 10)
	})
}

func TestCompactionThresholdGoesByExactSizes(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publishMixed()
		for threshold, want := range map[int64]bool{110_000: false, 109_999: true} {
			due := make(chan bool, 1)
			b.on(func() {
				b.topic.Configure(Options{CompactionThreshold: threshold})
				b.topic.Compaction().Due(func(is bool) { due <- is })
			})
			same(t, "due", <-due, want)
		}
	})
}
