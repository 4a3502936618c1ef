package model

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/testkit/kafkatest"
)

const importSource = "kafka/topic"

// moveFromKafka gives a new topic the history of one on a Kafka, with gaps and ended transactions. Its records are then owed like
// any others.
func (w *world) moveFromKafka(t *Topic) {
	w.setMark(t, kmsg.IncrementalAlterConfigOpSet)
	for _, p := range t.Partitions {
		s := kafkaimport.Stretch{Source: importSource, Start: pick[int64](w, 0, 1000)}
		s.Until = s.Start
		for range w.random.IntN(7) {
			w.addHistory(p, &s)
		}
		s.Until += pick[int64](w, 0, 1, 9)
		w.note("import %v into %s, from offset %d to %d", p.Records, p.Name.Local, s.Start, s.Until)
		c := w.dialKafka()
		req := &kmsg.ProduceRequest{Version: 12, TransactionID: new(kafkaimport.TransactionalID), Topics: []kmsg.ProduceRequestTopic{
			{Topic: t.Name.Local, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Index, Records: s.Encode()}}},
		}}
		call(w, c, req, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		hangUp(c.Conn)
	}
	w.setMark(t, kmsg.IncrementalAlterConfigOpDelete)
}

func (w *world) addHistory(p *Partition, s *kafkaimport.Stretch) {
	const producer, size = 5, 4
	txn, first := pick(w, nil, &Transaction{Outcome: Committed}, &Transaction{Outcome: Aborted}), s.Until+pick[int64](w, 0, 3)
	var records []kafkatest.Record
	for offset := first; offset < first+size; offset++ {
		if w.oneIn(2) {
			continue
		}
		r := w.newRecord(p, txn, 1)
		r.Key, r.Timestamp = cmp.Or(r.Key, "a"), 1000
		w.Store(p, r)
		w.LearnOffset(p, r, offset)
		records = append(records, kafkatest.Record{Offset: offset, Timestamp: r.Timestamp, Key: []byte(r.Key), Value: w.kafkaValue(r)})
	}
	s.Until = first + size
	if txn == nil {
		s.Batches = append(s.Batches, kafkaimport.Batch{Data: kafkatest.Stored(first, s.Until, records, nil)})
		return
	}
	s.Batches = append(s.Batches, kafkaimport.Batch{
		Data: kafkatest.Stored(first, s.Until, records, kafkatest.InTransaction(producer)), Aborted: txn.Outcome == Aborted,
	})
	if !w.oneIn(3) { // otherwise Kafka has compacted the marker away during a pause of the copy
		s.Batches = append(s.Batches, kafkaimport.Batch{Data: kafkatest.Marker(s.Until, producer, txn.Outcome == Committed)})
	}
	s.Until++
}

func (w *world) setMark(t *Topic, op kmsg.IncrementalAlterConfigOp) {
	c := w.dialKafka()
	defer hangUp(c.Conn)
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name.Local,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: kafkaimport.Config, Op: op, Value: new(kafkaimport.Mark{Source: importSource}.String())},
		},
	}}}
	call(w, c, req, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
	w.sleep(time.Second)
}
