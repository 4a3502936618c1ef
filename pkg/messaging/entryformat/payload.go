package entryformat

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/sys/protoscan"
	"geminga/rpc/pulsarpb"
)

// What can be wrong with an entry. The details are wrapped around them.
var (
	ErrBadPayload = errors.New("malformed payload")
	ErrChecksum   = errors.New("payload checksum mismatch")
)

// DefaultMaxMessageSize is what Pulsar's clients assume until a broker tells them otherwise.
const DefaultMaxMessageSize = 5 << 20

// LargestMaxMessageSize is the highest maxMessageSize. With its metadata, such a message must fit into ledger.MaxEntryBytes.
const LargestMaxMessageSize = 32 << 20

const (
	lengthSize       = 4 // of each u32
	magicChecksum    = 0x0e01
	magicBrokerEntry = 0x0e02
	magicSize        = 2
)

// castagnoliTable is read-only. MakeTable returns the shared table that the assembly code recognizes.
var castagnoliTable = crc32.MakeTable(crc32.Castagnoli)

// Section is a parsed payload section; everything aliases the bytes given to Parse.
type Section struct {
	BrokerEntry []byte // encoded BrokerEntryMetadata; nil if absent
	Metadata    []byte // encoded MessageMetadata
	Body        []byte // message, or batch of messages
	HasChecksum bool
	Checksum    uint32

	covered []byte // the bytes that the checksum covers
}

// Parse splits a payload section and checks its sizes. Verify checks the checksum.
func (s *Section) Parse(b []byte) error {
	*s = Section{}
	if len(b) >= magicSize+lengthSize && binary.BigEndian.Uint16(b) == magicBrokerEntry {
		size := int64(binary.BigEndian.Uint32(b[magicSize:]))
		b = b[magicSize+lengthSize:]
		if size > int64(len(b)) {
			return fmt.Errorf("%w: broker entry metadata of %d bytes, %d left", ErrBadPayload, size, len(b))
		}
		s.BrokerEntry, b = b[:size:size], b[size:]
	}
	if len(b) >= magicSize+lengthSize && binary.BigEndian.Uint16(b) == magicChecksum {
		s.HasChecksum, s.Checksum = true, binary.BigEndian.Uint32(b[magicSize:])
		b = b[magicSize+lengthSize:]
	}
	s.covered = b
	if len(b) < lengthSize {
		return fmt.Errorf("%w: no metadata size in %d bytes", ErrBadPayload, len(b))
	}
	size := int64(binary.BigEndian.Uint32(b))
	b = b[lengthSize:]
	if size > int64(len(b)) {
		return fmt.Errorf("%w: metadata of %d bytes, %d left", ErrBadPayload, size, len(b))
	}
	s.Metadata, s.Body = b[:size:size], b[size:]
	return nil
}

// Verify compares the checksum, if there is one, with the bytes.
func (s *Section) Verify() error {
	if !s.HasChecksum {
		return nil
	}
	if sum := crc32.Checksum(s.covered, castagnoliTable); sum != s.Checksum {
		return fmt.Errorf("%w: %08x announced, %08x computed", ErrChecksum, s.Checksum, sum)
	}
	return nil
}

// AppendSection appends a payload section with checksum. The broker itself only stores what clients made; this is for
// tests, tools and messages of the broker's own.
func AppendSection(b []byte, meta *pulsarpb.MessageMetadata, body []byte) ([]byte, error) {
	start := len(b)
	b, err := proto.MarshalOptions{}.MarshalAppend(BeginSection(b), meta)
	if err != nil {
		return b[:start], fmt.Errorf("%w: %w", ErrBadPayload, err)
	}
	bodyAt := len(b) - start
	b = append(b, body...)
	EndSection(b[start:], bodyAt)
	return b, nil
}

// BeginSection appends the head of a payload section. The caller appends metadata and body, and calls EndSection.
func BeginSection(b []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, magicChecksum), 0, 0, 0, 0, 0, 0, 0, 0)
}

