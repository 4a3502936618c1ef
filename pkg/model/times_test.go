package model

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

// Kafka's clients search by a record's timestamp, which for Pulsar's message is its event time, or else its publish time. Pulsar's
// clients search by the publish time, which for Kafka's record is when it was stored. Neither ascends.

// applicationTime returns a time that an application gives to a record.
func (w *world) applicationTime() int64 {
	return time.Now().Add(pick(w, 0, 0, time.Millisecond, 7*time.Millisecond, 40*time.Minute, -3*time.Hour)).UnixMilli()
}

// producerTime returns the time on a producer's clock.
func (w *world) producerTime() int64 {
	return time.Now().Add(pick(w, 0, 0, 0, -5*time.Second, 5*time.Second)).UnixMilli()
}

// stamp gives a message of Pulsar's its times, and returns its event time if it has one.
func (w *world) stamp(r *Record, published int64) (eventTime *uint64) {
	r.Published, r.Timestamp = published, published
	if w.oneIn(3) {
		return nil
	}
	r.Timestamp = w.applicationTime()
	return new(uint64(r.Timestamp))
}

// searchTime has a new reader begin at about the time of some record.
func (w *world) searchTime(p *Partition) {
	if len(p.Records) == 0 {
		return
	}
	if w.kafka != nil && !w.oneIn(3) {
		w.searchByKafka(p, pick(w, p.Records...).Timestamp+pick[int64](w, 0, 0, 1))
	} else {
		w.searchByPulsar(p, pick(w, p.Records...).Published+pick[int64](w, 0, 0, 1))
	}
}

func (w *world) searchByKafka(p *Partition, millis int64) {
	c := w.dialKafka()
	defer hangUp(c.Conn)
	req := &kmsg.ListOffsetsRequest{Version: 7, IsolationLevel: 1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: p.Topic.Name.Local, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.Index, Timestamp: millis}}},
	}}
	resp := call(w, c, req, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	found := resp.Topics[0].Partitions[0]
	w.note("search %s for the timestamp %d, and find the offset %d", p.Name.Local, millis, found.Offset)
	var got []Delivered
	if found.Offset >= 0 {
		got = w.fetchToEnd(c, p, found.Offset)
	}
	w.Check(Searcher(OwnOffsets, p, func(r *Record) bool { return r.Timestamp >= millis }), p, got)
	if r := p.ByOffset[found.Offset]; r != nil && (r.Timestamp < millis || r.Timestamp != found.Timestamp) {
		w.t.Fatalf("a search for %d finds %v with the timestamp %d, and is told %d", millis, r, r.Timestamp, found.Timestamp)
	}
}

func (w *world) searchByPulsar(p *Partition, millis int64) {
	w.note("seek %s to the publish time %d", p.Name.Local, millis)
	c := w.dialPulsar()
	defer hangUp(c.Conn)
	subscribing := brokertest.Subscribing{Topic: p.Name.String(), Name: "search", Id: 1, Latest: true, Schema: w.ConsumerSchema()}
	c.Subscribe(subscribing)
	c.Succeeds(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SEEK.Enum(), Seek: &pulsarpb.CommandSeek{
		ConsumerId: &subscribing.Id, RequestId: c.Id(), MessagePublishTime: new(uint64(millis)),
	}})
	c.Subscribe(subscribing)
	got := messagesOf(w.receiveAll(c))
	r := Searcher(Subscription, p, func(r *Record) bool { return r.Published >= millis })
	// An older message whose first chunk lies before the start is not owed, although its last chunk comes later.
	maps.DeleteFunc(r.Places[p.Index].Held, func(held *Record, _ bool) bool { return held.Chunked && held.Published < millis })
	w.Check(r, p, got)
	c.Succeeds(&pulsarpb.BaseCommand{
		Type:        pulsarpb.BaseCommand_UNSUBSCRIBE.Enum(),
		Unsubscribe: &pulsarpb.CommandUnsubscribe{ConsumerId: &subscribing.Id, RequestId: c.Id()},
	})
}
