package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/topic"
	"geminga/pkg/transactions/txnbuffer"
)

// readCommitted is the isolation level at which a partition ends at its last stable offset.
const readCommitted = 1

// abortedList names the aborted transactions among the batches that a Fetch returns for a partition. From each one's offset on,
// the client drops that producer's batches until an abort marker. It starts afresh with every answer, so a transaction that began
// earlier is listed with its first batch in this one.
type abortedList struct {
	listed   []abortedTransaction // by offset
	dropping map[int64]bool       // by producer, as the client sees it after the last batch
}

type abortedTransaction struct{ producer, first int64 }

// add takes the next entry. If it returns false, the answer must end before that.
func (l *abortedList) add(entry []byte, verdict txnbuffer.Verdict) bool {
	if verdict == txnbuffer.Trimmed {
		return false
	}
	if verdict == txnbuffer.Committed && len(l.dropping) == 0 {
		return true
	}
	batch, ok := kafkabatch.Stored(entry)
	if !ok {
		return true
	}
	h, ends := kafkabatch.HeaderOf(batch), txnbuffer.IsAbortMarker(entryformat.Stamp(entry))
	if verdict != txnbuffer.IsAborted && !ends {
		return !h.Transactional || !l.dropping[h.ProducerID] // a compaction has just removed the marker
	}
	if !l.dropping[h.ProducerID] {
		l.listed = append(l.listed, abortedTransaction{h.ProducerID, h.BaseOffset})
	}
	if l.dropping == nil {
		l.dropping = map[int64]bool{}
	}
	l.dropping[h.ProducerID] = true
	if ends {
		delete(l.dropping, h.ProducerID)
	}
	return true
}

func (l *abortedList) encode(w *writer) {
	w.length(len(l.listed))
	for _, t := range l.listed {
		w.int64(t.producer)
		w.int64(t.first)
		w.noTags()
	}
}

// DescribeProducers lists the idempotent and transactional producers that partitions remember, and where their open transactions
// begin.
func handleDescribeProducers(ctx context.Context, c *client, req *kmsg.DescribeProducersRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeProducersResponse()
	var keys []partitionKey
	req.Topics = distinct(req.Topics, func(t kmsg.DescribeProducersRequestTopic) string { return t.Topic })
	for i := range req.Topics {
		t := &req.Topics[i]
		t.Partitions = distinct(t.Partitions, itself)
		for _, index := range t.Partitions {
			keys = append(keys, partitionKey{topicRef{name: t.Topic}, index})
		}
	}
	confirmOwner := c.front.confirmOwner(ctx)
	results := make([]kmsg.DescribeProducersResponseTopicPartition, len(keys))
	c.openPartitions(ctx, keys, authz.Consume, func(i int, p openPartition, err error) {
		var producers []topic.KafkaProducer
		if err == nil {
			err = confirmOwner(&p)
		}
		if err == nil {
			producers, err = p.producers(ctx)
		}
		results[i].Partition, results[i].ErrorCode = keys[i].index, codeOf(err)
		for _, p := range producers {
			results[i].ActiveProducers = append(results[i].ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
				ProducerID: p.Last.Producer, ProducerEpoch: int32(p.Last.Epoch), LastSequence: p.Last.LastSequence(),
				LastTimestamp:    p.Last.Time,
				CoordinatorEpoch: -1, CurrentTxnStartOffset: p.TransactionStart,
			})
		}
	})
	for _, t := range req.Topics {
		resp.Topics = append(resp.Topics, kmsg.DescribeProducersResponseTopic{Topic: t.Topic, Partitions: results[:len(t.Partitions)]})
		results = results[len(t.Partitions):]
	}
	return resp
}

func (p *openPartition) producers(ctx context.Context) ([]topic.KafkaProducer, error) {
	return jobs.Await(ctx, "producers", func(done func([]topic.KafkaProducer, error)) {
		p.loaded.Exec.PostFunc(func() { done(p.loaded.Topic.Kafka().Producers()) })
	})
}
