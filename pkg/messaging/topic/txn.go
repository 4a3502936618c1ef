package topic

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/messaging/managedledger/logerror"
	"geminga/pkg/messaging/participant"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/messaging/txn"
	"geminga/pkg/messaging/txnbuffer"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/ring"
)

// pageReads is how many pages of aborted transactions a recovery reads at a time.
const pageReads = 32

// txnTracker connects a topic's txnbuffer.Buffer to its log. It writes the markers, moves the read limit, and is restored from
// the snapshot in the ledger list and the entries after that. It runs on the topic's executor.
type txnTracker struct {
	topic       *Topic
	buffer      *txnbuffer.Buffer // nil until a transaction uses the topic
	participant participant.Participant
	last        ledger.Position // up to here the buffer has seen the log

	entries, bytes   int   // since the last snapshot
	commits, aborts  int64 // since the topic was opened
	waitingForFormat []func()
	unverified       int       // producers with messages that wait for a coordinator
	ready            []Message // scratch
	markers          *Producer // takes the receipts of markers
	markerReceipts   markerSink

	// Subscriptions and Kafka's consumers use these too.
	aborted atomic.Pointer[txnbuffer.Aborted]
	inUse   atomic.Bool // older builds refuse the topic
}

func (x *txnTracker) setUp(t *Topic) {
	x.topic = t
	x.participant.SetUp(participant.Env{
		Exec: t.exec, Topic: t.fullName, Verify: t.env.Verify, Logger: t.env.Logger, UseTransactions: x.useFromAnywhere,
		End: func(e txn.End) { t.EndTransaction(e, func(error) {}) },
	})
}

func (x *txnTracker) setBuffer(b *txnbuffer.Buffer) {
	w := &x.topic.publisher
	x.buffer, x.last, x.markers = b, x.topic.managed.LastConfirmed(), &Producer{out: &outbox{sink: &x.markerReceipts}}
	w.txns, w.limitReads, w.stamp = b, x.moveLimit, make([]byte, 0, txnbuffer.MaxMessageStamp)
	x.aborted.Store(b.Aborted())
}

// recover follows recoverOffsets.
func (x *txnTracker) recover(done func(error)) {
	m := x.topic.managed
	if m == nil || m.Transactions() == nil {
		done(nil)
		return
	}
	stored := m.Transactions()
	b, err := txnbuffer.Restore(stored.Snapshot)
	if err != nil {
		done(corrupt(err))
		return
	}
	b.Trim(m.First().Ledger)
	x.setBuffer(b)
	x.inUse.Store(true)
	x.loadPages(b.Pages(), func(err error) {
		if err != nil {
			done(err)
			return
		}
		x.replay(m.Next(stored.At), done)
	})
}

func corrupt(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", logerror.ErrCorrupt, err)
}

func (x *txnTracker) loadPages(pages []ledger.Position, done func(error)) {
	n := min(len(pages), pageReads)
	if n == 0 {
		done(nil)
		return
	}
	var failed error
	missing := n
	for _, at := range pages[:n] {
		x.topic.managed.Scan(x.topic.exec, at, func(e ledger.Entry) bool {
			failed = cmp.Or(failed, corrupt(x.buffer.LoadPage(entryformat.Stamp(e.Payload.Data))))
			return false
		}, func(err error) {
			switch failed, missing = cmp.Or(failed, err), missing-1; {
			case missing > 0:
			case failed != nil:
				done(failed)
			default:
				x.loadPages(pages[n:], done)
			}
		})
	}
}

func (x *txnTracker) replay(from ledger.Position, done func(error)) {
	var failed error
	x.topic.managed.Scan(x.topic.exec, from, func(e ledger.Entry) bool {
		failed = x.note(e.Payload.Data, e.Position)
		return failed == nil
	}, func(err error) {
		x.buffer.Resume()
		x.commits, x.aborts = 0, 0
		x.moveLimit()
		if o := x.topic.offsets; o != nil {
			o.advance(x.buffer)
		}
		for _, o := range x.buffer.Open() {
			x.participant.Join(o.ID, txn.Details{})
		}
		done(cmp.Or(err, corrupt(failed)))
	})
}

// use calls then when the ledger list says that the topic has transactions, and never if the topic closes first.
func (x *txnTracker) use(then func()) {
	switch {
	case x.inUse.Load():
		then()
	case x.topic.isRunning():
		x.waitingForFormat = append(x.waitingForFormat, then)
		if x.buffer != nil {
			return
		}
		x.setBuffer(txnbuffer.New())
		x.topic.managed.UseTransactions(func() {
			x.inUse.Store(true)
			for _, then := range x.waitingForFormat {
				then()
			}
			x.waitingForFormat = nil
		})
	}
}

// useFromAnywhere is use for any goroutine.
func (x *txnTracker) useFromAnywhere(then func()) {
	if x.inUse.Load() {
		then()
		return
	}
	x.topic.exec.PostFunc(func() { x.use(then) })
}

// stored takes the ops that the log has completed, before their receipts are sent and before cursors are woken.
func (x *txnTracker) stored(ops []managedledger.Op, at ledger.Position) {
	saving := x.entries >= checkpointEntries || x.bytes >= checkpointBytes
	for i := range ops {
		if !ops[i].Barrier {
			_ = x.note(ops[i].Payload.Data, at) // the buffer has made the stamp itself
			x.last = at
			at.Entry++
		}
	}
	x.moveLimit()
	if !saving && (x.entries >= checkpointEntries || x.bytes >= checkpointBytes) {
		x.topic.managed.SaveCheckpoint()
	}
}

