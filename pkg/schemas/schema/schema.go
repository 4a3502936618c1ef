package schema

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
)

// Type is the kind of a schema, numbered as Schema.Type of the binary protocol.
type Type int32

// The types.
const (
	None Type = iota
	String
	JSON
	Protobuf
	Avro
	Bool
	Int8
	Int16
	Int32
	Int64
	Float
	Double
	Date
	Time
	Timestamp
	KeyValue
	Instant
	LocalDate
	LocalTime
	LocalDateTime
	ProtobufNative
	AutoConsume
	External

	// Bytes has no number in the binary protocol. It is the type of a key or value without a schema.
	Bytes Type = -1
)

var typeNames = []string{
	"NONE", "STRING", "JSON", "PROTOBUF", "AVRO", "BOOLEAN", "INT8", "INT16", "INT32", "INT64", "FLOAT", "DOUBLE", "DATE",
	"TIME", "TIMESTAMP", "KEY_VALUE", "INSTANT", "LOCAL_DATE", "LOCAL_TIME", "LOCAL_DATE_TIME", "PROTOBUF_NATIVE",
	"AUTO_CONSUME", "EXTERNAL",
}

// String is the type's name in the admin API.
func (t Type) String() string {
	switch {
	case t == Bytes:
		return "BYTES"
	case t < 0 || int(t) >= len(typeNames):
		return fmt.Sprintf("type %d", int32(t))
	}
	return typeNames[t]
}

// ParseType is the inverse of Type.String.
func ParseType(name string) (Type, error) {
	if name == Bytes.String() {
		return Bytes, nil
	}
	if i := slices.Index(typeNames, name); i >= 0 {
		return Type(i), nil
	}
	return None, fmt.Errorf("%w: unknown schema type %.40q", ErrInvalid, name)
}

const (
	// Latest stands for the newest version.
	Latest = -1
	// MaxSize bounds the bytes of a schema's data and properties together.
	MaxSize = 3 << 20

	maxProperties = 10_000
)

// Schema is a schema as a client declares it.
type Schema struct {
	Type       Type
	Data       []byte
	Properties map[string]string
}

// Stored is a version of a topic's schema. Its Data and Properties are shared with the cache: do not change them.
type Stored struct {
	Schema
	Version   int64
	Timestamp int64 // of its registration, in Unix milliseconds
}

func (s Schema) size() int {
	n := len(s.Data)
	for k, v := range s.Properties {
		n += len(k) + len(v)
	}
	return n
}

func (s Schema) checkLimits() error {
	if n := len(s.Properties); n > maxProperties {
		return fmt.Errorf("%w: it has %d properties, the limit is %d", ErrInvalid, n, maxProperties)
	}
	if n := s.size(); n > MaxSize {
		return fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrInvalid, n, MaxSize)
	}
	return nil
}

type digest [sha256.Size]byte

// hashed is a schema with the digest of all that parse reads of it.
type hashed struct {
	Schema
	digest digest
}

func hash(s Schema) hashed {
	h := sha256.New()
	fmt.Fprintf(h, "%d ", s.Type)
	if s.Type == KeyValue {
		fmt.Fprintf(h, "%q", s.Properties)
	}
	h.Write(s.Data)
	return hashed{s, digest(h.Sum(nil))}
}

// ID names the schema of a topic. The partitions of a topic share it, and so do a persistent and a non-persistent
// topic of one name.
type ID struct{ Tenant, Namespace, Topic string }

// IDOf returns the ID of a topic or partition.
func IDOf(name naming.TopicName) ID {
	return ID{name.Tenant, name.Namespace, name.Partitioned().Local}
}

// String is Pulsar's name of the schema, in which the topic is escaped as by Java's URLEncoder.
func (id ID) String() string {
	topic := strings.ReplaceAll(url.QueryEscape(id.Topic), "%2A", "*")
	return id.Tenant + "/" + id.Namespace + "/" + strings.ReplaceAll(topic, "~", "%7E")
}
