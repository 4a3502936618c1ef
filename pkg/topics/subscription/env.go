package subscription

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/ratelimit"
	"geminga/pkg/topics/topicstats"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnbuffer"
)

// Topic is what a subscription may ask of its topic. It calls the methods on its own executor. None blocks: all but
// Judge post their work to the topic's executor, where done runs too.
type Topic interface {
	// Judge says what an entry is to readers.
	Judge(entry []byte, at ledger.Position) txnbuffer.Verdict
	// FindTime finds the first entry that was published at or after a time, which with compacted may be one that only the
	// compacted ledger has.
	FindTime(millis int64, compacted bool, done func(ledger.Position, error))
	// LastMessage finds the last message that a consumer can read, which may read the compacted form.
	LastMessage(compacted bool, done func(LastMessage, error))
	// Subscribe takes back a request that has reached a subscription after its end.
	Subscribe(r Request, done func(*Consumer, error))
	// Unsubscribe deletes the subscription of a consumer.
	Unsubscribe(c *Consumer, force bool, done func(error))
	// Ended says that a subscription has ended by itself, and is to be removed.
	Ended(s *Subscription)
	// Moved says that something other than a consumer's acknowledgement has moved a subscription's mark-delete position. With
	// rewound, it has also forgotten the acknowledgements behind the new one.
	Moved(name string, from, to ledger.Position, rewound bool)
	// UseTransactions calls then when the topic's stored format allows transactions, perhaps inline.
	UseTransactions(then func())
}

// Log is the part of a managed ledger that any goroutine may use.
type Log interface {
	LastReadable() ledger.Position
	Next(p ledger.Position) ledger.Position
	Floor(p ledger.Position) ledger.Position
	BytesAfter(p ledger.Position) int64
	Scan(exec *executor.Executor, from ledger.Position, visit func(ledger.Entry) bool, done func(error))
}

// Env is shared by the subscriptions of a topic, across their executors. Only its atomic fields change.
type Env struct {
	Topic           Topic
	Offsets         Offsets
	TopicName       string
	Partition       int // -1: the topic is no partition
	Log             Log // nil: the topic is not persistent
	LastConfirmed   func() ledger.Position
	NewName         func() string // for a consumer that gives none
	Unacked         *UnackedLimit // nil: the broker has no limit
	Unpackers       *sync.Pool    // see dispatcher.borrowUnpacker
	Verify          txn.Verifier  // nil: there are no transactions
	SendDeadLetters DeadLetterSender
	Metrics         *topicstats.Metrics
	Logger          *slog.Logger

	DispatchRate atomic.Pointer[ratelimit.Limit] // of all subscriptions together; nil: no limit
	Out          topicstats.Traffic              // includes subscriptions that are gone

	consumers atomic.Int32
	offers    sync.Pool // see Subscription.Offer
}
