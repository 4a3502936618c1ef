package kafka_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/ratelimit"
)

func TestFetchWaitsForAnyPartition(t *testing.T) {
	r := start(t)
	c, get := r.dialWith("a", "b"), fetchRequest(0, "a", "b")
	get.MaxWaitMillis, get.MinBytes = 30_000, 2*int32(len(batchOf("x")))
	c.Send(get)
	writer := r.dial()
	produce(writer, "b", batchOf("x"))
	produce(writer, "b", batchOf("y"))
	if got := listed(t, c.Receive(get).(*kmsg.FetchResponse).Topics[1].Partitions[0].RecordBatches); got != " 0=x 1=y" {
		t.Errorf("fetched %q", got)
	}
}

func TestFetchKeepsItsLimitsAndStarvesNoPartition(t *testing.T) {
	topics := []string{"a", "b", "c"}
	c := start(t).dialWith(topics...)
	for _, topic := range topics {
		produce(c, topic, batchOf(topic))
		produce(c, topic, batchOf("more"))
	}
	get := fetchRequest(0, topics...)
	get.MaxBytes = 1
	var got []string
	for range topics {
		for _, topic := range kafkatest.Call[*kmsg.FetchResponse](c, get).Topics {
			got = append(got, strings.Fields(listed(t, topic.Partitions[0].RecordBatches))...)
		}
	}
	slices.Sort(got)
	if fmt.Sprint(got) != "[0=a 0=b 0=c]" {
		t.Errorf("fetched %v", got)
	}
}

func TestFetchFromSlowBookiesAnswersWithWhatItHas(t *testing.T) {
	topics := []string{"a", "b"}
	r := startReadingFor(t, 0)
	c := r.dialWith(topics...)
	for _, topic := range topics {
		produce(c, topic, batchOf(topic))
		brokertest.Steps(t, r.Unload(t.Context(), "persistent://public/default/"+topic+"-partition-0"), nil)
		listOffset(c, topic, -2)
	}
	for group := range ledger.GroupID(3) {
		r.bookies.Delay(group+1, 501*time.Millisecond)
		defer r.bookies.Delay(group+1, 0)
	}
	var got []string
	for _, minBytes := range []int32{0, 1, 1000} {
		get, answer := fetchRequest(0, topics...), ""
		get.MinBytes = minBytes
		for _, topic := range kafkatest.Call[*kmsg.FetchResponse](c, get).Topics {
			answer += listed(t, topic.Partitions[0].RecordBatches)
		}
		got = append(got, answer)
	}
	if want := []string{" 0=b", " 0=a", " 0=a 0=b"}; !slices.Equal(got, want) {
		t.Errorf("fetched %q, want %q", got, want)
	}
}

func TestAnOverdueFetchHoldsNoNewRecordBack(t *testing.T) {
	topics := []string{"tail", "a", "b"}
	c := startReadingFor(t, time.Nanosecond).dialWith(topics...)
	produce(c, "a", batchOf("old"))
	produce(c, "b", batchOf("old"))
	fetch(c, "tail", 0)
	for offset := range int64(2 * len(topics)) {
		produce(c, "tail", batchOf("new"))
		get := fetchRequest(0, topics...)
		get.Topics[0].Partitions[0].FetchOffset = offset
		got := kafkatest.Call[*kmsg.FetchResponse](c, get).Topics
		if tail := listed(t, got[0].Partitions[0].RecordBatches); tail != fmt.Sprintf(" %d=new", offset) {
			t.Errorf("at %d, the tail has %q", offset, tail)
		}
		if len(got[1].Partitions[0].RecordBatches) > 0 && len(got[2].Partitions[0].RecordBatches) > 0 {
			t.Errorf("at %d, both backlogs were read", offset)
		}
	}
}

func TestOffsetsOfAPartition(t *testing.T) {
	c := start(t).dialWith("t")
	produce(c, "t", batchOf("a", "b", "c"))
	for millis, want := range map[int64]int64{-1: 3, -2: 0, -3: 2, 0: 0, 1001: 1, 1003: -1} {
		if got := listOffset(c, "t", millis); got.ErrorCode != 0 || got.Offset != want {
			t.Errorf("time %d: %+v, want offset %d", millis, got, want)
		}
	}
	for offset, want := range map[int64]int16{-1: 1, 1: 0, 3: 0, 4: 1} {
		if got := fetch(c, "t", offset).ErrorCode; got != want {
			t.Errorf("fetch at %d: error %d, want %d", offset, got, want)
		}
	}
}

