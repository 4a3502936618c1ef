package scalable_test

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/transactions/txnstate"
	"geminga/rpc/pulsarpb"
)

func TestAStreamGetsTheCompactedKeysOfASealedSegment(t *testing.T) {
	for _, change := range []string{"split", "migration"} {
		t.Run(change, func(t *testing.T) {
			inWorld(t, deleting, func(w *world) {
				parent := w.name.String()
				if change == "split" {
					w.create(1)
					w.setPolicies(compactedOnly)
					parent = w.segment(0)
				}
				w.send(parent, keyed("a", "old"), keyed("a", "a0"), keyed("b", "b0"), chunk("incomplete", 0, keyed("c", "-")))
				w.compactAndTrim(parent)
				children := "12"
				if change == "split" {
					w.split(0)
				} else {
					w.must(w.Scalable.Migrate(w.t.Context(), w.name, false))
					children = "1"
				}
				w.send(w.segment(1), keyed("a", "a1"))
				brokertest.Elapse(6 * time.Hour) // the newer value must stay as long as the older one
				w.must(w.Topics.Admin.Trim(w.t.Context(), brokertest.Parse(w.t, parent)))

				w.must(w.Scalable.CreateSubscription(w.t.Context(), w.name, "table", false))
				m, table := w.join("table", "one"), reading{subscription: "table", compacted: true}
				m.wants("0")
				c := w.consumer(parent, table)
				got := c.wants("a0", "b0")
				c.acknowledge(got[:1])
				m.wants("0")
				c.acknowledge(got[1:])
				m.wants(children)
				w.consumer(w.segment(1), table).wants("a1")

				// A consumer that reads only the log passes them, for good.
				w.must(w.Scalable.CreateSubscription(w.t.Context(), w.name, "log", false))
				m = w.join("log", "one")
				c = w.consumer(parent, reading{subscription: "log"})
				c.wants()
				m.wants(children)
				w.crash()
				w.join("log", "one").wants(children)
			})
		})
	}
}

func TestConsumersThatReadCompactedShareNoSegment(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create(1)
		one, two, p := w.join("s", "one"), w.join("s", "two"), w.connect()
		two.wants("0*")
		p.Lookup(w.segment(0))
		refused := p.Fails(w.subscribeCommand(p, w.segment(0), reading{subscription: "s", compacted: true, buckets: true}))
		if refused.GetError() != pulsarpb.ServerError_ConsumerBusy {
			w.t.Errorf("the client does not try again after %v", refused)
		}
		one.wants("0")
		two.wants("")
	})
}

func TestWhatASplitLeavesUnfinishedStopsNoStream(t *testing.T) {
	for name, c := range map[string]struct {
		messages func() []sent
		want     []string
	}{
		"a delayed message": {func() []sent { return []sent{delayed(keyed("k", "a")), keyed("k", "b")} }, []string{"a", "b"}},
		"a first chunk":     {func() []sent { return []sent{keyed("k", "a"), chunk("u", 0, keyed("k", "-"))} }, []string{"a"}},
		"a last chunk":      {func() []sent { return []sent{keyed("k", "a"), chunk("u", 1, keyed("k", "-"))} }, []string{"a"}},
		"a whole message and a chunk": {func() []sent {
			return []sent{chunk("u", 0, keyed("k", "-")), keyed("k", "a"), chunk("u", 1, keyed("k", "b")), chunk("v", 0, keyed("k", "-"))}
		}, []string{"a", "b"}},
	} {
		for _, buckets := range []bool{false, true} {
			inWorld(t, nil, func(w *world) {
				w.t.Log(name, "; shared: ", buckets)
				w.create(1)
				m, k := w.join("s", "one"), w.consumer(w.segment(0), reading{subscription: "s", buckets: buckets})
				w.send(w.segment(0), c.messages()...)
				w.split(0)
				got := k.wants(c.want...)
				k.acknowledge(got[:len(got)-1])
				m.wants("0")
				k.acknowledge(got[len(got)-1:])
				m.wants("12")
			})
		}
	}
}

