package serving_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

// resubscribe connects a consumer of the durable subscription that has no permits yet.
func (c *compactedTopic) resubscribe(kind pulsarpb.CommandSubscribe_SubType) *brokertest.Peer {
	p := c.Join()
	cmd := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "durable-true", Id: 1, Kind: kind}.Command(p.Id())
	cmd.Subscribe.ReadCompacted = new(true)
	p.Succeeds(cmd)
	return p
}

func hangUp(p *brokertest.Peer) {
	_ = p.Conn.Close()
	synctest.Wait()
}

// getsAtLeast expects the messages from an entry on, in order. Earlier ones may come too.
func (c *compactedTopic) getsAtLeast(from int) {
	p := c.consumer(true)
	defer hangUp(p)
	for _, want := range slices.CompactFunc(slices.Clone(c.want), func(a, b keyValue) bool { return a.number == b.number }) {
		for got := -1; want.number >= from && got != want.number; {
			m := p.Expect(pulsarpb.BaseCommand_MESSAGE)
			p.Flow(1, 10)
			if got = c.numbers[idText(m.Message.MessageId)]; got > want.number {
				c.T.Fatalf("entry %d is lost: %d came", want.number, got)
			}
		}
	}
}

// afterDelivery runs a test, for each place where messages can be, when all have been delivered and none is acknowledged.
func afterDelivery(t *testing.T, test func(*compactedTopic, []*pulsarpb.MessageIdData)) {
	for _, place := range []string{"log", "both", "compacted ledger"} {
		t.Run(place, func(t *testing.T) {
			onCompactedTopic(t, 0, 1<<40, func(c *compactedTopic) {
				if place == "both" {
					hangUp(c.resubscribe(pulsarpb.CommandSubscribe_Exclusive))
				}
				for range 30 {
					c.publishSome()
				}
				if place != "log" {
					c.compact()
				}
				p := c.consumer(true)
				ids := c.gets(p, 0)
				hangUp(p)
				test(c, ids)
			})
		})
	}
}

// Clients send the acknowledgements that they have gathered as soon as they are connected again.
func TestAckBeforeRedeliveryTakesNoOtherMessage(t *testing.T) {
	for n := range 16 {
		kind := []pulsarpb.CommandSubscribe_SubType{pulsarpb.CommandSubscribe_Exclusive, pulsarpb.CommandSubscribe_Failover}[n&1]
		how, part, moved := pulsarpb.CommandAck_AckType(n>>1&1), n&4 != 0, n&8 != 0
		t.Run(fmt.Sprintf("%v,%v,part=%t,moved=%t", kind, how, part, moved), func(t *testing.T) {
			afterDelivery(t, func(c *compactedTopic, ids []*pulsarpb.MessageIdData) {
				from := c.numbers[idText(ids[0])] + 1
				if part {
					from, ids[0].AckSet = 0, []int64{0b1111}
				}
				if moved {
					c.reopen()
				}
				p := c.resubscribe(kind)
				p.Ack(1, how, ids[0])
				hangUp(p)
				c.getsAtLeast(from)
			})
		})
	}
}

// The same for a message of the log, while those before it are only in the compacted ledger.
func TestAckOfLastMessageKeepsCompactedOnes(t *testing.T) {
	afterDelivery(t, func(c *compactedTopic, ids []*pulsarpb.MessageIdData) {
		p, last := c.resubscribe(pulsarpb.CommandSubscribe_Failover), ids[len(ids)-1]
		p.Ack(1, pulsarpb.CommandAck_Individual, last)
		hangUp(p)
		c.want = slices.DeleteFunc(c.want, func(kv keyValue) bool { return kv.number == c.numbers[idText(last)] })
		c.getsAtLeast(0)
	})
}

