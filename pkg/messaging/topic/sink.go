package topic

import (
	"geminga/pkg/observe/tracing"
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
	Spans             *tracing.Spans  // as given to Publish
	// Offset is the index of the first message, if the topic has an index. For one of Kafka's duplicates it is the original's.
	Offset     int64
	AppendTime int64 // ms; 0 unless Message.AppendTime
}

// Delivery is an entry on its way to a consumer.
type Delivery struct {
	Entry      ledger.Entry
	AckSet     []int64 // set bits are messages of the batch that are not acknowledged yet; nil: all; immutable
	Redelivery uint32  // how often consumers asked for it again
	Messages   int32   // messages in the entry that count against permits
}

// Sink is a connection, as a topic sees it. The broker implements it.
//
// Its methods are called on executors of topics and of subscriptions, several at once; they must not block, must not
// call back into the topic, and must be harmless after the connection is gone. Slices passed to them are reused
// after the call. Two Sinks are the same connection exactly when they are equal (==).
type Sink interface {
	// Receipts are in order per producer. Each message that was given to Publish comes back here exactly once.
	Receipts(rs []Receipt)
	// Deliver passes entries in the order in which the consumer must see them. The Sink owns the payload
	// references from now on, whether or not it can send them.
	Deliver(c *Consumer, ds []Delivery)
	// CloseProducer and CloseConsumer tell the client to look the topic up again. The topic has already removed the
	// producer or consumer.
	CloseProducer(id uint64)
	CloseConsumer(id uint64)
	// ActiveChanged tells the client whether its consumer of a failover subscription is the active one. It is called
	// after Subscribe's done.
	ActiveChanged(c *Consumer, active bool)
	// ReachedEnd tells the client that the topic is terminated and the consumer's subscription has no backlog.
	ReachedEnd(c *Consumer)
	// Room is how many payload bytes the connection should be given now; a single entry may exceed it. It is 0 while much
	// output is queued. When it rises again, the broker posts Consumer.Resume for each consumer that got 0; Room
	// shows the change before that.
	Room() int
}

// SharedSink is a Sink of many consumers. It is told which of them wait, so that it need not resume all.
type SharedSink interface {
	Sink
	// Wait says that Room was 0 for the consumer. It is not repeated before the consumer's Resume.
	Wait(c *Consumer)
}
