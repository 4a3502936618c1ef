package scalable_test

import (
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/topics/layout"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
	"geminga/rpc/pulsarpb"
)

// What the V5 client does on one segment.

type metadataOf = pulsarpb.MessageMetadata

// sent is a message to publish.
type sent struct {
	body string
	meta *metadataOf
}

func keyed(key, body string) sent { return sent{body, &metadataOf{PartitionKey: &key}} }

func delayed(m sent) sent {
	m.meta.DeliverAtTime = new(time.Now().Add(time.Hour).UnixMilli())
	return m
}

// chunk is one of two chunks of the message uuid.
func chunk(uuid string, id int32, m sent) sent {
	m.meta.Uuid, m.meta.ChunkId, m.meta.NumChunksFromMsg, m.meta.TotalChunkMsgSize = &uuid, &id, new(int32(2)), new(int32(100))
	return m
}

func (w *world) send(topic string, messages ...sent) {
	w.t.Helper()
	p := w.connect()
	defer p.Conn.Close()
	p.Producer(topic, 1, "")
	for i, m := range messages {
		p.Write(brokertest.FrameWith(w.t, 1, uint64(i), m.meta, m.body))
		p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
	}
}

// reading says how a stream consumer subscribes.
type reading struct {
	subscription string
	compacted    bool // from the earliest message on
	buckets      bool // as one of those that share a segment
}

type received struct {
	body string
	id   *pulsarpb.MessageIdData
}

type consumer struct {
	*brokertest.Peer
	reading
	w     *world
	topic string
	begun map[string]bool // chunked messages
}

func (w *world) subscribeCommand(p *brokertest.Peer, topic string, r reading) *pulsarpb.BaseCommand {
	cmd := brokertest.Subscribing{Topic: topic, Name: r.subscription, Id: 1, Latest: !r.compacted}.Command(p.Id())
	cmd.Subscribe.ReadCompacted, cmd.Subscribe.ConsumerName = &r.compacted, new("only-seg-0")
	if !r.buckets {
		return cmd
	}
	segment, _ := w.record().Find(brokertest.Parse(w.t, topic))
	meta := &pulsarpb.KeySharedMeta{KeySharedMode: pulsarpb.KeySharedMode_STICKY.Enum(), EntryBucketDispatch: new(true)}
	for i := range segment.Buckets {
		meta.HashRanges = append(meta.HashRanges, &pulsarpb.IntRange{
			Start: new(int32(segment.BucketStart(i))), End: new(int32(segment.BucketStart(i+1) - 1)),
		})
	}
	cmd.Subscribe.SubType, cmd.Subscribe.KeySharedMeta = pulsarpb.CommandSubscribe_Key_Shared.Enum(), meta
	return cmd
}

func (w *world) consumer(topic string, r reading) *consumer {
	w.t.Helper()
	c := &consumer{Peer: w.connect(), reading: r, w: w, topic: topic, begun: map[string]bool{}}
	c.Lookup(topic)
	c.Succeeds(w.subscribeCommand(c.Peer, topic, r))
	c.Flow(1, 10_000)
	return c
}

// receive returns what comes within a moment. Like a client, it keeps incomplete chunked messages from the application.
func (c *consumer) receive() (all []received) {
	for cmd, payload, err := c.FrameWithin(quiet); err == nil; cmd, payload, err = c.FrameWithin(quiet) {
		if cmd.Message == nil {
			continue
		}
		var section entryformat.Section
		var meta entryformat.Metadata
		c.w.must(section.Parse(payload))
		c.w.must(meta.Parse(section.Metadata))
		if meta.Chunks > 1 && meta.ChunkID == 0 {
			c.begun[string(meta.UUID)] = true
		} else if meta.Chunks <= 1 || c.begun[string(meta.UUID)] {
			all = append(all, received{string(section.Body), cmd.Message.MessageId})
		}
	}
	return all
}