func TestAdminTakesNoOtherCompactedMessage(t *testing.T) {
	afterDelivery(t, func(c *compactedTopic, _ []*pulsarpb.MessageIdData) {
		brokertest.Steps(c.T, c.Broker.Services().Subscriptions.Skip(c.T.Context(), c.name, "durable-true", 0), nil)
		c.getsAtLeast(0)
	})
	for _, move := range []string{"expire", "reset"} {
		afterDelivery(t, func(c *compactedTopic, ids []*pulsarpb.MessageIdData) {
			d, first := c.Broker.Services(), c.numbers[idText(ids[2])]
			at := serving.MessagePosition{
				MessageID: serving.MessageID{int64(ids[2].GetLedgerId()), int64(ids[2].GetEntryId())}, BatchIndex: -1,
			}
			do := d.Subscriptions.Reset
			if move == "expire" {
				do, first = d.Subscriptions.ExpireTo, first+1
			}
			brokertest.Steps(c.T, do(c.T.Context(), c.name, "durable-true", at), nil)
			c.reopen()
			p := c.consumer(true)
			defer hangUp(p)
			c.gets(p, first)
		})
	}
}

// The place is in a batch that only the compacted ledger has, so nothing says how many messages follow it there.
func TestAdminKeepsRestOfCompactedBatch(t *testing.T) {
	afterDelivery(t, func(c *compactedTopic, ids []*pulsarpb.MessageIdData) {
		i := 0
		for c.want[i].number != c.want[i+1].number {
			i++
		}
		batch := c.want[i].number
		id := ids[slices.IndexFunc(ids, func(id *pulsarpb.MessageIdData) bool { return c.numbers[idText(id)] == batch })]
		at := serving.MessagePosition{MessageID: serving.MessageID{int64(id.GetLedgerId()), int64(id.GetEntryId())}, Excluded: true}
		brokertest.Steps(c.T, c.Broker.Services().Subscriptions.Reset(c.T.Context(), c.name, "durable-true", at), nil)
		c.getsAtLeast(batch)
	})
}

// Whichever of the last entries are acknowledged, the replaced values between them do not come back.
func TestReplacedValuesStayAway(t *testing.T) {
	for seed := range uint64(4) {
		onCompactedTopic(t, seed, 1<<40, func(c *compactedTopic) {
			hangUp(c.resubscribe(pulsarpb.CommandSubscribe_Exclusive))
			for range 40 {
				c.publishSome()
			}
			for c.compact(); len(c.want) > 0; {
				p := c.consumer(true)
				ids := c.gets(p, 0)
				last := ids[len(ids)-1]
				p.Ack(1, pulsarpb.CommandAck_Individual, last)
				c.want = slices.DeleteFunc(c.want, func(kv keyValue) bool { return kv.number == c.numbers[idText(last)] })
				hangUp(p)
			}
		})
	}
}

// Without the compacted ledger a consumer goes on in the log behind the last entry that it got, not the last that was read.
func TestCompactedLedgerDeletedUnderConsumer(t *testing.T) {
	for permits := range uint32(8) {
		onCompactedTopic(t, 0, 1<<40, func(c *compactedTopic) {
			p := c.resubscribe(pulsarpb.CommandSubscribe_Exclusive)
			defer hangUp(p)
			_ = p.Conn.SetDeadline(time.Now().Add(time.Hour))
			for range 12 {
				c.publishSome()
			}
			c.compact()
			c.publishSome()
			p.Flow(1, 1+permits)
			synctest.Wait()
			brokertest.Steps(c.T, c.Broker.Services().Subscriptions.DeleteSubscription(c.T.Context(), c.name, "__compaction", false), nil)
			p.Flow(1, 1000)
			for got := -1; got < 12; {
				got = c.numbers[idText(p.Expect(pulsarpb.BaseCommand_MESSAGE).Message.MessageId)]
				c.want = slices.DeleteFunc(c.want, func(kv keyValue) bool { return kv.number == got })
			}
			if len(c.want) > 0 {
				t.Errorf("%d permits: lost %v", 1+permits, c.want)
			}
		})
	}
}
