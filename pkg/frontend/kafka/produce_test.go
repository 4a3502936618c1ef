package kafka_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/broker/serving"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryVersionOfProduceAndFetch(t *testing.T) {
	c, next := start(t).dialWith("a", "b"), int64(0)
	for version := int16(3); version <= 12; version++ {
		put := produceRequest("a", batchOf("x", "y"))
		put.Topics = append(put.Topics, produceRequest("missing", batchOf("z")).Topics[0],
			produceRequest("b", batchOf("z", "z")).Topics[0])
		put.Version = min(version, 10)
		var got []int64
		for _, topic := range kafkatest.Call[*kmsg.ProduceResponse](c, put).Topics {
			got = append(got, int64(topic.Partitions[0].ErrorCode), topic.Partitions[0].BaseOffset)
		}
		if want := []int64{0, next, 3, -1, 0, next}; !slices.Equal(got, want) {
			t.Errorf("Produce %d: errors and offsets %v, want %v", put.Version, got, want)
		}
		get, text := fetchRequest(next, "a", "missing", "b"), ""
		get.Version = max(4, version)
		for _, topic := range kafkatest.Call[*kmsg.FetchResponse](c, get).Topics {
			p := topic.Partitions[0]
			text += fmt.Sprintf("%s %d %d%s;", topic.Topic, p.ErrorCode, p.HighWatermark, listed(t, p.RecordBatches))
		}
		if want := fmt.Sprintf("a 0 %d %d=x %d=y;missing 3 -1;b 0 %[1]d %d=z %d=z;", next+2, next, next+1); text != want {
			t.Errorf("Fetch %d: %s, want %s", get.Version, text, want)
		}
		next += 2
	}
}

func TestBadBatchesAreRefusedByName(t *testing.T) {
	r := start(t, func(o *brokertest.Options) { o.MaxMessageSize = 10_000 })
	c := r.dialWith("t")
	damaged := batchOf("x")
	damaged[len(damaged)-1]++
	for want, batch := range map[int16][]byte{
		2:  damaged,
		10: batchOf(strings.Repeat("x", 10_001)),
		43: batchWith(func(b *kmsg.RecordBatch) { b.Magic = 1 }, "x"),
		87: batchWith(func(b *kmsg.RecordBatch) { b.NumRecords = 2 }, "x"),
	} {
		if got := produce(r.dial(), "t", batch).ErrorCode; got != want {
			t.Errorf("error %d, want %d", got, want)
		}
	}
	if p := produce(c, "t", batchOf("good")); p.ErrorCode != 0 || p.BaseOffset != 0 {
		t.Errorf("after the refusals: %+v", p)
	}
}

func TestAnswersKeepTheOrderOfRequests(t *testing.T) {
	c := start(t).dialWith("t")
	put, silent, get := produceRequest("t", batchOf("x")), produceRequest("t", batchOf("y")), fetchRequest(0, "t")
	silent.Acks = 0
	for range 20 {
		c.Send(put)
		c.Send(silent)
		c.Send(get)
	}
	for i := range int64(20) {
		offset := c.Receive(put).(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
		end := c.Receive(get).(*kmsg.FetchResponse).Topics[0].Partitions[0].HighWatermark
		if offset != 2*i || end != 2*i+2 {
			t.Fatalf("round %d: offset %d, end %d", i, offset, end)
		}
	}
	silent.Topics[0].Topic = "missing"
	c.Send(silent)
	c.Closed()
}

func TestIdempotenceOutlivesTheOwner(t *testing.T) {
	r := start(t)
	c := r.dialWith("t")
	id := kafkatest.Call[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 4}).ProducerID
	send := func(sequence int32) string {
		batch := batchWith(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = id, 0, sequence }, "x", "y")
		p := produce(r.dial(), "t", batch)
		return fmt.Sprint(p.ErrorCode, ":", p.BaseOffset)
	}
	got := []string{send(0), send(2), send(2)}
	if err := r.Unload(t.Context(), "persistent://public/default/t-partition-0"); err != nil {
		t.Fatal(err)
	}
	if got = append(got, send(0), send(6), send(4)); fmt.Sprint(got) != "[0:0 0:2 0:2 0:0 45:-1 0:4]" {
		t.Errorf("errors and offsets %v", got)
	}
}

func TestAPublishRateHoldsARequestBackAndLosesNothing(t *testing.T) {
	r := start(t)
	if err := brokertest.SetPublishRate(t.Context(), r.Services(), defaultNamespace, serving.Rate{Messages: 10}); err != nil {
		t.Fatal(err)
	}
	c, put := r.dialWith("a", "b"), produceRequest("a", batchOf("1", "2", "3"))
	put.Topics = append(put.Topics, produceRequest("b", batchOf("1", "2", "3", "4", "5")).Topics[0])
	for range 4 {
		c.Send(put)
	}
	for i := range int64(4) {
		topics := c.Receive(put).(*kmsg.ProduceResponse).Topics
		if a, b := topics[0].Partitions[0].BaseOffset, topics[1].Partitions[0].BaseOffset; a != 3*i || b != 5*i {
			t.Errorf("request %d: offsets %d and %d", i, a, b)
		}
	}
	if s, err := r.TopicStats(t.Context(), "persistent://public/default/b-partition-0"); err != nil ||
		s.PublishRateLimitedTimes == 0 {
		t.Errorf("the rate has held nothing back: %v", err)
	}
}
