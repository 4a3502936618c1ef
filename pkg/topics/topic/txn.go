package topic

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/ring"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnbuffer"
)

// pageReads is how many pages of aborted transactions a recovery reads at a time.
const pageReads = 32

// Transactions connects a topic's txnbuffer.Buffer to its log. It writes the markers, moves the read limit, and is restored from
// the snapshot in the ledger list and the entries after that. It runs on the topic's executor.
type Transactions struct {
	*core
	publisher   *publisher
	subs        *subscriptionSet
	termination *Termination
	verifier    txn.Verifier            // nil: there are no coordinators
	recovered   func(*txnbuffer.Buffer) // KafkaLog.transactionsRecovered

	buffer      *txnbuffer.Buffer // nil until a transaction uses the topic
	participant txn.Participant
	last        ledger.Position // up to here the buffer has seen the log

	entries, bytes   int   // since the last snapshot
	commits, aborts  int64 // since the topic was opened
	waitingForFormat []func()
	unverified       int       // producers with messages that wait for a coordinator
	admitted         []Message // scratch
	markers          *Producer // takes the receipts of markers
	markerReceipts   markerSink

	// Subscriptions and Kafka's consumers use these too.
	aborted atomic.Pointer[txnbuffer.Aborted]
	inUse   atomic.Bool // older builds refuse the topic
}

func (x *Transactions) setUp() {
	x.participant.SetUp(txn.Env{
		Exec: x.exec, Topic: x.fullName, Verify: x.verifier, Logger: x.logger, UseTransactions: x.useFromAnywhere,
		End: func(e txn.End) { x.End(e, func(error) {}) },
	})
}

func (x *Transactions) setBuffer(b *txnbuffer.Buffer) {
	w := x.publisher
	x.buffer, x.last, x.markers = b, x.managed.LastConfirmed(), &Producer{out: &outbox{sink: &x.markerReceipts}}
	w.txns, w.limitReads, w.stamp = b, x.moveLimit, make([]byte, 0, txnbuffer.MaxMessageStamp)
	x.aborted.Store(b.Aborted())
}

