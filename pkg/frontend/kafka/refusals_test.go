package kafka_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/testkit/kafkatest"
)

func compressed(codec int16, change func(*kmsg.RecordBatch), values ...string) []byte {
	return batchWith(func(b *kmsg.RecordBatch) {
		b.Attributes = codec
		if change != nil {
			change(b)
		}
	}, values...)
}

// The codes are Kafka's. Large batches are checked on another goroutine than small ones.
func TestABatchThatConsumersCouldNotReadIsRefused(t *testing.T) {
	c, next := start(t).dialWith("t"), int64(0)
	countedAsOne := func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 1, 0 }
	for codec := range int16(5) {
		for _, value := range []string{"x", strings.Repeat("x", 400<<10)} {
			what, good := fmt.Sprintf("codec %d, values of %d bytes", codec, len(value)), compressed(codec, nil, value, value, value)
			if code := produce(c, "t", kafkatest.Seal(bytes.Clone(good[:len(good)-9]))).ErrorCode; code != 87 && code != 2 {
				t.Errorf("%s, cut short: error %d", what, code)
			}
			expect(t, what+", three counted as one", produce(c, "t", compressed(codec, countedAsOne, value, value, value)).ErrorCode, 87)
			expect(t, what+", the offset of a good one", produce(c, "t", good).BaseOffset, next)
			next += 3
		}
	}
	expect(t, "a batch of 65 MiB when inflated", produce(c, "t", compressed(4, nil, strings.Repeat("x", 65<<20))).ErrorCode, 10)
}

func TestBatchesKeepTheirOrderWhileOneIsChecked(t *testing.T) {
	c := start(t).dialWith("t")
	large, small := produceRequest("t", compressed(1, nil, strings.Repeat("x", 2<<20))), produceRequest("t", batchOf("y"))
	for range 5 {
		c.Send(large)
		c.Send(small)
	}
	for want := range int64(10) {
		expect(t, "offset", c.Receive(small).(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset, want)
	}
}

func TestNoBatchOvertakesARefusedOne(t *testing.T) {
	c := start(t).dial()
	expect(t, "create", createBy(c, creation("t", 1, "max.message.bytes=1000")), 0)
	id := kafkatest.Call[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 4}).ProducerID
	send := func(sequence int32, values ...string) int16 {
		return produce(c, "t", batchWith(func(b *kmsg.RecordBatch) {
			b.ProducerID, b.ProducerEpoch, b.FirstSequence = id, 0, sequence
		}, values...)).ErrorCode
	}
	half := strings.Repeat("x", 600)
	expect(t, "codes", fmt.Sprint(send(0, half, half), send(2, "c"), send(0, half), send(1, half), send(2, "c")), "10 45 0 0 0")
}

func TestConfigsThatCannotActAreRefused(t *testing.T) {
	c := start(t).dial()
	for _, configs := range [][]string{
		{"remote.storage.enable=true"}, {"max.message.bytes=100000000"}, {"min.compaction.lag.ms=2", "max.compaction.lag.ms=1"},
	} {
		expect(t, fmt.Sprint(configs), createBy(c, creation("t", 1, configs...)), 40)
	}
	for _, name := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata"} {
		expect(t, "create "+name, createBy(c, creation(name, 1)), 17)
		if m := metadataOf(c, name, true); m.ErrorCode == 0 {
			t.Errorf("first use has created %s", name)
		}
	}
}

func TestTheConfigsOfRecordsAct(t *testing.T) {
	c := start(t).dial()
	expect(t, "create", createBy(c, creation("t", 1, "compression.type=zstd", "message.timestamp.before.max.ms=60000",
		"message.timestamp.after.max.ms=60000")), 0)
	at := func(d time.Duration) []byte {
		return kafkatest.Batch([]kafkatest.Record{{Timestamp: time.Now().Add(d).UnixMilli(), Value: []byte("x")}}, nil)
	}
	expect(t, "too early", produce(c, "t", at(-time.Hour)).ErrorCode, 32)
	expect(t, "too late", produce(c, "t", at(time.Hour)).ErrorCode, 32)
	expect(t, "now", produce(c, "t", at(0)).ErrorCode, 0)
	batch, records, err := kafkatest.Read(fetch(c, "t", 0).RecordBatches)
	if err != nil || batch.Attributes&7 != 4 || len(records) != 1 {
		t.Errorf("fetched %d records with the attributes %x: %v", len(records), batch.Attributes, err)
	}
}

func TestWhatARequestNamesAgainIsAnsweredOnce(t *testing.T) {
	const again = 10_000
	c := start(t).dial()
	expect(t, "create", createBy(c, creation("t", 200)), 0)
	metadata := &kmsg.MetadataRequest{Version: 11, Topics: slices.Repeat([]kmsg.MetadataRequestTopic{{Topic: new("t")}}, again)}
	expect(t, "topics in Metadata", len(kafkatest.Call[*kmsg.MetadataResponse](c, metadata).Topics), 1)
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}
	configs := &kmsg.DescribeConfigsRequest{
		Version: 4, Resources: slices.Repeat([]kmsg.DescribeConfigsRequestResource{resource}, again),
	}
	expect(t, "resources in DescribeConfigs", len(kafkatest.Call[*kmsg.DescribeConfigsResponse](c, configs).Resources), 1)
	groups := &kmsg.DescribeGroupsRequest{Version: 5, Groups: slices.Repeat([]string{"g"}, again)}
	expect(t, "groups in DescribeGroups", len(kafkatest.Call[*kmsg.DescribeGroupsResponse](c, groups).Groups), 1)
}

func TestAnIDNeverNamesALaterTopic(t *testing.T) {
	c := start(t).dialWith("t")
	codes := func(id [16]byte) string {
		put, get := produceRequest("", batchOf("x")), fetchRequest(0, "")
		put.Version, put.Topics[0].TopicID, get.Version, get.Topics[0].TopicID = 13, id, 18, id
		return fmt.Sprint(kafkatest.Call[*kmsg.ProduceResponse](c, put).Topics[0].Partitions[0].ErrorCode,
			kafkatest.Call[*kmsg.FetchResponse](c, get).Topics[0].Partitions[0].ErrorCode)
	}
	first := metadataOf(c, "t", false).TopicID
	expect(t, "Produce and Fetch", codes(first), "0 0")
	expect(t, "delete", deleteTopic(c, "t"), 0)
	expect(t, "create", createBy(c, creation("t", 1)), 0)
	expect(t, "with the old id", codes(first), "100 100")
	expect(t, "with the new id", codes(metadataOf(c, "t", false).TopicID), "0 0")
}
