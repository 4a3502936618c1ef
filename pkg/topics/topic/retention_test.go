package topic

import (
	"testing"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/dedup"
	"geminga/pkg/topics/subscription"
)

func (b *backlogged) stores(when string, entries int64) {
	b.t.Helper()
	same(b.t, when+": stored entries", b.stats().Ledger.Entries, entries)
}

func (b *backlogged) acknowledgeAll() {
	b.do(func(done func(error)) { b.topic.Subscriptions().Skip("", 1<<40, done) })
}

func withoutRetention(t *testing.T, o Options, test func(b *backlogged)) {
	inWorld(t, func(w *world) {
		w.options, w.apart, w.ledgers.RetentionTime, w.ledgers.RetentionBytes = o, true, 0, 0
		b := &backlogged{world: w}
		b.connect()
		test(b)
	})
}

func TestIdleTopicIsFreed(t *testing.T) {
	o := Options{AppendIndex: true, Dedup: dedup.Options{Enabled: true, SnapshotInterval: 1000 * time.Hour}}
	withoutRetention(t, o, func(b *backlogged) {
		b.publish(3, 0)
		b.pass(10 * time.Minute)
		b.stores("not acknowledged", 3)
		b.publish(1, 0)
		b.acknowledgeAll()
		b.pass(time.Minute)
		b.stores("used lately", 4)
		b.pass(6 * time.Minute)
		b.stores("idle", 0)
		b.on(func() {
			b.topic.Finder().LastMessage(func(m subscription.LastMessage, err error) {
				same(t, "error", err, nil)
				same(t, "last entry", m.Position.Entry, ledger.NoEntry)
			})
		})
		b.crash()
		b.connect()
		b.next--
		b.publish(2, 0)
		same(t, "receipts", b.out.answers(), "3:duplicate 4→0")
		index, _ := entryformat.BrokerIndex(b.in.order[0].Entry.Payload.Data)
		same(t, "index", index, 24)
	})
}

func TestLastLedgerIsFreedWhenTheTopicOpens(t *testing.T) {
	withoutRetention(t, Options{}, func(b *backlogged) {
		b.publish(3, 0)
		b.acknowledgeAll()
		b.pass(90 * time.Second)
		b.crash()
		b.pass(time.Minute)
		b.connect()
		b.stores("opened", 0)
		b.publish(3, 0)
		b.acknowledgeAll()
		b.do(b.topic.Trimmer().Trim)
		b.stores("trimmed on request", 0)
	})
}

func TestLastLedgerWaitsForReaders(t *testing.T) {
	for _, reader := range []bool{false, true} {
		withoutRetention(t, Options{}, func(b *backlogged) {
			b.publish(3, 0)
			if reader {
				b.mustSubscribe(subscription.Request{Subscription: "reader", Start: ledger.Earliest, Sink: b.sink()})
				b.acknowledgeAll()
			} else {
				same(t, "unsubscribe", b.unsubscribe(UnsubscribeRequest{Subscription: "s", Force: true}), nil)
				b.close()
				b.mustOpen()
			}
			b.pass(239 * time.Minute)
			b.do(b.topic.Trimmer().Trim)
			b.stores("while its ledger could be open", 3)
			b.pass(4 * time.Minute)
			b.stores("afterwards", 0)
		})
	}
}

func TestRetentionCountsFromTheLastEntry(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		b.publish(3, 0)
		stored := time.Now()
		b.acknowledgeAll()
		b.pass(30 * time.Minute)
		b.close()
		b.ledgers.RetentionTime = time.Hour
		b.connect()
		b.on(func() {
			due, ok := b.topic.managed.TrimDue()
			same(t, "due", ok && due.Equal(stored.Add(time.Hour)), true)
		})
		b.pass(29 * time.Minute)
		b.stores("retained", 3)
		b.pass(3 * time.Minute)
		b.stores("an hour old", 0)
	})
}
