package model

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/testkit/kafkatest"
)

const (
	codeOutOfRange     = 1
	transactionTimeout = 15 * time.Minute
)

// retriableCodes say that a partition or a coordinator is not ready yet.
var retriableCodes = []int16{5, 6, 14, 15, 16, 51}

// call repeats a request as clients do, and fails the test unless the answer has no error or one that the caller takes.
func call[R kmsg.Response](w *world, c *kafkatest.Client, req kmsg.Request, codeOf func(R) int16, taken ...int16) R {
	w.t.Helper()
	for tries := 0; ; tries++ {
		resp := kafkatest.Call[R](c, req)
		code := codeOf(resp)
		if code == 0 || slices.Contains(taken, code) {
			return resp
		}
		if tries == 20 || !slices.Contains(retriableCodes, code) {
			w.t.Fatalf("%s: error %d", kmsg.NameForKey(req.Key()), code)
		}
		w.sleep(500 * time.Millisecond)
	}
}

func (w *world) createByKafka(t *Topic) {
	configs := map[string]string{}
	switch w.random.IntN(4) {
	case 0:
		t.Retention = Day
		configs["retention.ms"] = fmt.Sprint(t.Retention.Milliseconds())
	case 1:
		t.Compacts, t.Segment = true, KafkaRetention
		configs["cleanup.policy"] = "compact"
		if w.oneIn(2) {
			t.Segment = 5 * time.Hour
			configs["segment.ms"] = fmt.Sprint(t.Segment.Milliseconds())
		}
	}
	w.note("create %s with %d partitions by Kafka's protocol, with %v", t.Name.Local, len(t.Partitions), configs)
	wanted := kmsg.CreateTopicsRequestTopic{Topic: t.Name.Local, NumPartitions: int32(len(t.Partitions)), ReplicationFactor: -1}
	for name, value := range configs {
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	c := w.dialKafka()
	defer hangUp(c.Conn)
	req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{wanted}}
	call(w, c, req, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })
}

// openPartition waits until the broker serves a partition, so that no batch has to be sent twice.
func (w *world) openPartition(c *kafkatest.Client, p *Partition) (start int64) {
	const earliest = -2
	req := &kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: p.Topic.Name.Local, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.Index, Timestamp: earliest}}},
	}}
	resp := call(w, c, req, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return resp.Topics[0].Partitions[0].Offset
}

// produceByKafka sends one batch. producer is nil outside a transaction.
func (w *world) produceByKafka(p *Partition, producer *kmsg.InitProducerIDResponse, txn *Transaction) {
	var records []*Record
	var batch []kafkatest.Record
	for range 1 + w.random.IntN(3) {
		r := w.newRecord(p, txn, 1)
		if p.Topic.Compacts {
			r.Key = cmp.Or(r.Key, "a")
		}
		r.Timestamp, r.Published = w.applicationTime(), time.Now().UnixMilli()
		k := kafkatest.Record{Timestamp: r.Timestamp, Value: w.kafkaValue(r)}
		if r.Key != "" {
			k.Key = []byte(r.Key)
		}
		records, batch = append(records, r), append(batch, k)
	}
	w.note("produce %v to %s by Kafka's protocol", records, p.Name.Local)
	encoded := kafkatest.Batch(batch, func(b *kmsg.RecordBatch) {
		b.Attributes = pick[int16](w, 0, 0, 1, 2) // the other codecs are slow to set up
		if producer != nil {
			b.Attributes |= kafkatest.TransactionalBit
			b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer.ProducerID, producer.ProducerEpoch, 0
		}
	})
	c := w.dialKafka()
	defer hangUp(c.Conn)
	w.openPartition(c, p)
	req := &kmsg.ProduceRequest{Version: 12, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: p.Topic.Name.Local, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Index, Records: encoded}}},
	}}
	resp := call(w, c, req, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	for i, r := range records {
		w.Store(p, r)
		w.LearnOffset(p, r, resp.Topics[0].Partitions[0].BaseOffset+int64(i))
	}
}

