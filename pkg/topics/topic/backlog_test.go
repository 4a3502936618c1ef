package topic

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/dedup"
	"geminga/pkg/topics/subscription"
	"geminga/rpc/pulsarpb"
)

// backlogged is a topic with a producer, and a Shared subscription "s" whose consumer acknowledges nothing by itself.
type backlogged struct {
	*world
	p       *Producer
	c       *subscription.Consumer
	out, in *lockedSink
	next    uint64
}

func withBacklog(t *testing.T, o Options, test func(b *backlogged)) {
	inWorld(t, func(w *world) {
		w.options, w.apart = o, true
		b := &backlogged{world: w}
		b.connect()
		test(b)
	})
}

func (b *backlogged) connect() {
	b.mustOpen()
	b.out = b.sink()
	b.p = b.mustProducer(ProducerRequest{Name: "p", Sink: b.out})
	b.consume()
}

func (b *backlogged) consume() {
	b.in = b.sink()
	r := durable("s", b.in)
	r.Type = subscription.Shared
	b.c = b.mustSubscribe(r)
	b.flow(b.c, 100_000)
}

// publish sends entries of 1000 bytes, batches of five, that were published so long ago.
func (b *backlogged) publish(n int, ago time.Duration) {
	for range n {
		md := &pulsarpb.MessageMetadata{
			ProducerName: new("p"), SequenceId: new(b.next), PublishTime: new(uint64(time.Now().Add(-ago).UnixMilli())),
			NumMessagesInBatch: new(int32(5)),
		}
		empty, _ := entryformat.AppendSection(nil, md, nil)
		data, _ := entryformat.AppendSection(nil, md, make([]byte, 1000-len(empty)))
		b.on(func() {
			b.topic.Publish([]Message{{Producer: b.p, SequenceID: b.next, Messages: 5, Payload: ledger.Payload{Data: data}}}, time.Now())
		})
		b.next++
	}
}

func (b *backlogged) try(call func(done func(error))) error {
	got := make(chan error, 1)
	b.on(func() { call(func(err error) { got <- err }) })
	defer synctest.Wait()
	return <-got
}

func (b *backlogged) do(call func(done func(error))) {
	b.t.Helper()
	if err := b.try(call); err != nil {
		b.t.Fatal(err)
	}
}

func (b *backlogged) rule(r BacklogRules) {
	b.options.Backlog = r
	b.on(func() { b.topic.Configure(b.options) })
	b.pass(time.Millisecond)
}

func (b *backlogged) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (b *backlogged) has(when string, entries int64) {
	b.t.Helper()
	s := b.stats().Subscriptions["s"]
	same(b.t, when+": backlog", s.MsgBacklog, entries)
	same(b.t, when+": unacknowledged", s.UnackedMessages, 5*entries)
}

func TestTTL(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(20, 0)
		b.pass(2 * time.Hour)
		b.publish(101, 0)
		same(t, "checks without rules", b.topic.backlog.checks, nil)
		b.rule(BacklogRules{TTL: time.Hour})
		b.has("young messages after old ones", 101)
		b.pass(30 * time.Minute)
		b.close()
		b.connect()
		b.pass(30*time.Minute - time.Second)
		b.has("a second before its time", 101)
		b.publish(1, 0)
		b.pass(6 * time.Minute)
		b.has("after its time", 1)
		b.rule(BacklogRules{})
		b.pass(2 * time.Hour)
		b.has("without the rule", 1)
		b.crash()
		b.connect()
		b.has("after a crash", 1)
	})
}

func TestAgeIgnoresTheClockOfProducers(t *testing.T) {
	for _, rules := range []BacklogRules{{TTL: 10 * time.Minute, TTLCheck: time.Minute}, {AgeQuota: Quota{600, EvictBacklog}}} {
		withBacklog(t, Options{Backlog: rules}, func(b *backlogged) {
			b.publish(1, -24*time.Hour)
			b.publish(25, time.Hour)
			b.pass(9 * time.Minute)
			b.has("young", 26)
			b.pass(2 * time.Minute)
			b.has("old", 0)
		})
	}
	for _, ago := range []time.Duration{time.Hour, -24 * time.Hour} {
		withBacklog(t, Options{Backlog: BacklogRules{AgeQuota: Quota{600, RefuseProducers}}}, func(b *backlogged) {
			b.publish(1, ago)
			b.pass(599 * time.Second)
			b.do(b.topic.Backlog().WithinQuotas)
			b.pass(time.Second)
			fails(t, "a producer", b.try(b.topic.Backlog().WithinQuotas), ErrQuotaRefuses)
		})
	}
}

