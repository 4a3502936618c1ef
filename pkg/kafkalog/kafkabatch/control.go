package kafkabatch

import (
	"encoding/binary"
	"math"
)

// ControlBatch returns the marker that ends a producer's transaction. Like a producer's batch it has the base offset 0.
func ControlBatch(producer int64, epoch int16, commit bool, now int64) []byte {
	key, value := make([]byte, 4), make([]byte, 6) // a version, and the type or the coordinator's epoch
	if commit {
		key[3] = 1
	}
	record := appendNullable(appendNullable([]byte{0, 0, 0}, key), value) // attributes, and the deltas of time and offset
	batch := appendNullable(make([]byte, headerSize), append(record, 0))  // no headers
	putHeader(batch, &Header{Records: 1, FirstTimestamp: now, MaxTimestamp: now}, -1)
	batch[atAttributes+1] = transactionalBit | controlBit
	binary.BigEndian.PutUint64(batch[atProducerID:], uint64(producer))
	binary.BigEndian.PutUint16(batch[atProducerEpoch:], uint16(epoch))
	putLengthAndChecksum(batch)
	return batch
}

// noProducer is an id that no producer is ever given.
const noProducer = math.MaxInt32 << 16

// SkipBatch returns a batch without records for applications that moves a consumer on to an offset. It is the commit marker of a
// producer that does not exist. An empty batch would be simpler, but some clients do not get past one, and some crash.
func SkipBatch(next int64) []byte {
	batch := ControlBatch(noProducer, 0, true, 0)
	binary.BigEndian.PutUint64(batch, uint64(next-1))
	return batch
}
