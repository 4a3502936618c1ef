package model

import (
	"cmp"
	"math/rand/v2"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/testkit/kafkatest"
)

// AddHistory adds to a stretch a batch such as a Kafka may have, with gaps and perhaps in an ended transaction, and stores its
// records in the model. encode returns a record's value as it is sent.
func (m *Model) AddHistory(
	random *rand.Rand, p *Partition, s *kafkaimport.Stretch, newRecord func(*Transaction) *Record, encode func(*Record) []byte,
) {
	const producer, size = 5, 4
	txn := []*Transaction{nil, {Outcome: Committed}, {Outcome: Aborted}}[random.IntN(3)]
	first := s.Until + 3*int64(random.IntN(2))
	var records []kafkatest.Record
	for offset := first; offset < first+size; offset++ {
		if random.IntN(2) == 0 {
			continue
		}
		r := newRecord(txn)
		r.Key, r.Timestamp, r.Published = cmp.Or(r.Key, "a"), 1000, 0
		m.Store(p, r)
		m.LearnOffset(p, r, offset)
		records = append(records, kafkatest.Record{Offset: offset, Timestamp: r.Timestamp, Key: []byte(r.Key), Value: encode(r)})
	}
	s.Until = first + size
	if txn == nil {
		s.Batches = append(s.Batches, kafkaimport.Batch{Data: kafkatest.Stored(first, s.Until, records, nil)})
		return
	}
	s.Batches = append(s.Batches, kafkaimport.Batch{
		Data: kafkatest.Stored(first, s.Until, records, kafkatest.InTransaction(producer)), Aborted: txn.Outcome == Aborted,
	})
	if random.IntN(3) != 0 { // otherwise Kafka has compacted the marker away during a pause of the copy
		s.Batches = append(s.Batches, kafkaimport.Batch{Data: kafkatest.Marker(s.Until, producer, txn.Outcome == Committed)})
	}
	s.Until++
}
