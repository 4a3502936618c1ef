package kafkabatch

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// RecordContent is what a record has apart from its offset and its time. A nil Key or Value is null.
type RecordContent struct {
	Key, Value []byte
	Headers    []RecordHeader
}

// RecordHeader is one header of a record. A nil Value is null.
type RecordHeader struct {
	Name  string
	Value []byte
}

// Content returns a copy, which does not alias the batch.
func (r Record) Content() RecordContent {
	c := RecordContent{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	for headers := (reader{b: r.headers}); len(headers.b) > 0; {
		name, value := headers.bytes(), headers.bytes()
		c.Headers = append(c.Headers, RecordHeader{string(name), bytes.Clone(value)})
	}
	return c
}

// SetHeader removes the headers of a name, and adds one at the end.
func (c *RecordContent) SetHeader(name, value string) {
	c.Headers = slices.DeleteFunc(c.Headers, func(h RecordHeader) bool { return h.Name == name })
	c.Headers = append(c.Headers, RecordHeader{name, []byte(value)})
}

// Size is about the bytes that the record takes in a batch.
func (c *RecordContent) Size() int {
	size := len(c.Key) + len(c.Value)
	for _, h := range c.Headers {
		size += len(h.Name) + len(h.Value)
	}
	return size
}

// Build returns a batch as a producer would send it. It needs at least one record. All have the same time, in ms.
func Build(records []RecordContent, timestamp int64, codec Codec) ([]byte, error) {
	var body, record []byte
	for i, c := range records {
		record = append(record[:0], 0, 0) // no attributes, and the time of the batch
		record = binary.AppendVarint(record, int64(i))
		record = appendNullable(appendNullable(record, c.Key), c.Value)
		record = binary.AppendVarint(record, int64(len(c.Headers)))
		for _, h := range c.Headers {
			record = append(binary.AppendVarint(record, int64(len(h.Name))), h.Name...)
			record = appendNullable(record, h.Value)
		}
		body = appendNullable(body, record)
	}
	batch, err := appendDeflated(make([]byte, headerSize), codec, body)
	if err != nil {
		return nil, err
	}
	n := int32(len(records))
	putHeader(batch, &Header{FirstTimestamp: timestamp, MaxTimestamp: timestamp, Records: n, LastOffsetDelta: n - 1, Codec: codec}, -1)
	return batch, nil
}
