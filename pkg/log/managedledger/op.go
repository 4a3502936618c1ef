package managedledger

import (
	"time"

	"geminga/pkg/storage/ledger"
)

// Op is one addition to the log. Messages, Owner, Sequence and Highest are the caller's: they come back in
// Listener.Completed untouched.
type Op struct {
	Payload  ledger.Payload
	Owner    any    // a pointer, of the producer
	Sequence uint64 // first sequence id in the entry
	Highest  uint64 // last sequence id in the entry
	Time     int64  // of the entry, for FindTime; 0: unknown
	Messages int32  // messages in the entry
	// Barrier marks an op without an entry, which completes when everything added before it has.
	Barrier bool
	Chunk   bool // the entry is a part of a larger message; the caller's, too

	times struct{ added, sent time.Duration } // since addStats.start
}

// Listener is implemented by the topic. Its methods are called on the topic's executor, never from inside Add.
type Listener interface {
	// Completed says that ops are on a quorum and readable. They come in the order of Add, each once. Apart from barriers,
	// they have consecutive entry ids from first on; if all are barriers, first is the next entry's position. The slice
	// and the payloads are valid only during the call.
	Completed(ops []Op, first ledger.Position)
	// Lost says that another owner has taken over, or that the log cannot go on: nothing completes any more. The outcome
	// of ops that have not completed is unknown. It is called at most once.
	Lost(err error)
}