// recover follows recoverOffsets.
func (x *Transactions) recover(done func(error)) {
	m := x.managed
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

func (x *Transactions) loadPages(pages []ledger.Position, done func(error)) {
	n := min(len(pages), pageReads)
	if n == 0 {
		done(nil)
		return
	}
	var failed error
	missing := n
	for _, at := range pages[:n] {
		x.managed.Scan(x.exec, at, func(e ledger.Entry) bool {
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

func (x *Transactions) replay(from ledger.Position, done func(error)) {
	var failed error
	x.managed.Scan(x.exec, from, func(e ledger.Entry) bool {
		failed = x.note(e.Payload.Data, e.Position)
		return failed == nil
	}, func(err error) {
		x.buffer.Resume()
		x.commits, x.aborts = 0, 0
		x.moveLimit()
		x.recovered(x.buffer)
		for _, o := range x.buffer.Open() {
			x.participant.Join(o.ID, txn.Details{})
		}
		done(cmp.Or(err, corrupt(failed)))
	})
}

// use calls then when the ledger list says that the topic has transactions, and never if the topic closes first.
func (x *Transactions) use(then func()) {
	switch {
	case x.inUse.Load():
		then()
	case x.isRunning():
		x.waitingForFormat = append(x.waitingForFormat, then)
		if x.buffer != nil {
			return
		}
		x.setBuffer(txnbuffer.New())
		x.managed.UseTransactions(func() {
			x.inUse.Store(true)
			for _, then := range x.waitingForFormat {
				then()
			}
			x.waitingForFormat = nil
		})
	}
}

// useFromAnywhere is use for any goroutine.
func (x *Transactions) useFromAnywhere(then func()) {
	if x.inUse.Load() {
		then()
		return
	}
	x.exec.PostFunc(func() { x.use(then) })
}

// stored takes the ops that the log has completed, before their receipts are sent and before cursors are woken.
func (x *Transactions) stored(ops []managedledger.Op, at ledger.Position) {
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
		x.managed.SaveCheckpoint()
	}
}

func (x *Transactions) note(entry []byte, at ledger.Position) error {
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
func (x *Transactions) moveLimit() {
	limit := ledger.Latest
	if open := x.buffer.Open(); len(open) > 0 {
		limit = open[0].First.Preceding()
	} else if x.buffer.Writing() {
		limit = x.last
	}
	x.managed.SetReadLimit(limit)
}

func (x *Transactions) checkpoint() *ledgerlist.Transactions {
	x.entries, x.bytes = 0, 0
	x.buffer.Trim(x.managed.First().Ledger)
	return &ledgerlist.Transactions{At: x.last, Snapshot: x.buffer.Snapshot()}
}

// hasOpen reports that a transaction has written to the topic, or is about to, and has not ended.
func (x *Transactions) hasOpen() bool { return x.participant.Len() > 0 }

// End stores the outcome of a transaction's messages. It writes a marker even if it knows none: a later owner may have
// them, and then the marker fails. done runs on the topic's executor, and must not call the topic.
func (x *Transactions) End(e txn.End, done func(error)) {
	if err := x.ready(); err != nil || x.managed == nil {
		done(err)
		return
	}
	x.uses++
	if !x.inUse.Load() {
		retry := x.untilClosed(func(error) { x.End(e, done) })
		x.use(func() { retry(nil) })
		return
	}
	x.participant.Ended(e)
	if x.opts.ImportsFrom != "" && !x.buffer.MayWrite(e.ID) { // a marker would take the offset of one of the source's records
		answer := x.untilClosed(done)
		x.managed.ConfirmOwner(func() { answer(nil) })
		return
	}
	stamp, control := x.buffer.End(e)
	x.markerReceipts.waiting.Push(done)
	x.publisher.addMarker(x.markers, x.publisher.brokerEntry.marker(e, stamp, control, time.Now().UnixMilli()))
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
func (x *Transactions) Judge(entry []byte, at ledger.Position) txnbuffer.Verdict {
	if stamp := entryformat.Stamp(entry); stamp != nil {
		return x.aborted.Load().Judge(stamp, at)
	}
	return txnbuffer.Committed
}

// Readable reports that no open transaction holds back the stored entry at a position. Ask before Judge. Any goroutine.
func (x *Transactions) Readable(at ledger.Position) bool {
	return x.managed == nil || !x.managed.LastReadable().Less(at)
}

// EndAcks stores the outcome of a transaction's acknowledgements on a subscription. done runs on the executor of either, and must
// not call the topic.
func (x *Transactions) EndAcks(name string, e txn.End, done func(error)) {
	switch s, err := x.subs.slots[name], x.ready(); {
	case err != nil || x.managed == nil:
		done(err)
	case s == nil || !x.inUse.Load():
		// The marker proves that no later owner has the subscription, and makes the format allow the cursor's notes.
		x.End(e, func(err error) {
			if err != nil || s == nil {
				done(err)
				return
			}
			x.exec.PostFunc(func() { x.EndAcks(name, e, done) })
		})
	case s.state != slotOpen:
		s.await(func() { x.EndAcks(name, e, done) }, done)
	default:
		s.sub.Executor().PostFunc(func() { s.sub.EndAcks(e, done) })
	}
}

// hasPageIn reports that every opening of the topic reads an entry of a ledger.
func (x *Transactions) hasPageIn(id ledger.ID) bool {
	return x.buffer != nil && slices.ContainsFunc(x.buffer.Pages(), func(p ledger.Position) bool { return p.Ledger == id })
}

// endRestored ends the transactions that a backup has caught open, as the backup says. No coordinator is asked: one of this
// cluster may know a later outcome, for messages that the backup lacks.
func (x *Transactions) endRestored() {
	restored := x.managed.Restored()
	if restored == nil || x.buffer == nil {
		return
	}
	for _, o := range slices.Clone(x.buffer.Open()) {
		if o.First.Ledger <= restored.Through {
			x.End(txn.End{ID: o.ID, Commit: restored.Outcomes.Commits(o.ID.Most, o.ID.Least)}, func(error) {})
		}
	}
}
