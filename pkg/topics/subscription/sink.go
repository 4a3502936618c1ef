package subscription

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/topicstats"
)

// ReplicatorSink is the Sink of a replicator.
type ReplicatorSink interface {
	Sink
	// Describe fills in what is known of the connection to the other cluster. It is called on the subscription's executor.
	Describe(*topicstats.Replicator)
}

// Delivery is an entry on its way to a consumer.
type Delivery struct {
	Entry      ledger.Entry
	AckSet     []int64 // set bits are messages of the batch that are not acknowledged yet; nil: all; immutable
	Redelivery uint32  // how often consumers asked for it again
	Messages   int32   // messages in the entry that count against permits
}

// Sink is the connection of a consumer, as a subscription sees it. A front end implements it.
//
// Its methods are called on the executors of subscriptions, several at once. They must not block, must not call back into the
// subscription, and must be harmless after the connection is gone.
type Sink interface {
	// Deliver passes entries in the order in which the consumer must see them. The Sink owns the payload references from now on,
	// whether or not it can send them. The slice is reused after the call.
	Deliver(c *Consumer, ds []Delivery)
	// CloseConsumer tells the client to look the topic up again. The subscription has already removed the consumer.
	CloseConsumer(id uint64)
	// ActiveChanged tells the client whether its consumer of a failover subscription is the active one. It is called after the done
	// of Connect.
	ActiveChanged(c *Consumer, active bool)
	// ReachedEnd tells the client that the topic is terminated and the consumer's subscription has no backlog.
	ReachedEnd(c *Consumer)
	// Room is how many payload bytes the connection should be given now; a single entry may exceed it. It is 0 while much output is
	// queued. When it rises again, the broker posts Consumer.Resume for each consumer that got 0; Room shows the change before that.
	Room() int
}

// SharedSink is a Sink of many consumers. It is told which of them wait, so that it need not resume all.
type SharedSink interface {
	Sink
	// Wait says that Room was 0 for the consumer. It is not repeated before the consumer's Resume.
	Wait(c *Consumer)
}