func (w *world) beginByKafka(t *Topic, txn *Transaction) {
	w.note("begin %s by Kafka's protocol", txn.Name)
	c := w.dialKafka()
	defer hangUp(c.Conn)
	init := kmsg.NewPtrInitProducerIDRequest()
	init.Version, init.TransactionalID, init.TransactionTimeoutMillis = 5, &txn.Name, int32(transactionTimeout.Milliseconds())
	producer := call(w, c, init, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	for _, p := range t.Partitions {
		w.produceByKafka(p, producer, txn)
	}
	txn.End = func(commit bool) {
		c := w.dialKafka()
		defer hangUp(c.Conn)
		end := &kmsg.EndTxnRequest{
			Version: 5, TransactionalID: txn.Name, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Commit: commit,
		}
		call(w, c, end, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	}
}

func (w *world) deleteRecords(p *Partition, before *Record) {
	w.note("delete the records of %s before %v", p.Name.Local, before)
	c := w.dialKafka()
	defer hangUp(c.Conn)
	req := &kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: p.Topic.Name.Local, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.Index, Offset: before.Offset}}},
	}}
	call(w, c, req, func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

// readByKafka is one run of an application. It reads all partitions to their ends, and finishes with some of the records. A group
// commits only where it has ever finished with any, as librdkafka does.
func (w *world) readByKafka(t *Topic, r *Reader) {
	c := w.dialKafka()
	defer hangUp(c.Conn)
	epoch := int32(-1)
	if r.Kind == Group {
		epoch = w.heartbeat(c, t, r, 0)
	}
	for _, p := range t.Partitions {
		at := r.Places[p.Index]
		from := at.Offset
		if r.Kind != OwnOffsets {
			from = w.committedOffset(c, p, r)
		}
		if at.Offset >= 0 && from != at.Offset {
			w.t.Fatalf("the %s %s has committed %d in %s, and is told %d", r.Kind, r.Name, at.Offset, p.Name.Local, from)
		}
		got := w.Check(r, p, w.fetchToEnd(c, p, from))
		w.note("the %s %s reads %v from offset %d of %s", r.Kind, r.Name, got, from, p.Name.Local)
		w.finishSome(c, r, p, got, epoch)
	}
	if r.Kind == Group {
		w.heartbeat(c, t, r, -1)
	}
	if r.Kind == Group || slices.ContainsFunc(r.Places, func(at *Place) bool { return at.Offset >= 0 }) {
		r.Active = time.Now()
		for _, p := range t.Partitions {
			if at := r.Places[p.Index]; r.Kind != OwnOffsets && !at.Holds {
				at.BeginHolding(p, nil)
			}
		}
	}
	w.ApplyRules()
}

func (w *world) finishSome(c *kafkatest.Client, r *Reader, p *Partition, got []*Record, epoch int32) {
	at := r.Places[p.Index]
	if n := w.random.IntN(len(got) + 1); n > 0 {
		at.Next, at.Offset = got[n-1].Number+1, got[n-1].Offset+1
	}
	if r.Kind == OwnOffsets {
		at.Fetched = time.Now()
		at.BeginHolding(p, got)
		return
	}
	if r.Kind == Group || at.Offset >= 0 {
		at.BeginHolding(p, got)
	}
	if at.Offset < 0 {
		return
	}
	w.note("it commits %d", at.Offset)
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: r.Name, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: p.Topic.Name.Local, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.Index, Offset: at.Offset}}},
	}}
	if r.Kind == Group {
		req.MemberID = "member"
	}
	call(w, c, req, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

// heartbeat joins with the epoch 0, and leaves with -1.
func (w *world) heartbeat(c *kafkatest.Client, t *Topic, r *Reader, epoch int32) int32 {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: r.Name, MemberID: "member", MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{t.Name.Local}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	return call(w, c, req, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }).MemberEpoch
}

