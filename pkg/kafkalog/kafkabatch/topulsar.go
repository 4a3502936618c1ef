package kafkabatch

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/sys/protoscan"
	"geminga/rpc/pulsarpb"
)

// UnconvertedProperty marks a message whose payload is a whole record batch. Its value says why the batch was not converted.
const UnconvertedProperty = "kafka.unconverted"

// Base64Property has a JSON array with the names of the headers whose values are in Base64. Pulsar's properties are text, and
// some of its clients fail on other bytes.
const Base64Property = "kafka.base64"

// compressAbove is the size up to which records that came uncompressed stay so.
const compressAbove = 4 << 20

// PulsarKey returns the partition key for a record's key. Pulsar's keys are text, so other bytes are encoded.
func PulsarKey(key []byte) (text []byte, isBase64 bool) {
	if utf8.Valid(key) {
		return key, false
	}
	return base64.StdEncoding.AppendEncode(nil, key), true
}

// ToPulsar returns one of Kafka's entries as a batch of Pulsar's, in memory of its own. Other entries are returned as they are.
// maxMessageSize is the broker's, or 0 for the default. Pulsar clients accept no larger batch.
func ToPulsar(entry []byte, maxMessageSize int) []byte {
	batch, ok := Stored(entry)
	if !ok {
		return entry
	}
	var f inflater
	defer f.close()
	records, err := f.inflate(HeaderOf(batch).Codec, batch[headerSize:], MaxInflated)
	scratch := make([]byte, 0, len(records)+len(records)/4)
	return toPulsar(entry, records, err, &scratch, maxMessageSize)
}

// toPulsar takes the inflated records of the entry's batch, or the reason why there are none.
func toPulsar(entry, records []byte, err error, scratch *[]byte, maxMessageSize int) []byte {
	batch, _ := Stored(entry)
	info, hasOffsets := InfoOf(entry)
	if !hasOffsets {
		return entry
	}
	newMetadata := func() *pulsarpb.MessageMetadata {
		return &pulsarpb.MessageMetadata{
			ProducerName: new(producerName), SequenceId: new(uint64(info.First)), PublishTime: new(uint64(info.PublishTime)),
		}
	}
	meta := newMetadata()
	var body []byte
	if err == nil {
		body, err = pulsarBatch(batch, records, meta, scratch)
	}
	if err == nil && len(body) > max(entryformat.DefaultMaxMessageSize, maxMessageSize, len(batch)) {
		err = fmt.Errorf("the converted batch has %d bytes, which is more than clients accept", len(body))
	}
	if err != nil {
		meta, body = newMetadata(), batch
		meta.Properties = []*pulsarpb.KeyValue{{Key: new(UnconvertedProperty), Value: new(err.Error())}}
	}
	meta.ReplicatedFrom = replicatedFrom(entry)
	out := entryformat.AppendBrokerEntry(make([]byte, 0, len(body)+256), entryformat.BrokerEntry{
		Index: uint64(info.Next - 1), HasIndex: true,
	})
	out, _ = entryformat.AppendSection(out, meta, body) // fails only if a required field is missing
	return out
}

// replicatedFrom returns the cluster that a stored entry has come from, or nil.
func replicatedFrom(entry []byte) *string {
	const field = 5
	var section entryformat.Section
	_ = section.Parse(entry) // leaves no metadata after an error
	for f := (protoscan.Fields{Rest: section.Metadata}); f.Next(); {
		if name, ok := f.Bytes(); ok && f.Num == field {
			return new(string(name))
		}
	}
	return nil
}

