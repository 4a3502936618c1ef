package model

import (
	"maps"
	"slices"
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
func (w *world) stamp(r *record, published int64) (eventTime *uint64) {
	r.published, r.timestamp = published, published
	if w.oneIn(3) {
		return nil
	}
	r.timestamp = w.applicationTime()
	return new(uint64(r.timestamp))
}

// searchTime has a new reader begin at about the time of some record.
func (w *world) searchTime(p *partition) {
	if len(p.records) == 0 {
		return
	}
	if w.kafka != nil && !w.oneIn(3) {
		w.searchByKafka(p, pick(w, p.records...).timestamp+pick[int64](w, 0, 0, 1))
	} else {
		w.searchByPulsar(p, pick(w, p.records...).published+pick[int64](w, 0, 0, 1))
	}
}

// searcher returns a reader that is owed all that a new one is, from the first such record on that a search has to find.
func searcher(kind readerKind, p *partition, wanted func(*record) bool) *reader {
	r := (&topic{name: p.topic.name, partitions: p.topic.partitions}).addReader(kind)
	r.name = "that has searched by time"
	at := r.places[p.index]
	at.beginHolding(p, nil)
	at.next = slices.IndexFunc(p.records, func(record *record) bool { return wanted(record) && r.isOwed(p, record) })
	if at.next < 0 || slices.ContainsFunc(p.records[:at.next], func(record *record) bool { return record.is(open) }) {
		at.next = len(p.records)
	}
	return r
}

func (w *world) searchByKafka(p *partition, millis int64) {
	c := w.dialKafka()
	defer hangUp(c.Conn)
	req := &kmsg.ListOffsetsRequest{Version: 7, IsolationLevel: 1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: p.topic.name.Local, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.index, Timestamp: millis}}},
	}}
	resp := call(w, c, req, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	found := resp.Topics[0].Partitions[0]
	w.note("search %s for the timestamp %d, and find the offset %d", p.name.Local, millis, found.Offset)
	var got []delivered
	if found.Offset >= 0 {
		got = w.fetchToEnd(c, p, found.Offset)
	}
	w.check(searcher(ownOffsets, p, func(r *record) bool { return r.timestamp >= millis }), p, got)
	if r := p.byOffset[found.Offset]; r != nil && (r.timestamp < millis || r.timestamp != found.Timestamp) {
		w.t.Fatalf("a search for %d finds %v with the timestamp %d, and is told %d", millis, r, r.timestamp, found.Timestamp)
	}
}

func (w *world) searchByPulsar(p *partition, millis int64) {
	w.note("seek %s to the publish time %d", p.name.Local, millis)
	c := w.dialPulsar()
	defer hangUp(c.Conn)
	subscribing := brokertest.Subscribing{Topic: p.name.String(), Name: "search", Id: 1, Latest: true, Schema: w.consumerSchema()}
	c.Subscribe(subscribing)
	c.Succeeds(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SEEK.Enum(), Seek: &pulsarpb.CommandSeek{
		ConsumerId: &subscribing.Id, RequestId: c.Id(), MessagePublishTime: new(uint64(millis)),
	}})
	c.Subscribe(subscribing)
	got := messagesOf(w.receiveAll(c))
	r := searcher(subscription, p, func(r *record) bool { return r.published >= millis })
	// An older message whose first chunk lies before the start is not owed, although its last chunk comes later.
	maps.DeleteFunc(r.places[p.index].held, func(held *record, _ bool) bool { return held.chunked && held.published < millis })
	w.check(r, p, got)
	c.Succeeds(&pulsarpb.BaseCommand{
		Type:        pulsarpb.BaseCommand_UNSUBSCRIBE.Enum(),
		Unsubscribe: &pulsarpb.CommandUnsubscribe{ConsumerId: &subscribing.Id, RequestId: c.Id()},
	})
}