func (w *world) committedOffset(c *kafkatest.Client, p *Partition, r *Reader) int64 {
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: r.Name, Topics: []kmsg.OffsetFetchRequestTopic{
		{Topic: p.Topic.Name.Local, Partitions: []int32{p.Index}},
	}}
	return call(w, c, req, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode }).Topics[0].Partitions[0].Offset
}

// fetchToEnd reads committed records as Kafka's Java client does, with auto.offset.reset=earliest.
func (w *world) fetchToEnd(c *kafkatest.Client, p *Partition, offset int64) (got []Delivered) {
	if offset < 0 {
		offset = w.openPartition(c, p)
	}
	for {
		req, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = p.Index, offset, pick[int32](w, 1, 300, 1<<20)
		req.Version, req.IsolationLevel, req.MaxBytes = 12, 1, 1<<20
		req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic.Name.Local, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
		codeOf := func(r *kmsg.FetchResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
		answer := call(w, c, req, codeOf, codeOutOfRange).Topics[0].Partitions[0]
		if offset >= answer.LastStableOffset && offset < answer.HighWatermark {
			synctest.Wait() // a restored partition writes the markers of its transactions after it has opened
			answer = call(w, c, req, codeOf, codeOutOfRange).Topics[0].Partitions[0]
		}
		switch {
		case answer.ErrorCode == codeOutOfRange && len(got) > 0 && w.openPartition(c, p) <= offset:
			w.t.Fatalf("the offset %d of %s is out of range in the middle of a run", offset, p.Name.Local)
		case answer.ErrorCode == codeOutOfRange: // Retention may overtake a run. All that is owed must still be there.
			got, offset = nil, w.openPartition(c, p)
		case offset >= answer.LastStableOffset:
			return got
		case len(answer.RecordBatches) == 0 && time.Now().Before(w.limitedUntil): // the tenant's rate holds the reader back
			w.sleep(100 * time.Millisecond)
		default:
			if (int64(w.serial)+offset)%2 == 0 {
				w.readNearby(p, asked, &answer)
			}
			got, offset = w.appendRecords(got, &answer, offset)
		}
	}
}

func (w *world) appendRecords(got []Delivered, answer *kmsg.FetchResponseTopicPartition, from int64) (_ []Delivered, next int64) {
	dropping, aborted := map[int64]bool{}, answer.AbortedTransactions
	for rest := answer.RecordBatches; len(rest) > 0; {
		size := 12 + int(binary.BigEndian.Uint32(rest[8:]))
		b, records, err := kafkatest.Read(rest[:size])
		if err != nil || len(records) == 0 {
			w.t.Fatalf("a batch is damaged, or has no records, on which some clients crash: %v", err)
		}
		rest, next = rest[size:], b.FirstOffset+int64(b.LastOffsetDelta)+1
		for ; len(aborted) > 0 && aborted[0].FirstOffset < next; aborted = aborted[1:] {
			dropping[aborted[0].ProducerID] = true
		}
		if b.Attributes&kafkatest.ControlBit != 0 {
			delete(dropping, b.ProducerID)
			continue
		}
		for _, r := range records {
			if r.Offset >= from && (b.Attributes&kafkatest.TransactionalBit == 0 || !dropping[b.ProducerID]) {
				got = w.appendWhole(got, r)
			}
		}
	}
	if next <= from {
		w.t.Fatalf("a fetch from offset %d does not get further, though the partition is stable up to %d", from,
			answer.LastStableOffset)
	}
	return got, next
}

// appendWhole leaves out the last chunk of a message whose first one is gone. It comes with a header that says so, and counts as
// missing.
func (w *world) appendWhole(got []Delivered, r kafkatest.Record) []Delivered {
	if len(r.Headers) > 0 && r.Headers[0].Key == kafkabatch.UnconvertedHeader {
		return got
	}
	return append(got, Delivered{string(r.Key), w.FromKafkaValue(r.Value), r.Offset})
}
