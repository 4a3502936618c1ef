package pulsar

import (
	"sync"
	"sync/atomic"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// loopState is what the front end keeps for one I/O loop: what topics and subscriptions have left for the loop's connections,
// and buffers. Loop-owned, except out.
//
//	socket ◀─ one write ◀─ outbox.Run ◀─ posted once ◀─ Receipts, Deliver (executors)
type loopState struct {
	out outbox
	buf []byte // frames under construction

	// Decoded commands, reused.
	frame   protocol.Frame
	send    protocol.Send
	section entryformat.Section
	meta    entryformat.Metadata
	flow    protocol.Flow
	ack     protocol.Ack
	acks    ackPool
}

// maxKept bounds the capacity of slices that are kept for reuse.
const maxKept = 4096

// outbox holds what executors have for the connections of one loop. It is posted to the loop once for any number of additions.
//
// Receipts are written before close notices, so a client gets a producer's receipts before it learns that the producer is closed.
type outbox struct {
	loop    *eventloop.Loop
	traffic *traffic.Meter
	bytes   atomic.Int64 // of payloads in deliveries, until they are in buffers of connections
	mu      struct {
		sync.Mutex
		outboxItems
		posted bool
	}
	taken outboxItems
}

type outboxItems struct {
	receipts   blockList[receipt]
	deliveries blockList[delivery]
	closings   []closeNotice
}

func (s *Frontend) setUpOutbox(o *outbox) {
	o.traffic = s.opts.Traffic
	for _, items := range []*outboxItems{&o.mu.outboxItems, &o.taken} {
		items.receipts.free, items.deliveries.free = &s.receipts, &s.deliveries
	}
}

type receipt struct {
	c *conn
	topic.Receipt
}

type delivery struct {
	c          *conn
	consumer   *subscription.Consumer
	epoch      *uint64 // the consumer's when the entry was dispatched
	dispatched int64   // Unix nanoseconds; 0 when traces are off
	subscription.Delivery
}

type closeNotice struct {
	c    *conn
	what pulsarpb.BaseCommand_Type
	id   uint64
}

// unlock ends an addition, and posts the outbox unless it is posted already.
func (o *outbox) unlock() {
	post := !o.mu.posted
	o.mu.posted = true
	o.mu.Unlock()
	if post {
		o.loop.Post(o)
	}
}

// Run writes everything, on the loop.
func (o *outbox) Run() {
	o.mu.Lock()
	o.taken, o.mu.outboxItems = o.mu.outboxItems, o.taken
	o.mu.posted = false
	o.mu.Unlock()
	o.taken.receipts.drain(writeReceipts)
	o.taken.deliveries.drain(func(ds []delivery) {
		bytes := writeDeliveries(ds)
		o.bytes.Add(-bytes)
		o.traffic.Add(traffic.Consume, "", int(bytes))
	})
	for i := range o.taken.closings {
		c := &o.taken.closings[i]
		c.c.topicClosed(c.what, c.id)
	}
	clear(o.taken.closings)
	o.taken.closings = o.taken.closings[:0]
	if cap(o.taken.closings) > maxKept {
		o.taken.closings = nil
	}
}

// writeReceipts writes runs of receipts for one connection at a time.
func writeReceipts(rs []receipt) {
	for i := 0; i < len(rs); {
		c := rs[i].c
		st := c.state
		st.buf = st.buf[:0]
		first, bytes := i, int64(0)
		var p *producer
		for ; i < len(rs) && rs[i].c == c; i++ {
			r := &rs[i]
			bytes += int64(r.Size)
			if i == first || r.ProducerID != rs[i-1].ProducerID {
				p = c.producers[r.ProducerID]
			}
			if p != nil {
				p.Answered(st.out.loop.Now())
			}
			if r.Token != nil {
				c.traceReceipt(&r.Receipt)
			}
			if r.Err != nil {
				if !c.withholdsRefusal(p, &r.Receipt) {
					st.buf = appendRefusal(st.buf, &r.Receipt)
				}
				continue
			}
			if r.HighestSequenceID == replication.MarkerReceipt && r.Position == topic.NoPosition {
				r.Position = ledger.Position{} // Pulsar would log of each marker that it was dropped
			}
			st.buf = protocol.AppendSendReceipt(st.buf, &protocol.SendReceipt{
				ProducerID: r.ProducerID, SequenceID: r.SequenceID, HighestSequenceID: r.HighestSequenceID,
				Ledger: uint64(r.Position.Ledger), Entry: uint64(r.Position.Entry),
			})
		}
		c.Answered(i-first, bytes)
		c.write(st.buf)
	}
}

// writeDeliveries returns the bytes of the payloads.
func writeDeliveries(ds []delivery) (bytes int64) {
	for i := range ds {
		d := &ds[i]
		bytes += int64(len(d.Entry.Payload.Data))
		d.c.deliver(d)
		d.Entry.Payload.Release()
	}
	for i := range ds {
		if c := ds[i].c; i == 0 || ds[i-1].c != c {
			c.sink.resumeIfWritable()
		}
	}
	return bytes
}
