package kafkatest

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The attributes of a batch that say what it is.
const (
	TransactionalBit = 0x10
	ControlBit       = 0x20
)

// Record is a record with its absolute offset and timestamp. Nil is null.
type Record struct {
	Offset, Timestamp int64
	Key, Value        []byte
	Headers           []kmsg.Header
}

// Batch returns a producer's batch. The records' offsets are ignored. change, if not nil, sees the batch before it is compressed
// with the codec in its attributes.
func Batch(records []Record, change func(*kmsg.RecordBatch)) []byte {
	b := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, FirstTimestamp: records[0].Timestamp,
		MaxTimestamp: -1, NumRecords: int32(len(records)), LastOffsetDelta: int32(len(records) - 1),
	}
	for i, r := range records {
		k := kmsg.Record{
			OffsetDelta: int32(i), TimestampDelta64: r.Timestamp - b.FirstTimestamp, Key: r.Key, Value: r.Value, Headers: r.Headers,
		}
		k.Length = int32(len(k.AppendTo(nil)) - 1)
		b.Records, b.MaxTimestamp = k.AppendTo(b.Records), max(b.MaxTimestamp, r.Timestamp)
	}
	if change != nil {
		change(&b)
	}
	b.Records = compress(b.Attributes&7, b.Records)
	return Seal(b.AppendTo(nil))
}

// Seal corrects the length and the checksum of a batch.
func Seal(batch []byte) []byte {
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], checksum(batch))
	return batch
}

func checksum(batch []byte) uint32 {
	return crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli))
}

func compress(codec int16, body []byte) []byte {
	var out bytes.Buffer
	var w io.WriteCloser
	switch codec {
	case 1:
		w = gzip.NewWriter(&out)
	case 2:
		return snappy.Encode(nil, body)
	case 3:
		w = lz4.NewWriter(&out)
	case 4:
		w, _ = zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	default:
		return body
	}
	_, _ = w.Write(body) // to memory
	_ = w.Close()
	return out.Bytes()
}

// Read decodes one batch, and checks its length and checksum.
func Read(batch []byte) (b kmsg.RecordBatch, records []Record, err error) {
	if err := b.ReadFrom(batch); err != nil {
		return b, nil, err
	}
	if int(b.Length) != len(batch)-12 || b.Magic != 2 || uint32(b.CRC) != checksum(batch) {
		return b, nil, fmt.Errorf("wrong length, version or checksum in a batch of %d bytes", len(batch))
	}
	body, err := decompress(b.Attributes&7, b.Records)
	for err == nil && len(body) > 0 {
		var k kmsg.Record
		if err = k.ReadFrom(body); err != nil {
			break
		}
		r := Record{b.FirstOffset + int64(k.OffsetDelta), b.FirstTimestamp + k.TimestampDelta64, k.Key, k.Value, k.Headers}
		if b.Attributes&8 != 0 {
			r.Timestamp = b.MaxTimestamp
		}
		_, n := binary.Varint(body)
		records, body = append(records, r), body[n+int(k.Length):]
	}
	if err == nil && len(records) != int(b.NumRecords) {
		err = fmt.Errorf("%d records, %d announced", len(records), b.NumRecords)
	}
	return b, records, err
}

func decompress(codec int16, body []byte) ([]byte, error) {
	switch codec {
	case 1:
		r, err := gzip.NewReader(bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		return io.ReadAll(r)
	case 2:
		return xerial.Decode(body)
	case 3:
		return io.ReadAll(lz4.NewReader(bytes.NewReader(body)))
	case 4:
		r, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return r.DecodeAll(body, nil)
	}
	return body, nil
}
