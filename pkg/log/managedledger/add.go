package managedledger

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Limits of one Bookies.Append.
const (
	sendEntries = 1024
	sendBytes   = 4 << 20
)

// appender sends pending ops to the current ledger and completes them in order. It also replaces that ledger when it is full
// (rollover.go) or its group fails (failover.go). It runs on the topic's executor.
//
// Any number of entries may be in flight, but never to two ledgers. Otherwise a crash could keep a later message and lose an
// earlier one, and the producer's retry of the earlier one would look like a duplicate.
type appender struct {
	env     *Env
	opts    *Options
	log     *slog.Logger
	state   *state
	shared  *sharedlog.Log
	list    *ledgerList
	times   *timeIndex
	cursors *cursor.Set
	events  appenderEvents

	pending    ring
	current    *ledgerWriter
	roll       rollover
	completing bool             // inside Listener.Completed
	batch      []ledger.Payload // scratch
	barrier    barrierTask
	stats      addStats
}

// appenderEvents is how the appender reports to its managed ledger.
type appenderEvents struct {
	lost     func(error)                // the log cannot go on
	stored   func(last ledger.Position) // entries are confirmed
	switched func()                     // there is a new current ledger
	closed   func()                     // in stateClosing: all ops have completed, and the list has no open ledger
}

// Add appends ops in order. It retains the payloads; the caller keeps the slice. After Lost or Close it does nothing.
func (m *ManagedLedger) Add(ops []Op) {
	m.assertCurrent()
	if m.state == stateOpen {
		m.appender.add(ops)
	}
}

func (a *appender) add(ops []Op) {
	now := time.Since(a.stats.start)
	for i := range ops {
		ops[i].Payload.Retain()
		a.pending.push(&ops[i])
		a.pending.at(a.pending.tail - 1).times.added = now
	}
	a.send()
}

// send appends unsent ops to the current ledger, as many as the rollover phase allows.
func (a *appender) send() {
	for a.pending.sent != a.pending.tail {
		n := a.sendable()
		if n == 0 {
			break
		}
		a.sendBatch(min(n, sendEntries))
	}
	clear(a.batch)
	a.batch = a.batch[:0]
	a.watchStall()
	a.advance()
	a.postBarrier()
}

// sendBatch sends at most maxEntries, of about sendBytes.
func (a *appender) sendBatch(maxEntries int) {
	w := a.current
	a.batch = a.batch[:0]
	size, now := 0, time.Since(a.stats.start)
	for a.pending.sent != a.pending.tail && len(a.batch) < maxEntries && size < sendBytes {
		op := a.pending.at(a.pending.sent)
		op.times.sent = now
		if !op.Barrier {
			a.batch = append(a.batch, op.Payload)
			size += len(op.Payload.Data)
		}
		a.pending.sent++
	}
	if len(a.batch) == 0 {
		return
	}
	if w.outstanding() == 0 {
		w.lastProgress = time.Now()
	}
	first := w.next
	w.next += ledger.EntryID(len(a.batch))
	w.bytes += int64(size)
	a.env.Bookies.Append(w.ref, a.env.Epoch, first, a.batch, w)
}

// barrierTask completes a barrier at the head of the ring. No entry precedes it, so no acknowledgement would.
type barrierTask struct {
	a      *appender
	posted bool
}

func (a *appender) postBarrier() {
	if a.pending.head != a.pending.sent && a.pending.at(a.pending.head).Barrier && !a.barrier.posted {
		a.barrier.posted = true
		a.env.Executor.Post(&a.barrier)
	}
}

// Run implements executor.Task.
func (t *barrierTask) Run() {
	t.posted = false
	if a := t.a; a.state.live() {
		a.complete(a.current.lastConfirmed())
		a.advance()
	}
}

// handleAcks handles the acknowledgements, and the failure, that a writer has received.
func (a *appender) handleAcks(w *ledgerWriter) {
	if w != a.current || a.roll.phase == phaseDecided || !a.state.live() {
		return // a late acknowledgement: see failover.go
	}
	failure := w.failure.Load() // before acked, so that entries stored before the failure count
	if last := w.lastAcked(); last > w.lastConfirmed() {
		w.lastProgress = time.Now()
		a.complete(last)
	}
	if failure != nil && a.state.live() && !w.failureHandled {
		w.failureHandled = true
		a.handleFailure(*failure)
	}
	if a.state.live() {
		a.cancelFailover()
		a.advance()
	}
}

