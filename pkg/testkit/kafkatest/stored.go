package kafkatest

import "github.com/twmb/franz-go/pkg/kmsg"

// Stored returns a batch as a Kafka stores it, perhaps after a compaction. It has the offsets from first to before next, and its
// records keep theirs. change is as for Batch.
func Stored(first, next int64, records []Record, change func(*kmsg.RecordBatch)) []byte {
	return Batch(make([]Record, 1), func(b *kmsg.RecordBatch) {
		b.FirstOffset, b.LastOffsetDelta, b.NumRecords, b.Records = first, int32(next-first-1), int32(len(records)), nil
		b.PartitionLeaderEpoch = 7
		for _, r := range records {
			k := kmsg.Record{
				OffsetDelta: int32(r.Offset - first), TimestampDelta64: r.Timestamp, Key: r.Key, Value: r.Value, Headers: r.Headers,
			}
			k.Length = int32(len(k.AppendTo(nil)) - 1)
			b.Records, b.MaxTimestamp = k.AppendTo(b.Records), max(b.MaxTimestamp, r.Timestamp)
		}
		if change != nil {
			change(b)
		}
	})
}

// InTransaction makes a batch part of a producer's transaction.
func InTransaction(producer int64) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) {
		b.Attributes |= TransactionalBit
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, 0, 0
	}
}

// Marker returns the stored batch that ends a producer's transaction.
func Marker(offset, producer int64, commit bool) []byte {
	r := Record{Offset: offset, Key: make([]byte, 4), Value: make([]byte, 6)}
	if commit {
		r.Key[3] = 1
	}
	return Stored(offset, offset+1, []Record{r}, func(b *kmsg.RecordBatch) {
		b.Attributes, b.ProducerID, b.ProducerEpoch = TransactionalBit|ControlBit, producer, 0
	})
}
