package kafkabatch

import "encoding/binary"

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

// AppendEmpty appends a batch that has the offsets of an entry and none of its records.
func AppendEmpty(dst, entry []byte) []byte {
	first, next, ok := Offsets(entry)
	if !ok {
		return dst
	}
	return appendEmptyBatch(dst, first, next, -1)
}
