package entryformat

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/sys/protoscan"
)

// BatchMessage is one message of a batch, with the fields of its SingleMessageMetadata that the broker uses. Its slices alias the
// batch.
type BatchMessage struct {
	Encoded      []byte // the size of the metadata, the metadata and the payload
	PartitionKey []byte // nil if absent
	OrderingKey  []byte // nil if absent
	EventTime    uint64 // ms; 0 if absent
	KeyBase64    bool
	CompactedOut bool
}

// Cut parses the first message of an uncompressed batch, and returns the other messages. It allocates nothing.
func (m *BatchMessage) Cut(body []byte) (rest []byte, ok bool) {
	if len(body) < lengthSize {
		return nil, false
	}
	head := lengthSize + uint64(binary.BigEndian.Uint32(body))
	if head > uint64(len(body)) {
		return nil, false
	}
	*m = BatchMessage{}
	size, ok := m.parse(body[lengthSize:head])
	if !ok || size > uint64(len(body))-head {
		return nil, false
	}
	m.Encoded = body[:head+size]
	return body[head+size:], true
}

// parse returns the size of the payload. It reads short fields itself, because it runs for every message of a batch.
func (m *BatchMessage) parse(b []byte) (size uint64, ok bool) {
	for len(b) > 0 {
		var value uint64
		var content []byte
		tag, n := uint64(b[0]), -1
		switch {
		case tag >= 0x80 || len(b) < 2:
		case tag&7 == varintType:
			value, n = protowire.ConsumeVarint(b[1:])
		case tag&7 == bytesType && b[1] < 0x80 && int(b[1]) <= len(b)-2:
			content, n = b[2:2+int(b[1])], 1+int(b[1])
		}
		if n >= 0 {
			b = b[1+n:]
		} else {
			f := protoscan.Fields{Rest: b}
			if !f.Next() {
				return 0, false
			}
			tag, value, content, b = protowire.EncodeTag(f.Num, f.Type), f.Value, f.Raw, f.Rest
		}
		if tag == 3<<3|varintType {
			size = value
		}
		m.setField(tag, value, content)
	}
	return size, true
}

func (m *BatchMessage) setField(tag, value uint64, content []byte) {
	switch tag {
	case 2<<3 | bytesType:
		m.PartitionKey = content
	case 4<<3 | varintType:
		m.CompactedOut = value != 0
	case 5<<3 | varintType:
		m.EventTime = value
	case 6<<3 | varintType:
		m.KeyBase64 = value != 0
	case 7<<3 | bytesType:
		m.OrderingKey = content
	}
}

const (
	varintType = uint64(protowire.VarintType)
	bytesType  = uint64(protowire.BytesType)
)
