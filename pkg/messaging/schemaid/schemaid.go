package schemaid

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
)

// The headers that hold a mark.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// IDProperty has the id of the schema that a Version stands for.
const IDProperty = "registry.id"

// InProperty returns a copy of a header that has become a property, in which it may be Base64. No mark is valid Base64 itself.
func InProperty(value []byte) []byte {
	if decoded, err := base64.StdEncoding.AppendDecode(nil, value); err == nil {
		return decoded
	}
	return bytes.Clone(value)
}

// GUID names a schema in every registry.
type GUID [16]byte

func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// MarshalText writes the form of a UUID.
func (g GUID) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// UnmarshalText takes an empty text for no GUID.
func (g *GUID) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(strings.ReplaceAll(string(text), "-", ""))
	if err != nil || len(b) != len(g) && len(text) > 0 {
		return fmt.Errorf("%.50q is no GUID", text)
	}
	copy(g[:], b)
	return nil
}

// Name is an id or the first 62 bits of a GUID. It is also a version by which Pulsar's clients can ask any topic for that
// schema, far above those that topics count.
type Name int64

const (
	byID   Name = 1 << 52 // JavaScript's numbers still hold it
	byGUID Name = 1 << 62
)

// Missing is a version that no topic has, since no schema has the id 0.
const Missing = int64(byID)

// JSONSchema is the version by which a client asks for the JSON Schema of a topic's subject, as a jsondef bundle. Such a schema is not
// among the versions that the topic counts.
const JSONSchema = Missing | 1<<32

// OfID returns the name of an id.
func OfID(id int32) Name { return byID | Name(uint32(id)) }

// OfGUID returns the name of a GUID.
func OfGUID(g GUID) Name { return byGUID | Name(binary.BigEndian.Uint64(g[:])>>2) }

// IsGUID reports that the name means the same in every registry.
func (n Name) IsGUID() bool { return n >= byGUID }

func (n Name) String() string {
	if n.IsGUID() {
		return fmt.Sprintf("the GUID %08x-…", uint32(n>>30))
	}
	return fmt.Sprint("the id ", int32(n))
}

// Version returns the version that stands for a schema and, with Protobuf, for the n-th of all messages in its file.
func Version(id int32, message int) int64 { return int64(OfID(id)) | int64(message)<<32 }

// OfVersion takes a Version or a Name apart. It returns false for the versions that topics count.
func OfVersion(version int64) (_ Name, message int, ok bool) {
	if n := Name(version); n.IsGUID() {
		return n, 0, true
	}
	return OfID(int32(version)), int((version - int64(byID)) >> 32), version >= int64(byID)
}

// Mark is what may be the mark of a payload.
type Mark struct {
	Name     Name
	InHeader bool

	rest, payload []byte
}

// Find returns the mark in the header, or if that is nil the one in front of the payload.
func Find(header, payload []byte) (Mark, bool) {
	m, b := Mark{InHeader: header != nil, payload: payload}, payload
	if m.InHeader {
		b = header
	}
	switch {
	case len(b) >= 5 && b[0] == 0:
		m.Name, m.rest = OfID(int32(binary.BigEndian.Uint32(b[1:]))), b[5:]
	case len(b) >= 17 && b[0] == 1 && m.InHeader:
		m.Name, m.rest = OfGUID(GUID(b[1:])), b[17:]
	default:
		return m, false
	}
	return m, true
}

// Payload returns what is encoded by a schema other than Protobuf.
func (m Mark) Payload() []byte {
	if m.InHeader {
		return m.payload
	}
	return m.rest
}

// Protobuf appends the indexes of the message to path, and returns the payload. If they are malformed, it returns no path.
func (m Mark) Protobuf(path []int) (_ []int, payload []byte) {
	const deepest = 100
	count, n := binary.Varint(m.rest)
	if n <= 0 || count < 0 || count > deepest {
		return nil, nil
	}
	m.rest = m.rest[n:]
	if count == 0 {
		path = append(path, 0)
	}
	for range count {
		index, n := binary.Varint(m.rest)
		if n <= 0 || index < 0 {
			return nil, nil
		}
		path, m.rest = append(path, int(index)), m.rest[n:]
	}
	return path, m.Payload()
}

// Prefix returns the mark that goes in front of a payload. path is nil unless the schema is Protobuf.
func Prefix(id int32, path []int) []byte {
	b := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
	switch {
	case path == nil:
		return b
	case len(path) == 1 && path[0] == 0:
		return append(b, 0)
	}
	b = binary.AppendVarint(b, int64(len(path)))
	for _, index := range path {
		b = binary.AppendVarint(b, int64(index))
	}
	return b
}
