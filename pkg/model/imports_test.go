package model

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkaimport"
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
			w.AddHistory(w.random, p, &s, func(txn *Transaction) *Record { return w.newRecord(p, txn, 1) }, w.kafkaValue)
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