func TestAgeSurvivesACrash(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(3, 0)
		b.pass(2 * time.Minute)
		b.publish(2, 0) // the crash loses their time
		b.crash()
		b.pass(time.Hour)
		b.options.Backlog.TTL = time.Hour
		b.connect()
		b.has("just opened", 2)
		b.pass(66 * time.Minute)
		b.has("an hour after the recovery", 0)
	})
}

// However many marks were dropped, no message expires early, and none much too late.
func TestAgeOfManyMessages(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		const n = 1500
		for range n {
			b.publish(1, 0)
			b.pass(time.Second)
		}
		b.close()
		b.connect()
		for _, age := range []int64{1400, 700, 100, 10} {
			b.do(func(done func(error)) { b.topic.Subscriptions().Expire("s", time.Duration(age)*time.Second, done) })
			if left := b.stats().Subscriptions["s"].MsgBacklog; left < age-1 || left > age+age/10 {
				t.Errorf("%d messages are left of the last %d seconds", left, age)
			}
		}
	})
}

func TestQuotasKeepProducersOut(t *testing.T) {
	for rules, want := range map[BacklogRules]error{
		{SizeQuota: Quota{3000, HoldProducers}}: ErrQuotaHolds, {SizeQuota: Quota{3000, RefuseProducers}}: ErrQuotaRefuses,
		{AgeQuota: Quota{100, HoldProducers}}: ErrQuotaHolds, {AgeQuota: Quota{100, RefuseProducers}}: ErrQuotaRefuses,
	} {
		withBacklog(t, Options{}, func(b *backlogged) {
			b.mustSubscribe(subscription.Request{Subscription: "reader", Start: ledger.Earliest, Sink: b.sink()})
			b.publish(2, 0)
			b.rule(rules)
			b.pass(time.Minute)
			equal(t, "within the quota", b.out.told(), nil)
			b.publish(1, 0)
			b.pass(time.Minute)
			same(t, "closed producers", len(b.out.told()), 1)
			fails(t, "a producer", b.try(b.topic.Backlog().WithinQuotas), want)
			b.has("nothing is lost", 3)
			b.do(func(done func(error)) { b.topic.Subscriptions().Skip("s", 2, done) })
			b.do(b.topic.Backlog().WithinQuotas)
		})
	}
}

func TestQuotaClosesBehindReceipts(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(1, 0)
		b.hold()
		b.publish(1, 0)
		b.rule(BacklogRules{SizeQuota: Quota{Limit: 1}})
		equal(t, "with a message in flight", b.out.told(), nil)
		b.release()
		same(t, "receipts", b.out.answers(), "0→0 1→1")
		same(t, "closed producers", len(b.out.told()), 1)
	})
}

// The sweeper closes a topic right after opening it. The size of a ledger that was open in a crash is only known after a read.
func TestTheSummaryAfterACrashHasTheSize(t *testing.T) {
	for enforced, least := range map[bool]int64{true: 30_000, false: 30} {
		withBacklog(t, Options{}, func(b *backlogged) {
			b.publish(30, 0)
			b.crash()
			b.cluster.Delay(1, time.Second)
			b.cluster.Delay(2, time.Second)
			b.mustOpen()
			if enforced {
				b.do(b.topic.Trimmer().Enforce)
			}
			b.do(b.topic.Close)
			if s := b.topic.Summary(); s.Bytes < least || enforced && s.Subscriptions["s"].BacklogBytes != least {
				t.Errorf("enforced: %t; the summary is %+v, want %d bytes", enforced, s, least)
			}
		})
	}
}

func TestEviction(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(30, 0)
		b.crash() // the size of this ledger is not noted
		b.connect()
		b.pass(time.Hour)
		b.publish(4, 0)
		b.rule(BacklogRules{SizeQuota: Quota{34_000, EvictBacklog}})
		b.has("at the quota", 34)
		b.rule(BacklogRules{SizeQuota: Quota{10_000, EvictBacklog}})
		b.has("by size", 9)
		b.rule(BacklogRules{AgeQuota: Quota{600, EvictBacklog}})
		b.pass(5 * time.Minute)
		b.has("by age", 4)
		b.on(func() { same(t, "evictions", b.topic.backlog.evictions, evictionCounts{1, 1}) })
		equal(t, "closed", slices.Concat(b.out.told(), b.in.told()), nil)
	})
}

