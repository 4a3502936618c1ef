package topic

import (
	"slices"
	"sync/atomic"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// nonPersistentLog is the log of a non-persistent topic. It stores nothing, and a message gets its receipt at once. Each
// subscription delivers the message if a consumer has permits and a writable connection at that moment, and otherwise drops
// and counts it. Nothing is redelivered, acknowledgements have no effect, and a subscription ends with its last consumer.
//
//	Publish ─▶ Add ─▶ Completed ─▶ receipt
//	             └─▶ one offer per subscription ─▶ its executor: dispatchOrDrop
//
// Positions start from entry 0 of ledger 0 each time the topic is opened.
type nonPersistentLog struct {
	exec     *executor.Executor // the topic's
	listener managedledger.Listener
	subs     *subscriptionSet

	next atomic.Int64 // entry
}

// Add completes at once.
func (l *nonPersistentLog) Add(ops []managedledger.Op) {
	entries := ops
	if isBarrier := func(op managedledger.Op) bool { return op.Barrier }; slices.ContainsFunc(ops, isBarrier) {
		entries = slices.DeleteFunc(slices.Clone(ops), isBarrier)
	}
	n := int64(len(entries))
	first := ledger.Position{Entry: ledger.EntryID(l.next.Add(n) - n)}
	for _, s := range l.subs.slots {
		if s.state == slotOpen {
			s.sub.Offer(entries, first)
		}
	}
	l.listener.Completed(ops, first)
}

func (l *nonPersistentLog) LastConfirmed() ledger.Position {
	return ledger.Position{Entry: ledger.EntryID(l.next.Load()) - 1}
}

func (l *nonPersistentLog) Exists(ledger.Position) bool { return false }

func (l *nonPersistentLog) Cursors() []string { return nil }

func (l *nonPersistentLog) OpenCursor(o cursor.Options, done func(*cursor.Cursor, error)) {
	o.Executor.PostFunc(func() { done(nil, refusal.ErrNonPersistent) })
}

func (l *nonPersistentLog) DeleteCursor(_ string, done func(error)) { l.later(done) }

func (l *nonPersistentLog) Stats() managedledger.Stats {
	return managedledger.Stats{LastConfirmed: l.LastConfirmed()}
}

func (l *nonPersistentLog) Terminated() bool { return false }

// Terminate is never called: Termination.Terminate refuses a non-persistent topic.
func (l *nonPersistentLog) Terminate(func()) {}

func (l *nonPersistentLog) Close(done func(error)) { l.later(done) }

func (l *nonPersistentLog) Delete(done func(error)) { l.later(done) }

func (l *nonPersistentLog) later(done func(error)) { l.exec.PostFunc(func() { done(nil) }) }
