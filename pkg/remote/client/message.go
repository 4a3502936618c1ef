package client

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/rpc/pulsarpb"
)

// Position names an entry of a partition.
type Position struct{ Ledger, Entry int64 }

func (p Position) compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Ledger, o.Ledger), cmp.Compare(p.Entry, o.Entry))
}

// completed returns the last entry that has arrived completely when p has. If Key_Shared has split the message at p off its batch,
// that is the entry before the batch.
func (p Position) completed() Position {
	const splitFlag, entryShift = 1 << 62, 33 // see keyshared.SplitID, which is part of the broker
	if p.Entry >= splitFlag {
		p.Entry = (p.Entry-splitFlag)>>entryShift - 1
	}
	return p
}

func positionOf(id *pulsarpb.MessageIdData) Position {
	return Position{int64(id.GetLedgerId()), int64(id.GetEntryId())}
}

func (p Position) encode() *pulsarpb.MessageIdData {
	return &pulsarpb.MessageIdData{LedgerId: new(uint64(p.Ledger)), EntryId: new(uint64(p.Entry))}
}

// MessageID names a message. The receipt of a duplicate has the position -1:-1.
type MessageID struct {
	Position             // of a chunked message: its last chunk
	Topic      string    // the full name of the partition; empty in an id that was parsed
	Partition  int32     // -1: the topic is not partitioned
	BatchIndex int32     // -1: not in a batch
	BatchSize  int32     // 0: not in a batch, or unknown
	FirstChunk *Position // nil: not chunked
}

// Earliest is before every message.
func Earliest() MessageID {
	return MessageID{Position: Position{-1, -1}, Partition: -1, BatchIndex: -1}
}

// Latest is after every message.
func Latest() MessageID {
	return MessageID{Position: Position{math.MaxInt64, math.MaxInt64}, Partition: -1, BatchIndex: -1}
}

// isEnd is true for Earliest and Latest, which are valid in every partition.
func (id MessageID) isEnd() bool { return id.Ledger < 0 || id.Ledger == math.MaxInt64 }

// String returns ledger:entry:partition, followed by :index in a batch.
func (id MessageID) String() string {
	s := fmt.Sprintf("%d:%d:%d", id.Ledger, id.Entry, id.Partition)
	if id.BatchIndex >= 0 {
		s += ":" + strconv.Itoa(int(id.BatchIndex))
	}
	return s
}

// ParseMessageID reads what String returns, ledger:entry, "earliest" and "latest".
func ParseMessageID(s string) (MessageID, error) {
	switch s {
	case "earliest":
		return Earliest(), nil
	case "latest":
		return Latest(), nil
	}
	bad := fmt.Errorf("%w: the message id %.100q is not ledger:entry[:partition[:index]], earliest or latest", ErrBadOption, s)
	numbers, parts := [4]int64{2: -1, 3: -1}, strings.SplitN(s, ":", 4)
	for i, part := range parts {
		var err error
		numbers[i], err = strconv.ParseInt(part, 10, 64>>(i/2))
		if err != nil || len(parts) < 2 || numbers[i] < -1 {
			return MessageID{}, bad
		}
	}
	return MessageID{Position: Position{numbers[0], numbers[1]}, Partition: int32(numbers[2]), BatchIndex: int32(numbers[3])}, nil
}

// Bytes returns the id as Pulsar's clients serialize it.
func (id MessageID) Bytes() []byte {
	data := id.encode()
	data.BatchSize = &id.BatchSize
	if id.Partition >= 0 {
		data.Partition = &id.Partition
	}
	if id.BatchIndex >= 0 {
		data.BatchIndex = &id.BatchIndex
	}
	if id.FirstChunk != nil {
		data.FirstChunkMessageId = id.FirstChunk.encode()
		data.FirstChunkMessageId.Partition, data.FirstChunkMessageId.BatchSize = data.Partition, data.BatchSize
	}
	b, _ := proto.Marshal(data) // the required fields are set
	return b
}

// MessageIDFromBytes is the reverse of Bytes.
func MessageIDFromBytes(b []byte) (MessageID, error) {
	var data pulsarpb.MessageIdData
	if err := (proto.UnmarshalOptions{RecursionLimit: 4}).Unmarshal(b, &data); err != nil {
		return MessageID{}, fmt.Errorf("%w: not a serialized message id", ErrBadOption)
	}
	id := MessageID{
		Position: positionOf(&data), Partition: data.GetPartition(), BatchIndex: data.GetBatchIndex(), BatchSize: data.GetBatchSize(),
	}
	if data.FirstChunkMessageId != nil {
		id.FirstChunk = new(positionOf(data.FirstChunkMessageId))
	}
	return id, nil
}

// Message is a message that a consumer has received.
type Message struct {
	ID         MessageID
	Payload    []byte
	NullValue  bool
	Key        string
	HasKey     bool
	KeyBase64  bool // Key is the Base64 text of bytes
	Properties map[string]string
	// PropertyList has the properties as they are stored: in order, and with the names that are repeated.
	PropertyList []*pulsarpb.KeyValue

	OrderingKey   []byte
	PublishTime   time.Time
	EventTime     time.Time // zero: none
	Producer      string
	SequenceID    int64
	SchemaVersion int64
	// ReplicatedFrom is the cluster that it was published in, if that is another.
	ReplicatedFrom string
	Redeliveries   int

	// Encryption is the metadata of an encrypted entry. Payload is then as it is stored: perhaps a batch, perhaps compressed.
	Encryption *pulsarpb.MessageMetadata
}

// Outgoing is a message to be sent. Its producer keeps Payload until the send is done.
type Outgoing struct {
	Payload    []byte
	NullValue  bool
	Key        string
	HasKey     bool // needed only for the empty key
	KeyBase64  bool // Key is the Base64 text of bytes
	Properties map[string]string
	// PropertyList is sent after Properties. It keeps its order, and may repeat a name.
	PropertyList []*pulsarpb.KeyValue

	OrderingKey []byte
	EventTime   time.Time
	DeliverAt   time.Time
	ReplicateTo []string // the names of clusters
	SequenceID  *int64   // nil: the next one
}

func (m *Outgoing) key() *string {
	if m.HasKey || m.Key != "" {
		return new(m.Key)
	}
	return nil
}

func (m *Outgoing) pairs() []*pulsarpb.KeyValue {
	return append(pairsOf(m.Properties), m.PropertyList...)
}

// size is about what the message takes in memory.
func (m *Outgoing) size() int {
	n := len(m.Payload) + len(m.Key) + len(m.OrderingKey)
	for key, value := range m.Properties {
		n += len(key) + len(value) + 8
	}
	for _, pair := range m.PropertyList {
		n += len(pair.GetKey()) + len(pair.GetValue()) + 8
	}
	for _, cluster := range m.ReplicateTo {
		n += len(cluster) + 2
	}
	return n
}

func millisOf(t time.Time) uint64 {
	if t.IsZero() {
		return 0
	}
	return uint64(max(0, t.UnixMilli()))
}

func timeOf(millis uint64) time.Time {
	if millis == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(millis))
}