// handleFailure handles a failed append to the current ledger.
func (a *appender) handleFailure(err error) {
	switch {
	case errors.Is(err, ledger.ErrFenced):
		a.events.lost(fmt.Errorf("%w: %w: %s", logerror.ErrLost, err, a.current.ref))
	case errors.Is(err, ledger.ErrShutdown), errors.Is(err, ledger.ErrBadCommand): // another ledger would fail too
		a.events.lost(err)
	default:
		a.startFailover(causeError, err)
	}
}

// complete completes the ops up to entry last of the current ledger, and the barriers that follow them.
func (a *appender) complete(last ledger.EntryID) {
	w := a.current
	first := w.lastConfirmed() + 1
	end, size := a.pending.head, int64(0)
	a.batch = a.batch[:0]
	for e := first; end != a.pending.sent; end++ {
		op := a.pending.at(end)
		if op.Barrier {
			continue
		}
		if e > last {
			break
		}
		a.times.add(ledger.Position{Ledger: w.ref.ID, Entry: e}, op.Time)
		e++
		a.batch = append(a.batch, op.Payload)
		size += int64(len(op.Payload.Data))
	}
	if entries := len(a.batch); entries > 0 {
		if keepUp := a.cacheBatch(first); !keepUp && a.list.info.OffsetsInUse() {
			a.shared.Backlog.Written(ledger.Position{Ledger: w.ref.ID, Entry: first}, a.batch)
		}
		clear(a.batch)
		a.batch = a.batch[:0]
		w.confirmedSize.Add(size)
		w.confirmed.Store(int64(last)) // from here on cursors can read them
		a.times.sealTail(spanEntries)
		a.events.stored(ledger.Position{Ledger: w.ref.ID, Entry: last})
		a.countAdded(end, entries, size)
	}
	a.notifyListener(first, end)
	a.cursors.WakeAll()
}

// cacheBatch caches the entries that are being completed, if the log has readers. It reports that some are reading now, and
// that the entry cache has all they want. Otherwise the entries become a backlog.
func (a *appender) cacheBatch(first ledger.EntryID) (keepUp bool) {
	cache, lastView := a.env.Cache, a.shared.LastView.Load()
	if cache == nil || a.cursors.CountOpen() == 0 && lastView < 0 {
		return false
	}
	horizon := cache.ExpiryHorizon()
	readers := a.cursors.ActiveSince(horizon)
	if lastView >= int64(horizon) {
		readers++
	}
	if readers > 0 || a.cursors.CountOpen() > 0 {
		cache.Insert(a.env.Executor, a.current.ref.ID, first, a.batch, readers)
	}
	return readers > 0 && a.shared.LastMiss.Load() < int64(horizon)
}

// notifyListener calls Listener.Completed for the ops before end. The listener may call Add, which may reallocate the ring.
func (a *appender) notifyListener(first ledger.EntryID, end uint64) {
	a.completing = true
	defer func() { a.completing = false }()
	for a.pending.head != end && a.state.live() {
		ops := a.pending.contiguous(a.pending.head, end)
		a.env.Listener.Completed(ops, ledger.Position{Ledger: a.current.ref.ID, Entry: first})
		for i := range ops {
			if !ops[i].Barrier {
				first++
			}
		}
		if a.state.live() {
			a.pending.pop(len(ops))
		}
	}
}

// stop drops the pending ops, whose outcome stays unknown.
func (a *appender) stop() {
	executor.StopTimer(&a.roll.stallTimer)
	executor.StopTimer(&a.roll.ageTimer)
	a.env.Bookies.Abandon(a.current.ref)
	if n := a.pending.len(); n > 0 {
		a.stats.failed += int64(n)
		a.env.Metrics.AddsFailed.Add(int64(n))
		a.pending.pop(n)
	}
}