func TestSubscriptionExpiration(t *testing.T) {
	withBacklog(t, Options{Backlog: BacklogRules{SubscriptionExpiration: time.Hour}}, func(b *backlogged) {
		b.do(func(done func(error)) { b.topic.Subscriptions().Create("unused", ledger.Latest, nil, done) })
		b.pass(59 * time.Minute)
		equal(t, "young", b.subscriptions(), []string{"s", "unused"})
		b.pass(2 * time.Hour)
		b.closeConsumer(b.c)
		b.pass(59 * time.Minute)
		equal(t, "used lately", b.subscriptions(), []string{"s"})
		b.pass(6 * time.Minute)
		b.crash()
		b.mustOpen()
		equal(t, "expired", b.subscriptions(), nil)
	})
}

func TestSkipCountsTheUnacknowledged(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(4, 0)
		b.close()
		b.connect()
		b.publish(6, 0)
		got := b.in.took()
		b.ack(b.c, subscription.AckRequest{Positions: []ledger.Position{got[1].at, got[3].at, got[4].at, got[7].at}})
		for i, at := range []int{0, 2, 5, 6, 8, 9} {
			b.do(func(done func(error)) {
				b.topic.Subscriptions().FindInBacklog("s", int64(i+1), func(p ledger.Position, err error) {
					same(t, fmt.Sprint("entry ", i+1, " of the backlog"), p, got[at].at)
					done(err)
				})
			})
		}
		b.do(func(done func(error)) { b.topic.Subscriptions().Skip("s", 3, done) })
		b.has("skipped", 3)
		b.crash()
		b.connect()
		equal(t, "left", b.in.taken(), []uint64{6, 8, 9})
	})
}

func TestResetIntoABatch(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(3, 0)
		p := b.in.took()[1].at
		for at, messages := range map[MessagePosition]int64{
			{p, -1, false}: 10, {p, -1, true}: 5, {p, 0, false}: 10, {p, 2, false}: 8, {p, 2, true}: 7, {p, 4, true}: 5,
			{ledger.Earliest, -1, true}: 15, {ledger.Latest, 0, true}: 0,
		} {
			b.do(func(done func(error)) { b.topic.Subscriptions().Reset("s", at, done) })
			same(t, "closed consumers", len(b.in.told()), 1)
			b.crash()
			b.connect()
			if got := b.stats().Subscriptions["s"].UnackedMessages; got != messages {
				t.Errorf("%+v: %d messages instead of %d", at, got, messages)
			}
		}
	})
}

func TestRetentionAndTruncate(t *testing.T) {
	withBacklog(t, Options{Dedup: dedup.Options{Enabled: true}}, func(b *backlogged) {
		for range 3 {
			b.close()
			b.connect()
			b.publish(2, 0)
		}
		b.do(func(done func(error)) { b.topic.Subscriptions().Skip("", 5, done) })
		keeps := func(age time.Duration, bytes, entries int64) {
			t.Helper()
			b.on(func() { b.topic.Trimmer().SetRetention(age, bytes) })
			b.do(b.topic.Trimmer().Trim)
			same(t, "entries", b.stats().Ledger.Entries, entries)
		}
		keeps(time.Hour, 4001, 6)
		keeps(time.Hour, 4000, 4)
		b.pass(time.Minute)
		keeps(time.Second, -1, 2)
		keeps(-1, -1, 2)
		b.do(b.topic.Trimmer().Truncate)
		same(t, "truncated", b.stats().Ledger.Entries, 0)
		b.has("truncated", 0)
		b.publish(1, 0)
		b.has("goes on", 1)
		b.do(b.topic.Trimmer().Truncate)
		b.crash()
		b.connect()
		b.next--
		b.publish(2, 0)
		same(t, "receipts", b.out.answers(), "6:duplicate 7→0")
		equal(t, "delivered", b.in.taken(), []uint64{7})
		fails(t, "while closing", b.try(func(done func(error)) {
			b.topic.Trimmer().Truncate(done)
			b.topic.Close(func(error) {})
		}), refusal.ErrNotReady)
	})
}

func TestSubscriptionPropertiesSurviveACrash(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		for _, value := range []string{"first", "second"} {
			b.do(func(done func(error)) {
				b.topic.Subscriptions().SetProperties("s", map[string]string{"k": value}, done)
			})
		}
		b.crash()
		b.connect()
		same(t, "property", b.stats().Subscriptions["s"].SubscriptionProperties["k"], "second")
	})
}
