package model

import (
	"slices"
	"testing"
	"time"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/topics/layout"
	"geminga/rpc/pulsarpb"
)

const maxActiveSegments = 3

func TestRandomWithScalableTopic(t *testing.T) {
	inEachWorld(t, 2, func(w *world) {
		w.createScalable()
		for range stepsPerSeed {
			w.stepWithScalable()
		}
		w.finish()
		w.subscribeToScalable()
		for _, r := range w.Scalable.Readers {
			w.catchUp(r)
		}
	})
}

func (w *world) stepWithScalable() {
	t := w.Scalable
	switch n := w.random.IntN(100); {
	case n < 28:
		w.produceByPulsar(pick(w, w.activeSegments()...), nil, nil)
	case n < 34:
		if txn := w.newTransaction(); txn != nil {
			w.beginByPulsar(w.activeSegments(), txn)
		}
	case n < 40:
		w.endTransaction()
	case n < 49:
		w.splitOrMerge()
	case n < 65:
		w.readScalable()
	case n < 70:
		w.takeBreak()
	case n < 75:
		p := t.Partitions[pick(w, w.graph().Segments...).ID]
		pick(w, w.unload, w.unload, w.trim)(p)
	case n < 79:
		w.restart(!w.oneIn(3), w.kafka != nil)
	case n < 81:
		w.changePolicy(t)
	case n < 85:
		w.stepWithStore()
	default:
		w.step()
	}
}

// createScalable lets idle subscriptions expire, which must not happen in a scalable topic.
func (w *world) createScalable() {
	t, segments := &Topic{Name: brokertest.Parse(w.t, "scalable")}, 1+w.random.IntN(2)
	w.note("create a scalable topic with %d segments", segments)
	w.must(w.broker.Scalable.CreateAsAdmin(w.ctx(), t.Name, segments, nil))
	w.must(w.broker.Catalog.Policies.EditTopicPolicies(w.ctx(), t.Name, func(p *policy.Policies) {
		p.SubscriptionExpiration = new(int32(60))
	}))
	w.Scalable = t
	w.registerSchemas(t)
	w.addSegments()
}

func (w *world) graph() *layout.Record {
	graph, err := w.broker.Scalable.Record(w.ctx(), w.Scalable.Name)
	w.must(err)
	return graph
}

func (w *world) activeSegments() (active []*Partition) {
	for _, s := range w.graph().Active() {
		active = append(active, w.Scalable.Partitions[s.ID])
	}
	return active
}

func (w *world) addSegments() {
	for _, s := range w.graph().Segments {
		w.Scalable.SetSegment(s.ID, s.Start, s.End)
	}
}

func (w *world) splitOrMerge() {
	graph := w.graph()
	active := graph.Active()
	chosen := pick(w, active...)
	change, err := graph.Split(chosen.ID)
	if chosen.Start == chosen.End || len(active) == maxActiveSegments || len(active) > 1 && w.oneIn(2) {
		i := w.random.IntN(len(active) - 1)
		change, err = graph.Merge(active[i].ID, active[i+1].ID)
	}
	w.must(err)
	w.note("%v the segments %v", change.Kind, change.Parents)
	plan := func(*layout.Record) (*layout.Change, error) { return change, nil }
	w.must(w.broker.Scalable.Change(w.ctx(), w.Scalable.Name, plan))
	w.addSegments()
}

func (w *world) subscribeToScalable() {
	t := w.Scalable
	r := t.AddReader(Subscription)
	r.Stream = !w.oneIn(3)
	w.note("create the subscription %s; for a stream consumer: %t", r.Name, r.Stream)
	w.must(w.broker.Scalable.CreateSubscription(w.ctx(), t.Name, r.Name, !r.Stream))
	for _, p := range t.Partitions {
		r.Places[p.Index].BeginHolding(p, nil)
	}
	w.ApplyRules()
}

