package backup_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/storetest"
)

const (
	firstOfOrders    = orders + "-partition-0"
	codeOutOfRange   = 1
	latest, earliest = -1, -2
)

// kafkaSite is a site whose clients of Kafka's protocol use partition 0 of the topic orders.
type kafkaSite struct {
	*site
	front *kafka.Frontend
	off   bool // the next broker has no listener for them
}

func newKafkaSite(t *testing.T, uuid string, objects *storetest.Store) *kafkaSite {
	s := &kafkaSite{}
	s.site = newSite(t, uuid, objects, s.listen)
	return s
}

func (s *kafkaSite) listen(o *brokertest.Options) {
	o.Transactions.Enabled = true
	if s.off {
		return
	}
	s.front = kafka.New(kafka.Options{
		Listeners: []kafka.Listener{{Name: "PLAINTEXT", Advertised: "broker:9092"}},
		Namespace: naming.NamespaceName{Tenant: "public", Namespace: "default"},
		ClusterID: func(context.Context) string { return "site" },
		Topics:    func(core *broker.Core) kafka.TopicAdmin { return admin.NewTopicAdmin(core, nil, false) },
	})
	o.Others, o.Topic.Offsets = []broker.Frontend{s.front}, true
}

func (s *kafkaSite) dialKafka() *kafkatest.Client {
	mine, theirs := net.Pipe()
	s.must(s.front.Serve(theirs))
	return &kafkatest.Client{T: s.t, Conn: mine}
}

func leave(c *kafkatest.Client) {
	_ = c.Conn.Close()
	synctest.Wait()
}

// ask repeats a request while the partition or the coordinator is not ready, and takes no other error.
func ask[R kmsg.Response](s *kafkaSite, req kmsg.Request, codeOf func(R) int16) R {
	s.t.Helper()
	c := s.dialKafka()
	defer leave(c)
	for tries := 0; ; tries++ {
		resp := kafkatest.Call[R](c, req)
		code := codeOf(resp)
		if code == 0 {
			return resp
		}
		if tries == 20 || !slices.Contains([]int16{5, 6, 14, 15, 16}, code) {
			s.t.Fatalf("%s has the error %d: %+v", kmsg.NameForKey(req.Key()), code, req)
		}
		brokertest.Elapse(500 * time.Millisecond)
	}
}

func (s *kafkaSite) createOrders() {
	s.must(s.Catalog.CreatePartitions(s.t.Context(), s.name(orders), 1))
}

func (s *kafkaSite) deleteOrders() {
	s.t.Helper()
	req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"orders"}}
	ask(s, req, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
}

func (s *kafkaSite) offsetAt(millis int64) int64 {
	s.t.Helper()
	req := &kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: millis}}},
	}}
	resp := ask(s, req, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return resp.Topics[0].Partitions[0].Offset
}

func (s *kafkaSite) send(transactionalID *string, records []byte) (offset int64) {
	s.t.Helper()
	req := &kmsg.ProduceRequest{Version: 12, Acks: -1, TransactionID: transactionalID, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}}
	resp := ask(s, req, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return resp.Topics[0].Partitions[0].BaseOffset
}

func numbered(n int) []kafkatest.Record {
	return []kafkatest.Record{{Timestamp: time.Now().UnixMilli(), Key: fmt.Append(nil, n), Value: fmt.Append(nil, n)}}
}

// produce sends the numbers, and returns each position that a consumer of them may have.
func (s *kafkaSite) produce(from, to int) (positions []int64) {
	s.t.Helper()
	for n := from; n < to; n++ {
		offset := s.send(nil, kafkatest.Batch(numbered(n), nil))
		positions = append(positions, offset, offset+1)
	}
	return slices.Compact(positions)
}

// beginTransaction leaves one open that has sent a record.
func (s *kafkaSite) beginTransaction() {
	s.t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis = 5, new("open"), 600_000
	producer := ask(s, req, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	s.send(req.TransactionalID, kafkatest.Batch(numbered(-1), func(b *kmsg.RecordBatch) {
		b.Attributes |= kafkatest.TransactionalBit
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer.ProducerID, producer.ProducerEpoch, 0
	}))
}

func fetchFrom(offset int64, isolation int8) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	req.Version, req.IsolationLevel, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 12, isolation, 1, 1<<20, 500
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// consume returns what a consumer gets that goes on from an offset.
func (s *kafkaSite) consume(offset int64, isolation int8) (values []string) {
	s.t.Helper()
	for {
		resp := ask(s, fetchFrom(offset, isolation), func(r *kmsg.FetchResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		answer := resp.Topics[0].Partitions[0]
		if offset == answer.HighWatermark {
			return values
		}
		if len(answer.RecordBatches) == 0 {
			s.t.Fatalf("a consumer stays at %d, before the end at %d", offset, answer.HighWatermark)
		}
		for rest := answer.RecordBatches; len(rest) > 0; {
			size := 12 + int(binary.BigEndian.Uint32(rest[8:]))
			batch, records, err := kafkatest.Read(rest[:size])
			s.must(err)
			for _, r := range records {
				if r.Offset >= offset && batch.Attributes&kafkatest.ControlBit == 0 {
					values = append(values, string(r.Value))
				}
			}
			rest, offset = rest[size:], batch.FirstOffset+int64(batch.LastOffsetDelta)+1
		}
	}
}

// wantFrom expects the same records from each of some positions, with both isolation levels.
func (s *kafkaSite) wantFrom(positions []int64, want []string) {
	s.t.Helper()
	for _, offset := range positions {
		for isolation := range int8(2) {
			if got := s.consume(offset, isolation); !slices.Equal(got, want) {
				s.t.Fatalf("a consumer at %d with the isolation level %d gets %q, want %q", offset, isolation, got, want)
			}
		}
	}
}

func (s *kafkaSite) commit(group string, offset int64) {
	s.t.Helper()
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}
	ask(s, req, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

func (s *kafkaSite) deleteRecords(before int64) {
	s.t.Helper()
	req := &kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}},
	}}
	ask(s, req, func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

func (s *kafkaSite) configure(name string, op kmsg.IncrementalAlterConfigOp, value string) {
	s.t.Helper()
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: &value}},
	}}}
	ask(s, req, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
	brokertest.Elapse(time.Second)
}