func TestATopicOfPulsarsClientsIsAKafkaTopic(t *testing.T) {
	r := start(t)
	p := brokertest.Connect(t, r.Broker)
	p.Subscribe(brokertest.Subscribing{Topic: "t", Name: "s", Id: 2})
	p.Producer("t", 1, "")
	p.Publish(1, 0, "first")
	c := r.dial()
	produce(c, "t", batchOf("second"))
	p.Publish(1, 1, "third")
	for _, name := range []string{"t", "public/default/t", "persistent://public/default/t"} {
		if got := listed(t, fetch(c, name, 0).RecordBatches); got != " 0=first 1=second 2=third" {
			t.Errorf("%s: fetched %q", name, got)
		}
	}
	p.Flow(2, 10)
	for _, want := range []string{"first", "second", "third"} {
		if _, body := p.Receive(); !strings.HasSuffix(body, want) {
			t.Errorf("received %q, want %s", body, want)
		}
	}
}

func TestFetchKeepsTheDispatchRateOfATopic(t *testing.T) {
	batch := batchOf(slices.Repeat([]string{"x"}, 50)...)
	for rate, batches := range map[ratelimit.Rate]int{{Messages: 1}: 1, {Bytes: 1}: 1, {Messages: 1000}: 3} {
		c := start(t, func(o *brokertest.Options) { o.Topic.Subscriptions.DispatchRatePerTopic = rate }).dialWith("a")
		for range 3 {
			produce(c, "a", batch)
		}
		get := fetchRequest(0, "a")
		if batches > 1 { // the tokens come while it waits
			get.MaxWaitMillis, get.MinBytes = 30_000, int32(batches*len(batch))
		}
		if got := kafkatest.Call[*kmsg.FetchResponse](c, get).Topics[0].Partitions[0].RecordBatches; len(got) != batches*len(batch) {
			t.Errorf("%+v: fetched %d batches", rate, len(got)/len(batch))
		}
		if p := fetch(c, "a", 50); batches == 1 && (len(p.RecordBatches) > 0 || p.ErrorCode != 0 || p.HighWatermark != 150) {
			t.Errorf("%+v: without tokens: %+v", rate, p)
		}
	}
}

func TestAConsumerThatIsBehindGetsEachBatchAndMaySeek(t *testing.T) {
	c := start(t).dialWith("a")
	for i := range 4 {
		produce(c, "a", batchOf(fmt.Sprint(i)))
	}
	got := ""
	for _, offset := range []int64{0, 1, 0, 1, 2, 3} {
		get := fetchRequest(offset, "a")
		get.Topics[0].Partitions[0].PartitionMaxBytes = int32(len(batchOf("0")))
		got += listed(t, kafkatest.Call[*kmsg.FetchResponse](c, get).Topics[0].Partitions[0].RecordBatches)
	}
	if got != " 0=0 1=1 0=0 1=1 2=2 3=3" {
		t.Errorf("fetched%s", got)
	}
}

func TestConsumersThatAreNearEachOtherShareTheirReads(t *testing.T) {
	const consumers, batches = 10, 20
	r := start(t)
	writer, value := r.dialWith("a"), strings.Repeat("x", 1000)
	for range batches {
		produce(writer, "a", batchOf(value))
	}
	brokertest.Steps(t, r.Unload(t.Context(), "persistent://public/default/a-partition-0"), nil)
	var all []*kafkatest.Client
	for range consumers {
		all = append(all, r.dial())
	}
	before := 0
	for offset := range int64(batches) {
		if offset == 1 { // the broker now knows all consumers
			before = r.bookies.Count(bookietest.Read)
		}
		for _, c := range all {
			get := fetchRequest(offset, "a")
			get.Topics[0].Partitions[0].PartitionMaxBytes = 1
			got := listed(t, kafkatest.Call[*kmsg.FetchResponse](c, get).Topics[0].Partitions[0].RecordBatches)
			if got != fmt.Sprintf(" %d=%s", offset, value) {
				t.Fatalf("at %d: %.20s", offset, got)
			}
		}
	}
	if reads := r.bookies.Count(bookietest.Read) - before; reads > 2*batches {
		t.Errorf("%d reads from the bookies for %d batches", reads, batches)
	}
}