func (w *world) readScalable() {
	switch readers := w.Scalable.Readers; {
	case len(readers) == 0 || len(readers) < maxReaders && w.oneIn(8):
		w.subscribeToScalable()
	case w.oneIn(2):
		w.catchUp(pick(w, readers...))
	default:
		r := pick(w, readers...)
		w.readSegment(r, pick(w, w.segmentsOf(r)...), false)
	}
}

// catchUp reads until it is given no other segments. Only an open transaction may keep anything from it then.
func (w *world) catchUp(r *Reader) {
	var read []*Partition
	for {
		unread := slices.DeleteFunc(w.segmentsOf(r), func(p *Partition) bool { return slices.Contains(read, p) })
		if len(unread) == 0 {
			break
		}
		p := pick(w, unread...)
		w.readSegment(r, p, true)
		read = append(read, p)
	}
	if r.Stream && len(w.transactions) > 0 {
		return
	}
	for _, p := range w.Scalable.Partitions {
		w.Check(r, p, nil)
	}
}

// segmentsOf returns all segments for a queue consumer, and those that the broker assigns for a stream consumer.
func (w *world) segmentsOf(r *Reader) (segments []*Partition) {
	t := w.Scalable
	if !r.Stream {
		for _, s := range w.graph().Segments {
			segments = append(segments, t.Partitions[s.ID])
		}
		return segments
	}
	c := w.dialPulsar()
	defer hangUp(c.Conn)
	c.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE.Enum(),
		ScalableTopicSubscribe: &pulsarpb.CommandScalableTopicSubscribe{
			RequestId: c.Id(), Topic: new(t.Name.AsScalable()), Subscription: &r.Name, ConsumerName: new("only"),
			ConsumerId: new(uint64(1)), ConsumerType: pulsarpb.CommandScalableTopicSubscribe_STREAM.Enum(),
		},
	})
	joined := c.Expect(pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE_RESPONSE).ScalableTopicSubscribeResponse
	w.wantNoError(joined.Error, joined)
	assignment := joined.Assignment
	for cmd, _, err := c.FrameWithin(time.Second); err == nil; cmd, _, err = c.FrameWithin(time.Second) {
		if update := cmd.ScalableTopicAssignmentUpdate; update != nil {
			assignment = update.Assignment
		}
	}
	for _, s := range assignment.Segments {
		segments = append(segments, t.Partitions[s.GetSegmentId()])
	}
	return segments
}

// readSegment reads to the end, and acknowledges all entries or some. It asks for the latest message, as clients do by default.
func (w *world) readSegment(r *Reader, p *Partition, all bool) {
	if w.graph().Segment(int64(p.Index)) == nil {
		return // It has been pruned since it was assigned.
	}
	at, c := r.Places[p.Index], w.dialPulsar()
	defer hangUp(c.Conn)
	c.Subscribe(brokertest.Subscribing{Topic: p.Name.String(), Name: r.Name, Id: 1, Latest: true, Schema: w.ConsumerSchema()})
	entries := w.receiveAll(c)
	w.ApplyRules()
	got := w.Check(r, p, messagesOf(entries))
	if !all {
		entries = entries[:w.random.IntN(len(entries)+1)]
	}
	finished, kind := len(messagesOf(entries)), pulsarpb.CommandAck_Individual
	w.note("the subscription %s reads %v from %s, and acknowledges %d", r.Name, got, p.Name.Local, finished)
	if r.Stream {
		kind = pulsarpb.CommandAck_Cumulative
		w.CheckOrderOfKeys(r, p, got)
	}
	for _, e := range entries {
		c.Send(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_ACK.Enum(),
			Ack:  &pulsarpb.CommandAck{ConsumerId: new(uint64(1)), AckType: &kind, MessageId: e.ids},
		})
	}
	if finished > 0 {
		at.Next = max(at.Next, got[finished-1].Number+1)
		w.receiveAll(c) // A sealed segment says that it has ended.
	}
}