func (c *consumer) wants(want ...string) []received {
	c.T.Helper()
	all := c.receive()
	var got []string
	for _, m := range all {
		got = append(got, m.body)
	}
	if !slices.Equal(got, want) {
		c.T.Fatalf("%s gets %q from %s, want %q", c.subscription, got, c.topic, want)
	}
	return all
}

func (c *consumer) acknowledge(messages []received) {
	kind := pulsarpb.CommandAck_Cumulative
	if c.buckets {
		kind = pulsarpb.CommandAck_Individual
	}
	for _, m := range messages {
		c.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
			ConsumerId: new(uint64(1)), AckType: &kind, MessageId: []*pulsarpb.MessageIdData{m.id},
		}})
	}
}

// close stays for as long as the broker may take to see that a sealed segment is drained.
func (c *consumer) close() {
	for _, _, err := c.FrameWithin(3 * quiet); err == nil; {
		_, _, err = c.FrameWithin(3 * quiet)
	}
	c.w.must(c.Conn.Close())
	synctest.Wait()
}

func withTransactions(o *brokertest.Options) {
	o.Transactions.Enabled, o.Transactions.AdoptInterval = true, time.Hour
}

func (w *world) begin() txn.ID {
	w.t.Helper()
	id, err := w.Transactions.Begin(w.t.Context(), txnstate.Caller{}, 0, time.Minute)
	w.must(err)
	return id
}

func (w *world) addTo(id txn.ID, p txnstate.Participant) {
	w.t.Helper()
	w.must(w.Transactions.Add(w.t.Context(), txnstate.Caller{}, id, []txnstate.Member{{Participant: p}}))
}

func (w *world) end(id txn.ID, commit bool) error {
	return w.Transactions.End(w.t.Context(), txnstate.Caller{}, id, commit)
}

// acknowledgeIn acknowledges cumulatively in a transaction, and returns the broker's refusal.
func (c *consumer) acknowledgeIn(id txn.ID, m received) string {
	c.T.Helper()
	c.w.addTo(id, txnstate.Participant{Kind: txnstate.Subscription, Topic: c.topic, Name: c.subscription})
	c.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
		ConsumerId: new(uint64(1)), AckType: pulsarpb.CommandAck_Cumulative.Enum(), MessageId: []*pulsarpb.MessageIdData{m.id},
		RequestId: c.Id(), TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least,
	}})
	for {
		cmd, _, err := c.Frame()
		c.w.must(err)
		if cmd.AckResponse != nil {
			return cmd.AckResponse.GetMessage()
		}
	}
}

// commitAcks acknowledges the latest message of each segment in one transaction, as the V5 client does.
func (w *world) commitAcks(latest map[*consumer]received) error {
	id := w.begin()
	for c, m := range latest {
		if refusal := c.acknowledgeIn(id, m); refusal != "" {
			return fmt.Errorf("%q of %s: %s", m.body, c.topic, refusal)
		}
	}
	return w.end(id, true)
}

// compactedOnly makes a topic keep its messages in compacted form, and its log only for subscriptions.
func compactedOnly(p *policy.Policies) {
	p.CompactionThreshold, p.Retention = new(int64(1<<30)), &policy.Retention{}
}

// compactAndTrim removes from a topic's log all that no subscription needs.
func (w *world) compactAndTrim(topic string) {
	w.t.Helper()
	ctx, name := w.t.Context(), brokertest.Parse(w.t, topic)
	w.must(w.Topics.Admin.Compact(ctx, name))
	brokertest.Elapse(time.Second)
	w.must(w.Topics.Admin.Unload(ctx, name))
	w.must(w.Topics.Admin.Trim(ctx, name))
}

// keysOf returns the keys that a segment takes. The client routes keys, so any fixed hash will do.
func keysOf(s layout.Segment) (its []int) {
	for key := range keys {
		if hash := key*layout.Hashes/keys + 77; s.Start <= hash && hash <= s.End {
			its = append(its, key)
		}
	}
	return its
}
