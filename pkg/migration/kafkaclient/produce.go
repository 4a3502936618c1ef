package kafkaclient

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkabatch"
)

// Producer is an idempotent producer's identity.
type Producer struct {
	ID    int64
	Epoch int16
}

// NewProducer asks the cluster for an unused producer id.
func (c *Client) NewProducer(ctx context.Context) (Producer, error) {
	resp, err := ask[*kmsg.InitProducerIDResponse](ctx, c, c.conns, kmsg.NewPtrInitProducerIDRequest())
	if err != nil {
		return Producer{}, err
	}
	return Producer{resp.ProducerID, resp.ProducerEpoch}, c.refused("an idempotent producer", resp.ErrorCode, nil)
}

// BatchBuilder collects records for one batch. Each keeps its timestamp. The zero value is empty.
type BatchBuilder struct {
	Codec kafkabatch.Codec

	count         int32
	first, latest int64 // timestamps
	body          []byte
}

// Len returns the number of records.
func (b *BatchBuilder) Len() int { return int(b.count) }

// Size returns the bytes of the records before compression.
func (b *BatchBuilder) Size() int { return len(b.body) }

// Add copies a record.
func (b *BatchBuilder) Add(r *kafkabatch.Record) {
	if b.count == 0 {
		b.first, b.latest = r.Timestamp, r.Timestamp
	}
	record := kmsg.Record{TimestampDelta64: r.Timestamp - b.first, OffsetDelta: b.count, Key: r.Key, Value: r.Value}
	if len(r.EncodedHeaders()) > 0 {
		for _, h := range r.Content().Headers {
			record.Headers = append(record.Headers, kmsg.Header{Key: h.Name, Value: h.Value})
		}
	}
	fields := record.AppendTo(nil)[1:] // without the length, which is still 0
	b.body = append(binary.AppendVarint(b.body, int64(len(fields))), fields...)
	b.count++
	b.latest = max(b.latest, r.Timestamp)
}

// encode takes the number of records that the producer has sent before.
func (b *BatchBuilder) encode(p Producer, sent int64, compressor kgo.Compressor) []byte {
	const afterLength, atChecksum, afterChecksum = 12, 17, 21
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: b.count - 1, FirstTimestamp: b.first, MaxTimestamp: b.latest,
		ProducerID: p.ID, ProducerEpoch: p.Epoch, FirstSequence: int32(sent & math.MaxInt32), NumRecords: b.count, Records: b.body,
	}
	if compressor != nil {
		if body, used := compressor.Compress(new(bytes.Buffer), b.body); used > 0 && len(body) < len(b.body) {
			batch.Records, batch.Attributes = body, int16(used)
		}
	}
	out := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(out[afterLength-4:], uint32(len(out)-afterLength))
	binary.BigEndian.PutUint32(out[atChecksum:], crc32.Checksum(out[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

// compressor is nil for no compression. The client keeps it, because it holds large buffers.
func (c *Client) compressor(codec kafkabatch.Codec) (_ kgo.Compressor, err error) {
	option, compresses := map[kafkabatch.Codec]kgo.CompressionCodec{
		kafkabatch.Gzip: kgo.GzipCompression(), kafkabatch.Snappy: kgo.SnappyCompression(), kafkabatch.LZ4: kgo.Lz4Compression(),
		kafkabatch.Zstd: kgo.ZstdCompression(),
	}[codec]
	if compresses && c.compressors[codec] == nil {
		c.compressors[codec], err = kgo.DefaultCompressor(option)
	}
	return c.compressors[codec], err
}

// Produce appends a batch to a partition, and waits for all in-sync replicas. sent is the number of records that the producer
// has sent there before, from which the batch's sequence number follows.
func (c *Client) Produce(ctx context.Context, to Partition, p Producer, sent int64, b *BatchBuilder) error {
	compressor, err := c.compressor(b.Codec)
	if err != nil {
		return fmt.Errorf("%v: %w", to, err)
	}
	batch := b.encode(p, sent, compressor)
	return c.atLeaders(ctx, []Partition{to}, func(leader kmsg.Requestor, _ []int, errs []error) error {
		resp, err := ask[*kmsg.ProduceResponse](ctx, c, leader, &kmsg.ProduceRequest{
			Acks: -1, TimeoutMillis: 30_000,
			Topics: []kmsg.ProduceRequestTopic{
				{Topic: to.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.Index, Records: batch}}},
			},
		})
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, answer := range t.Partitions {
				errs[0] = c.refused(to, answer.ErrorCode, answer.ErrorMessage)
			}
		}
		return nil
	})[0]
}
