package kafkabatch

import (
	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/sys/protoscan"
)

// messageFields are the numbers that differ between MessageMetadata and SingleMessageMetadata. 0: it has no such field.
type messageFields struct {
	properties, key, keyBase64, orderingKey, eventTime, nullValue, nullKey, size, compactedOut protowire.Number
}

//nolint:gochecknoglobals // never written
var (
	wholeFields   = messageFields{properties: 4, key: 6, eventTime: 12, keyBase64: 17, orderingKey: 18, nullValue: 25, nullKey: 30}
	batchedFields = messageFields{
		properties: 1, key: 2, size: 3, compactedOut: 4, eventTime: 5, keyBase64: 6, orderingKey: 7, nullValue: 9, nullKey: 10,
	}
)

// eachField calls visit with the value of each varint field and the content of each field of bytes, which is never nil. It
// reports whether the message is well-formed.
func eachField(b []byte, visit func(field protowire.Number, value uint64, content []byte)) bool {
	f := protoscan.Fields{Rest: b}
	for ; f.Next(); f.Value, f.Raw = 0, nil {
		visit(f.Num, f.Value, f.Raw)
	}
	return !f.Bad
}

func appendNumber(dst []byte, field protowire.Number, v int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.VarintType), uint64(v))
}

func appendBytes(dst []byte, field protowire.Number, b []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, field, protowire.BytesType), b)
}