func TestAStreamWaitsForATransactionThatSpansASplit(t *testing.T) {
	for _, commit := range []bool{true, false} {
		inWorld(t, withTransactions, func(w *world) {
			w.create(1)
			m, c, id, p := w.join("s", "one"), w.consumer(w.segment(0), reading{subscription: "s"}), w.begin(), w.connect()
			w.addTo(id, txnstate.Participant{Kind: txnstate.Partition, Topic: w.segment(0)})
			p.Producer(w.segment(0), 1, "")
			p.PublishIn(id, "k", "a")
			w.split(0)
			m.wants("0")
			if commit {
				w.must(w.end(id, true))
				c.acknowledge(c.wants("a"))
			} else {
				brokertest.Elapse(time.Minute) // its timeout
				c.wants()
			}
			m.wants("12")
		})
	}
}

func TestAStreamAcknowledgesInTransactions(t *testing.T) {
	for _, scalable := range []bool{true, false} {
		inWorld(t, withTransactions, func(w *world) {
			topics := []string{w.name.WithPartition(0).String(), w.name.WithPartition(1).String()}
			if scalable {
				w.create(2)
				topics = []string{w.segment(0), w.segment(1)}
			} else {
				w.must(w.Catalog.CreatePartitions(w.t.Context(), w.name, 2))
			}
			one, two := w.consumer(topics[0], reading{subscription: "s"}), w.consumer(topics[1], reading{subscription: "s"})
			w.publish(topics[0], "a")
			w.publish(topics[1], "b", "c")
			a, bc := one.wants("a")[0], two.wants("b", "c")
			w.must(w.commitAcks(map[*consumer]received{one: a}))
			w.must(w.commitAcks(map[*consumer]received{one: a, two: bc[0]}))
			if err := w.commitAcks(map[*consumer]received{one: a, two: bc[0]}); !errors.Is(err, txnstate.ErrDuplicate) {
				w.t.Errorf("a message is committed a second time: %v", err)
			}
			w.must(w.commitAcks(map[*consumer]received{one: a, two: bc[1]}))
			two.close()
			w.consumer(topics[1], reading{subscription: "s"}).wants()
		})
	}
}

func TestAnAbortAtTheEndOfASealedSegmentBringsItsMessagesAgain(t *testing.T) {
	inWorld(t, withTransactions, func(w *world) {
		w.create(1)
		m, c := w.join("s", "one"), w.consumer(w.segment(0), reading{subscription: "s"})
		w.publish(w.segment(0), "a", "b")
		w.split(0)
		for i, message := range c.wants("a", "b") {
			id := w.begin()
			c.acknowledgeIn(id, message)
			m.wants("0")
			w.must(w.end(id, false))
			c.wants()
			brokertest.Elapse(11 * time.Second)
			if i == 0 { // the consumer has still to get to the second
				c.wants()
			}
		}
		w.must(w.commitAcks(map[*consumer]received{c: c.wants("a", "b")[1]}))
		m.wants("12")
	})
}

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) count(words string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), words)
}

func TestAConsumerThatHoldsUpItsStreamIsNamed(t *testing.T) {
	var log logBuffer
	inWorld(t, func(o *brokertest.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) }, func(w *world) {
		w.create(1)
		m, c := w.join("s", "one"), w.consumer(w.segment(0), reading{subscription: "s"})
		w.publish(w.segment(0), "a")
		w.split(0)
		got := c.wants("a")
		for want, pause := range []time.Duration{50 * time.Second, 3 * time.Minute} {
			brokertest.Elapse(pause)
			if n := log.count("consumers=[only-seg-0] unacknowledged=1"); n != want {
				w.t.Errorf("%d warnings, want %d", n, want)
			}
		}
		c.acknowledge(got)
		m.wants("12")
	})
}

