package serving_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/seeds"
	"geminga/rpc/pulsarpb"
)

type keyValue struct {
	key, value string // no value: a tombstone
	number     int    // of the entry
}

// compactedTopic is a topic beside a model of what a consumer that reads compacted gets.
type compactedTopic struct {
	*brokertest.Stage
	rnd     *rand.Rand
	name    naming.TopicName
	want    []keyValue
	numbers map[string]int // by message id
	acked   int            // entries before this number, by the subscription "durable"
}

func idText(id *pulsarpb.MessageIdData) string { return fmt.Sprint(id.GetLedgerId(), id.GetEntryId()) }

func (c *compactedTopic) publishSome() {
	time.Sleep(time.Millisecond) // else no ledger gets old enough to be closed, and none is trimmed
	number, size := len(c.numbers), c.rnd.IntN(5)
	meta, body := &pulsarpb.MessageMetadata{Compression: pulsarpb.CompressionType(c.rnd.IntN(5)).Enum()}, []byte{}
	for i := range max(1, size) {
		kv := keyValue{fmt.Sprint("k", c.rnd.IntN(30)), fmt.Sprint(number, i), number}
		if c.rnd.IntN(5) == 0 {
			kv.value = ""
		}
		c.want, meta.PartitionKey = append(c.want, kv), &kv.key
		if size > 0 {
			head, _ := proto.Marshal(&pulsarpb.SingleMessageMetadata{PartitionKey: &kv.key, PayloadSize: new(int32(len(kv.value)))})
			meta.NumMessagesInBatch, body = new(int32(size)), append(binary.BigEndian.AppendUint32(body, uint32(len(head))), head...)
		}
		body = append(body, kv.value...)
	}
	meta.UncompressedSize = new(uint32(len(body)))
	body, err := entryformat.Compress(meta.GetCompression(), body)
	brokertest.Steps(c.T, err, nil)
	c.Write(brokertest.FrameWith(c.T, 1, uint64(number), meta, string(body)))
	c.numbers[idText(c.Expect(pulsarpb.BaseCommand_SEND_RECEIPT).SendReceipt.MessageId)] = number
}

func (c *compactedTopic) compacted() {
	latest := map[string]keyValue{}
	for _, kv := range c.want {
		latest[kv.key] = kv
	}
	c.want = slices.DeleteFunc(c.want, func(kv keyValue) bool { return kv.value == "" || latest[kv.key] != kv })
}

func (c *compactedTopic) compact() {
	brokertest.Steps(c.T, c.Broker.Services().Topics.Compact(c.T.Context(), c.name), nil)
	brokertest.Elapse(3 * time.Second)
	c.compacted()
}

func (c *compactedTopic) reopen() {
	brokertest.Steps(c.T, c.Broker.Services().Topics.Unload(c.T.Context(), c.name), nil)
	c.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
	c.Producer(brokertest.Name(1), 1, "")
}

func (c *compactedTopic) consumer(durable bool) *brokertest.Peer {
	p := c.Join()
	_ = p.Conn.SetDeadline(time.Now().Add(time.Hour))
	cmd := brokertest.Subscribing{
		Topic: brokertest.Name(1), Name: fmt.Sprint("durable-", durable), Id: 1, Transient: !durable,
	}.Command(p.Id())
	cmd.Subscribe.ReadCompacted = new(true)
	p.Succeeds(cmd)
	p.Flow(1, 3)
	return p
}

// next receives an entry, and gives its permits back.
func (c *compactedTopic) next(p *brokertest.Peer) (id *pulsarpb.MessageIdData, kvs []keyValue) {
	cmd, payload := p.ExpectPayload(pulsarpb.BaseCommand_MESSAGE)
	var section entryformat.Section
	var meta entryformat.Metadata
	brokertest.Steps(c.T, section.Parse(payload), nil, section.Verify(), nil, meta.Parse(section.Metadata), nil)
	body, err := entryformat.Decompress(meta.Compression, section.Body, meta.UncompressedSize)
	brokertest.Steps(c.T, err, nil)
	p.Flow(1, uint32(meta.NumMessages))
	id = cmd.Message.MessageId
	if !meta.Batch {
		return id, []keyValue{{string(meta.PartitionKey), string(body), c.numbers[idText(id)]}}
	}
	for i := range meta.NumMessages {
		var single pulsarpb.SingleMessageMetadata
		head := 4 + int32(binary.BigEndian.Uint32(body))
		brokertest.Steps(c.T, proto.Unmarshal(body[4:head], &single), nil)
		if set := cmd.Message.AckSet; set != nil && (set[0]>>i&1 == 0) != single.GetCompactedOut() {
			c.T.Fatalf("message %d of %v has the ack set %b", i, id, set)
		}
		if !single.GetCompactedOut() {
			kvs = append(kvs, keyValue{single.GetPartitionKey(), string(body[head : head+single.GetPayloadSize()]), c.numbers[idText(id)]})
		}
		body = body[head+single.GetPayloadSize():]
	}
	return id, kvs
}

// gets expects exactly the messages from an entry on.
func (c *compactedTopic) gets(p *brokertest.Peer, from int) (ids []*pulsarpb.MessageIdData) {
	want := slices.DeleteFunc(slices.Clone(c.want), func(kv keyValue) bool { return kv.number < from })
	for len(want) > 0 {
		id, got := c.next(p)
		if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
			c.T.Fatalf("got %v, want %v", got, want)
		}
		ids, want = append(ids, id), want[len(got):]
	}
	p.HearsNothing()
	return ids
}

