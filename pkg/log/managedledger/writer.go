package managedledger

import (
	"math"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/ledger"
)

// ledgerWriter tracks the appends to one ledger. It is their ledger.Waiter and also the task that handles their
// acknowledgements, so any number of them between two turns of the executor cost one task.
//
//	stream                                     executor
//	1 acked = 7                                1 posted = false
//	2 posted was true: posts nothing           2 reads acked: 7 or later
//
// The task clears the flag before it reads acked, so it misses no acknowledgement.
type ledgerWriter struct {
	appender *appender
	ref      ledger.Ref
	created  time.Time

	// Owned by the topic's executor.
	next           ledger.EntryID // the next to send
	bytes          int64          // sent
	lastProgress   time.Time      // of the latest acknowledgement, or the first append after a pause
	failureHandled bool
	onRolled       []func() // callers of Roll

	// Written by the topic's executor; cursors read them through the logView.
	confirmed     atomic.Int64 // the last completed entry
	confirmedSize atomic.Int64 // bytes up to and including it

	// Written by the stream's goroutine.
	acked   atomic.Int64
	failure atomic.Pointer[error] // no acknowledgement follows it
	posted  atomic.Bool
	crowded atomic.Bool
}

func newLedgerWriter(a *appender, ref ledger.Ref) *ledgerWriter {
	w := &ledgerWriter{appender: a, ref: ref, created: time.Now()}
	w.confirmed.Store(int64(ledger.NoEntry))
	w.acked.Store(int64(ledger.NoEntry))
	return w
}

// Appended implements ledger.Waiter.
func (w *ledgerWriter) Appended(_ ledger.Ref, last ledger.EntryID, err error) {
	if int64(last) > w.acked.Load() {
		w.acked.Store(int64(last))
	}
	if err != nil {
		failure := err // a copy, so that only a failure allocates
		w.failure.CompareAndSwap(nil, &failure)
	}
	if w.posted.CompareAndSwap(false, true) {
		w.appender.env.Executor.Post(w)
	}
}

// Move implements ledger.Mover. The rollover begins with the next acknowledgement.
func (w *ledgerWriter) Move() { w.crowded.Store(true) }

// Run implements executor.Task.
func (w *ledgerWriter) Run() {
	w.posted.Store(false)
	w.appender.handleAcks(w)
}

func (w *ledgerWriter) lastAcked() ledger.EntryID {
	return min(ledger.EntryID(w.acked.Load()), w.next-1)
}

func (w *ledgerWriter) lastConfirmed() ledger.EntryID { return ledger.EntryID(w.confirmed.Load()) }

// outstanding returns the entries sent and not completed.
func (w *ledgerWriter) outstanding() int64 { return int64(w.next) - 1 - w.confirmed.Load() }

// entries returns the entries sent.
func (w *ledgerWriter) entries() int64 { return int64(w.next) }

// room returns how many more entries fit within limit.
func (w *ledgerWriter) room(limit int64) int {
	return int(min(max(limit-w.entries(), 0), math.MaxInt32))
}