func (x *txnTracker) note(entry []byte, at ledger.Position) error {
	x.entries, x.bytes = x.entries+1, x.bytes+len(entry)
	stamp := entryformat.Stamp(entry)
	if stamp == nil {
		return nil
	}
	outcome, err := x.buffer.Stored(stamp, at, func() int64 { return firstOffset(entry) })
	switch outcome {
	case txnbuffer.EndedByCommit:
		x.commits++
	case txnbuffer.EndedByAbort:
		x.aborts++
	}
	return err
}

// moveLimit must follow every change of the buffer's entries, stored or in flight. The log lets cursors read an entry a moment
// before the topic hears that it is stored, so one in flight sets a limit too.
func (x *txnTracker) moveLimit() {
	limit := ledger.Latest
	if open := x.buffer.Open(); len(open) > 0 {
		limit = open[0].First.Preceding()
	} else if x.buffer.Writing() {
		limit = x.last
	}
	x.topic.managed.SetReadLimit(limit)
}

func (x *txnTracker) checkpoint() *ledgerlist.Transactions {
	x.entries, x.bytes = 0, 0
	x.buffer.Trim(x.topic.managed.First().Ledger)
	return &ledgerlist.Transactions{At: x.last, Snapshot: x.buffer.Snapshot()}
}

// hasOpen reports that a transaction has written to the topic, or is about to, and has not ended.
func (x *txnTracker) hasOpen() bool { return x.participant.Len() > 0 }

// EndTransaction stores the outcome of a transaction's messages. It writes a marker even if it knows none: a later owner may have
// them, and then the marker fails. done runs on the topic's executor, and must not call the topic.
func (t *Topic) EndTransaction(e txn.End, done func(error)) {
	if err := t.ready(); err != nil || t.managed == nil {
		done(err)
		return
	}
	t.usage.count++
	x := &t.txns
	if !x.inUse.Load() {
		retry := t.untilClosed(func(error) { t.EndTransaction(e, done) })
		x.use(func() { retry(nil) })
		return
	}
	x.participant.Ended(e)
	if t.opts.ImportsFrom != "" && !x.buffer.MayWrite(e.ID) { // a marker would take the offset of one of the source's records
		answer := t.untilClosed(done)
		t.managed.ConfirmOwner(func() { answer(nil) })
		return
	}
	stamp, control := x.buffer.End(e)
	x.markerReceipts.waiting.Push(done)
	t.publisher.addMarker(x.markers, t.publisher.brokerEntry.marker(e, stamp, control, time.Now().UnixMilli()))
}

// markerSink stands in for a connection, so that markers get receipts like messages.
type markerSink struct {
	waiting ring.Queue[func(error)]
}

// CloseProducer implements Sink. The producer of markers is never closed.
func (s *markerSink) CloseProducer(uint64) {}

// Receipts implements Sink.
func (s *markerSink) Receipts(rs []Receipt) {
	for i := range rs {
		done := s.waiting.Pop()
		if rs[i].Err != nil {
			done(refusal.ErrNotReady)
		} else {
			done(nil)
		}
	}
}

// Judge says what an entry up to the read limit, or of the compacted ledger, is to readers. Any goroutine.
func (t *Topic) Judge(entry []byte, at ledger.Position) txnbuffer.Verdict {
	if stamp := entryformat.Stamp(entry); stamp != nil {
		return t.txns.aborted.Load().Judge(stamp, at)
	}
	return txnbuffer.Committed
}

// Readable reports that no open transaction holds back the stored entry at a position. Ask before Judge. Any goroutine.
func (t *Topic) Readable(at ledger.Position) bool {
	return t.managed == nil || !t.managed.LastReadable().Less(at)
}

// EndAcks stores the outcome of a transaction's acknowledgements on a subscription. done runs on the executor of either, and must
// not call the topic.
func (t *Topic) EndAcks(name string, e txn.End, done func(error)) {
	switch s, err := t.subs.slots[name], t.ready(); {
	case err != nil || t.managed == nil:
		done(err)
	case s == nil || !t.txns.inUse.Load():
		// The marker proves that no later owner has the subscription, and makes the format allow the cursor's notes.
		t.EndTransaction(e, func(err error) {
			if err != nil || s == nil {
				done(err)
				return
			}
			t.exec.PostFunc(func() { t.EndAcks(name, e, done) })
		})
	case s.state != slotOpen:
		s.await(func() { t.EndAcks(name, e, done) }, done)
	default:
		s.sub.Executor().PostFunc(func() { s.sub.EndAcks(e, done) })
	}
}

// hasPageIn reports that every opening of the topic reads an entry of a ledger.
func (x *txnTracker) hasPageIn(id ledger.ID) bool {
	return x.buffer != nil && slices.ContainsFunc(x.buffer.Pages(), func(p ledger.Position) bool { return p.Ledger == id })
}

// endRestored ends the transactions that a backup has caught open, as the backup says. No coordinator is asked: one of this
// cluster may know a later outcome, for messages that the backup lacks.
func (x *txnTracker) endRestored() {
	restored := x.topic.managed.Restored()
	if restored == nil || x.buffer == nil {
		return
	}
	for _, o := range slices.Clone(x.buffer.Open()) {
		if o.First.Ledger <= restored.Through {
			x.topic.EndTransaction(txn.End{ID: o.ID, Commit: restored.Outcomes.Commits(o.ID.Most, o.ID.Least)}, func(error) {})
		}
	}
}