func (c *compactedTopic) read() {
	p := c.consumer(false)
	defer p.Conn.Close()
	ids := c.gets(p, 0)
	p.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID.Enum(), GetLastMessageId: &pulsarpb.CommandGetLastMessageId{
			ConsumerId: new(uint64(1)), RequestId: p.Id(),
		},
	})
	last := p.Expect(pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID_RESPONSE).GetLastMessageIdResponse.LastMessageId
	if n := len(ids); n == 0 && int64(last.GetEntryId()) != -1 || n > 0 && idText(last) != idText(ids[n-1]) {
		c.T.Fatalf("the last message is said to be %v, after %v", last, ids)
	}
}

// consume gets everything that is not acknowledged, and acknowledges the first of it, in any order or at once.
func (c *compactedTopic) consume(most int) {
	p := c.consumer(true)
	defer p.Conn.Close()
	ids := c.gets(p, c.acked)
	if ids = ids[:min(most, len(ids))]; len(ids) == 0 {
		return
	}
	c.acked = c.numbers[idText(ids[len(ids)-1])] + 1
	if c.rnd.IntN(2) == 0 {
		p.Ack(1, pulsarpb.CommandAck_Cumulative, ids[len(ids)-1])
		return
	}
	for _, i := range c.rnd.Perm(len(ids)) {
		p.Ack(1, pulsarpb.CommandAck_Individual, ids[i])
	}
}

func onCompactedTopic(t *testing.T, seed uint64, threshold int64, test func(*compactedTopic)) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Ledger.MaxEntriesPerLedger, o.Ledger.MinRolloverTime, o.Ledger.RetentionTime = 5, time.Nanosecond, 0
		o.Compaction.Check, o.Rules.DeleteInactive, o.Topic.AppendIndex = time.Minute, true, seed%2 == 1
	}, func(g *brokertest.Stage) {
		setPolicies(g, policy.Policies{CompactionThreshold: &threshold})
		test(&compactedTopic{
			Stage: g, rnd: rand.New(rand.NewPCG(seed, 0)), name: brokertest.Parse(t, brokertest.Name(1)), numbers: map[string]int{},
		})
	})
}

// Whatever is trimmed, reopened or acknowledged in between, consumers get the latest value of each key and all that came later.
func TestRandomCompaction(t *testing.T) {
	for seed := range seeds.Share(uint64(8)) {
		onCompactedTopic(t, seed, 1<<40, func(c *compactedTopic) {
			c.Broker.Topics.KeysPerRound(int(seed % 3 * 4))
			for step := range 200 {
				switch n := c.rnd.IntN(20); {
				case n == 0:
					c.compact()
				case n == 1:
					c.reopen()
				case n == 2:
					c.read()
				case n < 6 && step > 100:
					c.consume(c.rnd.IntN(6))
				default:
					c.publishSome()
				}
				synctest.Wait()
			}
			c.compact()
			c.consume(1000)
			brokertest.Elapse(5 * time.Second)
			st, err := c.Broker.Services().Topics.TopicStats(c.T.Context(), c.name)
			if err != nil || st.MsgBacklog != 0 || st.Ledger.Ledgers > 2 || st.Compaction.Failed > 0 {
				t.Errorf("seed %d: backlog %d, %+v, %+v, %v", seed, st.MsgBacklog, st.Ledger, st.Compaction, err)
			}
			brokertest.Steps(c.T, c.Broker.Services().Topics.DeleteTopic(c.T.Context(), c.name, true), nil)
			synctest.Wait()
			brokertest.NothingLeft(c.T, c.Cluster)
		})
	}
}

// The threshold compacts by itself, the result outlasts inactivity, and truncation removes it.
func TestCompactionThreshold(t *testing.T) {
	onCompactedTopic(t, 0, 2000, func(c *compactedTopic) {
		for n := range 100 {
			c.publishSome()
			if n == 12 {
				brokertest.Elapse(time.Hour)
				c.read()
			}
		}
		c.CloseProducer()
		brokertest.Elapse(time.Hour)
		c.compacted()
		c.read()
		brokertest.Steps(c.T, c.Broker.Services().Topics.Truncate(c.T.Context(), c.name), nil)
		c.want = nil
		c.read()
	})
}

// A slow reader whose place is compacted and trimmed away still learns the latest value of each key.
func TestReaderOvertakenByCompaction(t *testing.T) {
	onCompactedTopic(t, 0, 1<<40, func(c *compactedTopic) {
		p, table := c.consumer(false), map[string]keyValue{}
		for range 3 {
			for range 40 {
				c.publishSome()
			}
			c.compact()
			for range 3 {
				_, kvs := c.next(p)
				for _, kv := range kvs {
					table[kv.key] = kv
				}
			}
		}
		for last := c.want[len(c.want)-1]; table[last.key] != last; {
			_, kvs := c.next(p)
			for _, kv := range kvs {
				table[kv.key] = kv
			}
		}
		for _, kv := range c.want {
			if table[kv.key] != kv {
				t.Errorf("%v is not in %v", kv, slices.Collect(maps.Values(table)))
			}
		}
	})
}