func TestASubscriptionIsNotMovedUnderItsStreamConsumers(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create(1)
		w.setPolicies(func(p *policy.Policies) { p.Retention = &policy.Retention{Minutes: -1, MB: -1} })
		w.read(w.segment(0), "s", 0)
		w.split(0)
		c := w.consumer(w.segment(1), reading{subscription: "s"})
		if err := w.Scalable.Seek(w.t.Context(), w.name, "s", 0); !errors.Is(err, refusal.ErrInUse) {
			w.t.Errorf("with a consumer: %v", err)
		}
		c.close()
		w.must(w.Scalable.Seek(w.t.Context(), w.name, "s", 0))
	})
}

// latestOf asks for the last message as a checkpoint consumer does before it reads a segment from there.
func (w *world) latestOf(reader string, segment int64) int64 {
	p := w.connect()
	defer p.Conn.Close()
	cmd := brokertest.Subscribing{Topic: w.segment(segment), Name: reader, Id: 1, Transient: true}.Command(p.Id())
	cmd.Subscribe.ConsumerName = &reader
	cmd.Subscribe.StartMessageId = &pulsarpb.MessageIdData{LedgerId: new(uint64(math.MaxInt64)), EntryId: new(uint64(math.MaxInt64))}
	p.Lookup(w.segment(segment))
	p.Succeeds(cmd)
	p.Send(&pulsarpb.BaseCommand{
		Type:             pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID.Enum(),
		GetLastMessageId: &pulsarpb.CommandGetLastMessageId{ConsumerId: new(uint64(1)), RequestId: p.Id()},
	})
	return int64(p.Expect(pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID_RESPONSE).GetLastMessageIdResponse.LastMessageId.GetEntryId())
}

func TestACheckpointConsumerAtTheLatestMessageSkipsNothingAfterItHasJoined(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		wantLatest := func(reader string, segment, want int64) {
			w.t.Helper()
			if got := w.latestOf(reader, segment); got != want {
				w.t.Errorf("%s starts after the entry %d, want %d", reader, got, want)
			}
		}
		w.create(2)
		w.publish(w.segment(0), "before")
		w.publish(w.segment(1), "before")
		brokertest.Elapse(10 * time.Second)
		one := w.joinAs(pulsarpb.CommandScalableTopicSubscribe_CHECKPOINT, "g", "one")
		w.publish(w.segment(0), "while it subscribes")
		wantLatest("one-seg-0", 0, 1)
		two := w.joinAs(pulsarpb.CommandScalableTopicSubscribe_CHECKPOINT, "g", "two")
		one.wants("0")
		w.publish(w.segment(1), "for the other")
		w.must(two.Conn.Close())
		brokertest.Elapse(70 * time.Second)
		w.split(0)
		w.publish(w.segment(2), "in a child")
		one.wants("0123")
		wantLatest("one-seg-1", 1, 0)
		wantLatest("one-seg-2", 2, -1)
		wantLatest("alone-seg-2", 2, 0)
	})
}

func TestATopicThatAnotherClusterReplicatesIntoIsNotMigrated(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		ctx, partition := w.t.Context(), w.name.WithPartition(1)
		refused := func(when string) {
			w.t.Helper()
			if err := w.Scalable.Migrate(ctx, w.name, true); !errors.Is(err, catalog.ErrNotReplicable) {
				w.t.Fatalf("%s: %v", when, err)
			}
		}
		replicator := func() *brokertest.Peer {
			p := w.connect()
			p.Lookup(partition.String())
			p.Send(brokertest.ProducerCommand(partition.String(), 1, 1, naming.ReplicatorProducer("west", w.Options.ClusterName)))
			return p
		}
		w.must(w.Catalog.CreatePartitions(ctx, w.name, 2))
		for range 2 {
			p := replicator()
			p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
			w.crash()
			refused("while the replicator is away")
			p = replicator()
			p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
			w.must(w.Topics.Subscriptions.ResetSource(ctx, partition, "west"))
			refused("while it is connected")
			p.CloseProducer()
		}
		w.must(w.Scalable.Migrate(ctx, w.name, false))
		if got := replicator().Expect(pulsarpb.BaseCommand_ERROR).Error; !strings.Contains(got.GetMessage(), "geo-replicated") {
			w.t.Errorf("a later replicator gets %v", got)
		}
	})
}