// pulsarBatch returns the body of the converted batch, and describes it in meta. The batch has the key of its first record.
func pulsarBatch(batch, records []byte, meta *pulsarpb.MessageMetadata, scratch *[]byte) ([]byte, error) {
	h := HeaderOf(batch)
	body, next := (*scratch)[:0], int32(0)
	err := eachRecord(&h, records, func(r Record) {
		if next == 0 && r.Key != nil {
			key, isBase64 := PulsarKey(r.Key)
			meta.PartitionKey, meta.PartitionKeyB64Encoded = new(string(key)), new(isBase64)
		}
		if len(body) <= entryformat.MaxUncompressedSize {
			body = appendMessage(appendGaps(body, r.Index-next), &r, h.BaseOffset)
		}
		next = r.Index + 1
	})
	if err != nil {
		return nil, err
	}
	if body = appendGaps(body, h.LastOffsetDelta+1-next); len(body) > entryformat.MaxUncompressedSize {
		return nil, errTooLarge
	}
	*scratch = body
	meta.NumMessagesInBatch, meta.UncompressedSize = new(h.LastOffsetDelta+1), new(uint32(len(body)))
	switch {
	case h.Codec == Gzip || h.Codec == Zstd || len(body) > compressAbove:
		meta.Compression = pulsarpb.CompressionType_ZSTD.Enum()
		body, err = appendDeflated(nil, Zstd, body)
	case h.Codec != None:
		meta.Compression = pulsarpb.CompressionType_LZ4.Enum()
		body, err = entryformat.Compress(pulsarpb.CompressionType_LZ4, body)
	}
	if isIncompressible(*scratch, body) {
		meta.Compression = nil
		return *scratch, nil
	}
	return body, err
}

// isIncompressible reports that a large body has grown by compression, as random bytes do. That could take it past the limit.
func isIncompressible(plain, compressed []byte) bool {
	return len(compressed) > len(plain) && len(compressed) > compressAbove
}

// appendGaps appends the slots of n records that compaction has removed.
func appendGaps(dst []byte, n int32) []byte {
	for range n {
		dst = binary.BigEndian.AppendUint32(dst, 4)
		dst = appendNumber(appendNumber(dst, batchedFields.size, 0), batchedFields.compactedOut, 1)
	}
	return dst
}

func appendMessage(dst []byte, r *Record, baseOffset int64) []byte {
	const sequenceID = 8
	f, start := &batchedFields, len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst = appendProperties(dst, r.headers)
	switch {
	case r.Key == nil:
	case utf8.Valid(r.Key):
		dst = appendBytes(dst, f.key, r.Key)
	default:
		dst = appendBase64Key(dst, r.Key)
	}
	dst = appendNumber(appendNumber(dst, f.size, int64(len(r.Value))), sequenceID, baseOffset+int64(r.Index))
	if r.Timestamp > 0 {
		dst = appendNumber(dst, f.eventTime, r.Timestamp)
	}
	if r.Value == nil {
		dst = appendNumber(dst, f.nullValue, 1)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return append(dst, r.Value...)
}

// appendProperties converts encoded headers. If one value of a name is not UTF-8, all of that name are put into Base64.
func appendProperties(dst, encoded []byte) []byte {
	var binaryNames map[string]bool
	for headers := (reader{b: encoded}); len(headers.b) > 0; {
		name, value := headers.bytes(), headers.bytes()
		if utf8.Valid(value) {
			continue
		}
		if binaryNames == nil {
			binaryNames = map[string]bool{}
		}
		binaryNames[string(asText(name))] = true
	}
	for headers := (reader{b: encoded}); len(headers.b) > 0; {
		name, value := asText(headers.bytes()), headers.bytes()
		if binaryNames[string(name)] {
			value = base64.StdEncoding.AppendEncode(nil, value)
		}
		dst = appendProperty(dst, name, value)
	}
	if binaryNames == nil {
		return dst
	}
	names, _ := json.Marshal(slices.Sorted(maps.Keys(binaryNames))) // texts cannot fail
	return appendProperty(dst, []byte(Base64Property), names)
}

// asText replaces what is not UTF-8 in a header's name, as Kafka's Java client does when it reads one.
func asText(name []byte) []byte {
	if utf8.Valid(name) {
		return name
	}
	return bytes.ToValidUTF8(name, []byte("\uFFFD"))
}

func appendProperty(dst, name, value []byte) []byte {
	dst = protowire.AppendTag(dst, batchedFields.properties, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(2+protowire.SizeBytes(len(name))+protowire.SizeBytes(len(value))))
	return appendBytes(appendBytes(dst, 1, name), 2, value)
}
