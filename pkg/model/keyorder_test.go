package model

import (
	"slices"

	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

const maxKeyConsumers = 3

// keyConsumer is a consumer of a Key_Shared subscription. It processes its messages in the order in which it has got them.
type keyConsumer struct {
	*brokertest.Peer
	queue []queuedEntry
}

type queuedEntry struct {
	ids     []*pulsarpb.MessageIdData
	records []*Record
}

func (c *keyConsumer) has(r *Record) bool {
	return slices.ContainsFunc(c.queue, func(e queuedEntry) bool { return slices.Contains(e.records, r) })
}

// keyRun is one run of a Key_Shared subscription's consumers in a partition.
type keyRun struct {
	*world
	reader    *Reader
	partition *Partition
	place     *Place
	consumers []*keyConsumer
}

// readByKey lets consumers join, work and leave. With toEnd they then process everything. Otherwise they leave batches of which
// only some messages are acknowledged to the next run, which may find another broker.
func (w *world) readByKey(t *Topic, r *Reader, toEnd bool) {
	for _, p := range t.Partitions {
		run := keyRun{world: w, reader: r, partition: p, place: r.Places[p.Index]}
		for range 1 + w.random.IntN(maxKeyConsumers) {
			run.join()
		}
		if !run.place.Holds {
			run.place.BeginHolding(p, nil)
		}
		for range w.random.IntN(6) {
			run.receive()
			run.step()
		}
		if toEnd {
			run.processAll()
		}
		for len(run.consumers) > 0 {
			run.leave(0)
		}
	}
}

func (k *keyRun) step() {
	i := k.random.IntN(len(k.consumers))
	switch c := k.consumers[i]; {
	case len(k.consumers) < maxKeyConsumers && k.oneIn(3):
		k.join()
	case len(k.consumers) > 1 && k.oneIn(4):
		k.leave(i)
	default:
		k.process(c, k.random.IntN(len(c.queue)+1))
	}
}

func (k *keyRun) join() {
	k.note("a consumer joins the Key_Shared subscription %s of %s", k.reader.Name, k.partition.Name.Local)
	c := &keyConsumer{Peer: k.dialPulsar()}
	c.Subscribe(brokertest.Subscribing{
		Topic: k.partition.Name.String(), Name: k.reader.Name, Id: 1, Kind: pulsarpb.CommandSubscribe_Key_Shared,
		Schema: k.ConsumerSchema(),
	})
	k.consumers = append(k.consumers, c)
}

func (k *keyRun) leave(i int) {
	k.note("its consumer %d leaves", i)
	hangUp(k.consumers[i].Conn)
	k.consumers = slices.Delete(k.consumers, i, i+1)
}

// process acknowledges the first entries in a consumer's queue.
func (k *keyRun) process(c *keyConsumer, n int) {
	for _, e := range c.queue[:n] {
		k.note("its consumer %d acknowledges %v", slices.Index(k.consumers, c), e.records)
		c.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
			ConsumerId: new(uint64(1)), AckType: pulsarpb.CommandAck_Individual.Enum(), MessageId: e.ids, RequestId: c.Id(),
		}})
		for _, r := range e.records {
			k.place.Finished[r] = true
		}
	}
	c.queue = c.queue[n:]
	k.receive()
}

// receive takes what the broker sends to each consumer.
func (k *keyRun) receive() {
	for i, c := range k.consumers {
		entries := k.receiveAll(c.Peer)
		k.ApplyRules()
		for _, e := range entries {
			c.queue = append(c.queue, queuedEntry{ids: e.ids})
			last := &c.queue[len(c.queue)-1]
			for _, d := range e.messages {
				r := k.Identify(k.reader, k.partition, d)
				k.note("its consumer %d gets %v", i, r)
				k.checkTurn(c, r)
				last.records = append(last.records, r)
			}
		}
	}
}

// checkTurn wants every earlier record with the same key to be processed, or in front of this one in the same queue.
func (k *keyRun) checkTurn(c *keyConsumer, r *Record) {
	if k.place.Finished[r] || slices.ContainsFunc(k.consumers, func(other *keyConsumer) bool { return other.has(r) }) {
		k.t.Fatalf("the Key_Shared subscription %s got %v twice", k.reader.Name, r)
	}
	for _, earlier := range k.partition.Records[:r.Number] {
		if r.Key != "" && earlier.Key == r.Key && k.isDue(earlier) && !c.has(earlier) {
			k.t.Fatalf("in the Key_Shared subscription %s, %v overtakes %v", k.reader.Name, r, earlier)
		}
	}
}

func (k *keyRun) isDue(r *Record) bool {
	return !k.place.Finished[r] && k.reader.IsOwed(k.partition, r)
}

// processAll ends with one consumer, since a chunk whose message is incomplete holds its key until its consumer leaves.
func (k *keyRun) processAll() {
	k.receive()
	for {
		if i := slices.IndexFunc(k.consumers, func(c *keyConsumer) bool { return len(c.queue) > 0 }); i >= 0 {
			k.process(k.consumers[i], len(k.consumers[i].queue))
			continue
		}
		if len(k.consumers) == 1 {
			break
		}
		k.leave(0)
		k.receive()
	}
	for _, r := range k.partition.Records {
		if r.Is(Open) {
			return
		}
		if k.isDue(r) {
			k.t.Fatalf("the Key_Shared subscription %s misses %v of %s", k.reader.Name, r, k.partition.Name.Local)
		}
	}
}