// EndSection fills in the size of the metadata and the checksum.
func EndSection(section []byte, bodyAt int) {
	const covered = magicSize + lengthSize
	binary.BigEndian.PutUint32(section[covered:], uint32(bodyAt-covered-lengthSize))
	binary.BigEndian.PutUint32(section[magicSize:], crc32.Checksum(section[covered:], castagnoliTable))
}

// Metadata holds the fields of a MessageMetadata that the broker uses. Byte slices alias the input.
type Metadata struct {
	ProducerName      []byte
	PartitionKey      []byte // nil if absent
	OrderingKey       []byte // nil if absent
	UUID              []byte // of a chunked message
	SchemaVersion     []byte
	SequenceID        uint64
	HighestSequenceID uint64 // 0 if absent
	PublishTime       uint64 // ms
	EventTime         uint64 // ms; 0 if absent
	TxnLeast, TxnMost uint64
	DeliverAt         int64 // ms; 0 if absent
	Compression       pulsarpb.CompressionType
	UncompressedSize  uint32
	NumMessages       int32 // 1 for a message that is not a batch
	Chunks, ChunkID   int32 // Chunks 0: not chunked
	ChunkedSize       int32 // of all chunks together
	Marker            int32
	LeastHash         int32 // of the keys of a batch for a scalable topic
	HasLeastHash      bool
	Batch             bool // num_messages_in_batch is there
	IsMarker          bool
	Replicated        bool // replicated_from is there
	ReplicateTo       bool // replicate_to is there
	KeyBase64         bool // PartitionKey is Base64 text
	InTxn             bool
	Encrypted         bool
	KafkaBatch        bool
}

// Compressed reports whether the body is compressed.
func (m *Metadata) Compressed() bool { return m.Compression != pulsarpb.CompressionType_NONE }

// Parse reads the fields of interest. Properties and encryption keys are skipped without validation.
func (m *Metadata) Parse(b []byte) error {
	*m = Metadata{NumMessages: 1}
	var req, txn protoscan.Required
	f := protoscan.Fields{Rest: b}
	for f.Next() {
		switch f.Num {
		case 1:
			req.Saw(0, f.SetBytes(&m.ProducerName))
		case 2:
			req.Saw(1, f.SetU64(&m.SequenceID))
		case 3:
			req.Saw(2, f.SetU64(&m.PublishTime))
		case 22:
			txn.Saw(0, f.SetU64(&m.TxnLeast))
		case 23:
			txn.Saw(1, f.SetU64(&m.TxnMost))
		default:
			m.setOptional(&f)
		}
	}
	if f.Bad || req != 0b111 {
		return fmt.Errorf("%w: message metadata of %d bytes", ErrBadPayload, len(b))
	}
	m.InTxn = txn == 0b11
	return nil
}

//nolint:revive // one case for each field of the message
func (m *Metadata) setOptional(f *protoscan.Fields) {
	switch f.Num {
	case 5:
		m.Replicated = true
	case 6:
		f.SetBytes(&m.PartitionKey)
	case 7:
		m.ReplicateTo = true
	case 8:
		if v, ok := f.Varint(); ok {
			m.Compression = pulsarpb.CompressionType(int32(v))
		}
	case 9:
		f.SetU32(&m.UncompressedSize)
	case 11:
		m.Batch = f.SetI32(&m.NumMessages) || m.Batch
	case 12:
		f.SetU64(&m.EventTime)
	case 13:
		m.Encrypted = true
	case 16:
		f.SetBytes(&m.SchemaVersion)
	case 17:
		f.SetBool(&m.KeyBase64)
	case 18:
		f.SetBytes(&m.OrderingKey)
	case 19:
		f.SetI64(&m.DeliverAt)
	case 20:
		m.IsMarker = f.SetI32(&m.Marker) || m.IsMarker
	case 24:
		f.SetU64(&m.HighestSequenceID)
	case 26:
		f.SetBytes(&m.UUID)
	case 27:
		f.SetI32(&m.Chunks)
	case 28:
		f.SetI32(&m.ChunkedSize)
	case 29:
		f.SetI32(&m.ChunkID)
	case 33:
		m.HasLeastHash = f.SetI32(&m.LeastHash) || m.HasLeastHash
	case 100:
		f.SetBool(&m.KafkaBatch)
	}
}
