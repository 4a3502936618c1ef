package pulsar

import (
	"sync/atomic"

	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// sink is a connection as topics and subscriptions see it: topic.SharedSink. Its methods are called on executors.
type sink struct {
	c       *conn
	queued  atomic.Int64 // payload bytes in the outbox
	full    atomic.Bool  // the socket's outbound buffer is above its high-water mark
	waiting waitingConsumers
}

// maxQueued is how many payload bytes may wait in the outbox.
const maxQueued = 256 << 10

// Receipts implements topic.Sink.
func (s *sink) Receipts(rs []topic.Receipt) {
	o := &s.c.state.out
	o.mu.Lock()
	for i := range rs {
		*o.mu.receipts.add() = receipt{s.c, rs[i]}
	}
	o.unlock()
}

// Deliver implements topic.Sink.
func (s *sink) Deliver(consumer *subscription.Consumer, ds []subscription.Delivery) {
	if s.c.Gone() {
		for i := range ds {
			ds[i].Entry.Payload.Release()
		}
		return
	}
	bytes, epoch, now := 0, consumer.Epoch(), s.c.server.opts.Tracer.Now()
	o := &s.c.state.out
	o.mu.Lock()
	for i := range ds {
		bytes += len(ds[i].Entry.Payload.Data)
		*o.mu.deliveries.add() = delivery{s.c, consumer, epoch, now, ds[i]}
	}
	s.queued.Add(int64(bytes))
	o.bytes.Add(int64(bytes))
	o.unlock()
}

// CloseProducer implements topic.Sink.
func (s *sink) CloseProducer(id uint64) { s.close(pulsarpb.BaseCommand_CLOSE_PRODUCER, id) }

// CloseConsumer implements topic.Sink.
func (s *sink) CloseConsumer(id uint64) { s.close(pulsarpb.BaseCommand_CLOSE_CONSUMER, id) }

func (s *sink) close(what pulsarpb.BaseCommand_Type, id uint64) {
	o := &s.c.state.out
	o.mu.Lock()
	o.mu.closings = append(o.mu.closings, closeNotice{s.c, what, id})
	o.unlock()
}

// ActiveChanged implements topic.Sink. It is posted as the answer to the SUBSCRIBE was, and so comes after it.
func (s *sink) ActiveChanged(consumer *subscription.Consumer, active bool) {
	s.c.Post(func() { s.c.activeChanged(consumer, active) })
}

// ReachedEnd implements topic.Sink.
func (s *sink) ReachedEnd(consumer *subscription.Consumer) {
	s.c.Post(func() { s.c.reachedEnd(consumer) })
}

// minRoom is what a connection gets at a time, once it has read everything, while its loop's output budget is used up.
const minRoom = 32 << 10

// Room implements topic.Sink.
func (s *sink) Room() int {
	queued := s.queued.Load()
	if queued >= maxQueued || s.full.Load() || s.c.Gone() {
		return 0
	}
	st := s.c.state
	room := st.out.loop.OutboundRoom() - st.out.bytes.Load()
	switch {
	case room > minRoom:
		return int(room)
	case queued > 0:
		return 0
	}
	return minRoom
}
