package kafkabatch

import (
	"encoding/base64"
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// WithBase64Keys returns a result of ToPulsar in which every key is in Base64 and flagged as such, as Pulsar's Java producer sends
// a key of bytes. It returns any other entry as it is, and also one that would become too large.
func WithBase64Keys(entry []byte) []byte {
	c := ParseConverted(entry)
	if c == nil || c.Fault != nil {
		return entry
	}
	for i := range c.Messages {
		c.Messages[i].encodeKey()
	}
	if rewritten, whole := c.Rewrite(NoVersion, nil); whole {
		return rewritten
	}
	return entry
}

// encodeKey leaves a key alone that has an ordering key beside it, since only one in Base64 has.
func (m *Message) encodeKey() {
	f, encoded := &batchedFields, false
	var meta []byte
	eachField(m.meta, func(field protowire.Number, number uint64, content []byte) {
		switch {
		case field == f.key:
		case content != nil:
			meta, encoded = appendBytes(meta, field, content), encoded || field == f.orderingKey
		default:
			meta = appendNumber(meta, field, int64(number))
		}
	})
	if m.Key != nil && !encoded {
		m.meta = appendBase64Key(meta, m.Key)
	}
}

// appendBase64Key appends the fields of a message in a batch for a key of bytes.
func appendBase64Key(dst, key []byte) []byte {
	f := &batchedFields
	dst = protowire.AppendTag(dst, f.key, protowire.BytesType)
	dst = binary.AppendUvarint(dst, uint64(base64.StdEncoding.EncodedLen(len(key))))
	dst = base64.StdEncoding.AppendEncode(dst, key)
	return appendBytes(appendNumber(dst, f.keyBase64, 1), f.orderingKey, key)
}
