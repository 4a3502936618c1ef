package topic

import (
	"errors"

	"geminga/pkg/storage/ledger"
)

// NoPosition is the position in the receipt of a duplicate: all bits set, as clients expect.
var NoPosition = ledger.Position{Ledger: ^ledger.ID(0), Entry: ledger.NoEntry}

// Receipt is the outcome of one published message (or batch of messages that travels as one).
type Receipt struct {
	ProducerID        uint64
	SequenceID        uint64
	HighestSequenceID uint64
	Position          ledger.Position // NoPosition for a duplicate
	Err               error           // nil, a Refusal, or ErrDropped, for which the client gets nothing
	Size              int             // payload bytes as given to Publish
	Token             any             // as given to Publish
	// Offset is the index of the first message, if the topic has an index. For one of Kafka's duplicates it is the original's.
	Offset     int64
	AppendTime int64 // ms; 0 unless Message.AppendTime
}

// Sink is the connection of a producer, as a topic sees it. A front end implements it.
//
// Its methods are called on the executors of topics, several at once. They must not block, must not call back into the topic, and
// must be harmless after the connection is gone. Two Sinks are the same connection exactly when they are equal (==).
type Sink interface {
	// Receipts are in order per producer. Each message that was given to Publish comes back here exactly once. The slice is reused
	// after the call.
	Receipts(rs []Receipt)
	// CloseProducer tells the client to look the topic up again. The topic has already removed the producer.
	CloseProducer(id uint64)
}

// ErrDropped is the result of a message that was not stored and whose producer was closed. The client gets no answer and
// resends the message after reconnecting. The receipt exists so that the broker's count of messages in flight stays exact.
var ErrDropped = errors.New("message dropped, its producer was closed")
