package kafkabatch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// What can be wrong with a batch. Each has its own error code in Kafka's protocol.
var (
	ErrCorrupt   = errors.New("corrupt record batch")
	ErrInvalid   = errors.New("invalid record batch")
	ErrOldFormat = errors.New("only record batches of version 2 are supported")
	ErrCodec     = errors.New("unknown compression codec")
)

// Where the fields of a batch begin. The length counts from the leader epoch on, the checksum covers the attributes and all
// after.
const (
	atLength          = 8
	atLeaderEpoch     = 12
	atMagic           = 16
	atChecksum        = 17
	atAttributes      = 21
	atLastOffsetDelta = 23
	atFirstTimestamp  = 27
	atMaxTimestamp    = 35
	atProducerID      = 43
	atProducerEpoch   = 51
	atBaseSequence    = 53
	atRecords         = 57
	headerSize        = 61
)

// The attributes of a batch.
const (
	codecMask        = 0x07
	appendTimeBit    = 0x08
	transactionalBit = 0x10
	controlBit       = 0x20
)

const magic = 2

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header is what a batch says about its records. Times are in milliseconds since 1970, or -1.
type Header struct {
	BaseOffset      int64
	FirstTimestamp  int64
	MaxTimestamp    int64
	ProducerID      int64 // negative: the producer is not idempotent
	Records         int32 // after compaction, fewer than the batch has offsets
	LastOffsetDelta int32
	BaseSequence    int32
	ProducerEpoch   int16
	Codec           Codec
	AppendTime      bool // MaxTimestamp is the broker's, and is the timestamp of every record
	Transactional   bool
	Control         bool
}

// HeaderOf returns the header of a batch that has passed Check, or that Stored has returned.
func HeaderOf(batch []byte) Header {
	be := binary.BigEndian
	attributes := be.Uint16(batch[atAttributes:])
	return Header{
		BaseOffset:      int64(be.Uint64(batch)),
		FirstTimestamp:  int64(be.Uint64(batch[atFirstTimestamp:])),
		MaxTimestamp:    int64(be.Uint64(batch[atMaxTimestamp:])),
		ProducerID:      int64(be.Uint64(batch[atProducerID:])),
		Records:         int32(be.Uint32(batch[atRecords:])),
		LastOffsetDelta: int32(be.Uint32(batch[atLastOffsetDelta:])),
		BaseSequence:    int32(be.Uint32(batch[atBaseSequence:])),
		ProducerEpoch:   int16(be.Uint16(batch[atProducerEpoch:])),
		Codec:           Codec(attributes & codecMask),
		AppendTime:      attributes&appendTimeBit != 0,
		Transactional:   attributes&transactionalBit != 0,
		Control:         attributes&controlBit != 0,
	}
}

// Check checks that there is exactly one sound batch. It does not look into compressed records, as a Checker does, and allocates
// only for an error.
func Check(batch []byte) (Header, error) {
	h, err := checkHeader(batch)
	if err == nil && h.Codec == None {
		_, err = checkRecords(&h, batch[headerSize:])
	}
	return h, err
}

func checkHeader(batch []byte) (Header, error) {
	if err := checkFrame(batch); err != nil {
		return Header{}, err
	}
	h := HeaderOf(batch)
	switch {
	case h.Codec > Zstd:
		return h, fmt.Errorf("%w: %d", ErrCodec, h.Codec)
	case h.Control:
		return h, fmt.Errorf("%w: only brokers write control batches", ErrInvalid)
	case h.BaseOffset != 0:
		return h, fmt.Errorf("%w: the base offset is %d, not 0", ErrInvalid, h.BaseOffset)
	case h.Records < 1 || h.Records > maxRecords || h.Records-1 != h.LastOffsetDelta:
		return h, fmt.Errorf("%w: %d records, and the last offset delta is %d", ErrInvalid, h.Records, h.LastOffsetDelta)
	case h.ProducerID >= 0 && (h.BaseSequence < 0 || h.ProducerEpoch < 0):
		return h, fmt.Errorf("%w: producer %d has epoch %d and sequence %d", ErrInvalid, h.ProducerID, h.ProducerEpoch, h.BaseSequence)
	case h.Transactional && h.ProducerID < 0:
		return h, fmt.Errorf("%w: it is transactional and has no producer id", ErrInvalid)
	}
	return h, nil
}

func checkFrame(batch []byte) error {
	if len(batch) > atMagic && batch[atMagic] < magic {
		return fmt.Errorf("%w: this one has version %d", ErrOldFormat, batch[atMagic])
	}
	if len(batch) == 0 {
		return fmt.Errorf("%w: there are no records", ErrInvalid)
	}
	if len(batch) < headerSize || batch[atMagic] != magic {
		return fmt.Errorf("%w: no header of version 2 in %d bytes", ErrCorrupt, len(batch))
	}
	switch size := atLeaderEpoch + int64(binary.BigEndian.Uint32(batch[atLength:])); {
	case size < headerSize || size > int64(len(batch)):
		return fmt.Errorf("%w: %d bytes announced, %d sent", ErrCorrupt, size, len(batch))
	case size < int64(len(batch)):
		return fmt.Errorf("%w: a request may have only one batch for a partition", ErrInvalid)
	}
	if want, sum := binary.BigEndian.Uint32(batch[atChecksum:]), crc32.Checksum(batch[atAttributes:], castagnoli); sum != want {
		return fmt.Errorf("%w: checksum %08x announced, %08x computed", ErrCorrupt, want, sum)
	}
	return nil
}

// putHeader fills in the header of a batch whose records are in place. The batch has no producer.
func putHeader(batch []byte, h *Header, leaderEpoch int32) {
	be := binary.BigEndian
	be.PutUint64(batch, uint64(h.BaseOffset))
	be.PutUint32(batch[atLeaderEpoch:], uint32(leaderEpoch))
	batch[atMagic] = magic
	be.PutUint16(batch[atAttributes:], uint16(h.Codec))
	be.PutUint32(batch[atLastOffsetDelta:], uint32(h.LastOffsetDelta))
	be.PutUint64(batch[atFirstTimestamp:], uint64(h.FirstTimestamp))
	be.PutUint64(batch[atMaxTimestamp:], uint64(h.MaxTimestamp))
	for i := atProducerID; i < atRecords; i++ {
		batch[i] = 0xff
	}
	be.PutUint32(batch[atRecords:], uint32(h.Records))
	putLengthAndChecksum(batch)
}

func putLengthAndChecksum(batch []byte) {
	binary.BigEndian.PutUint32(batch[atLength:], uint32(len(batch)-atLeaderEpoch))
	binary.BigEndian.PutUint32(batch[atChecksum:], crc32.Checksum(batch[atAttributes:], castagnoli))
}
