package cursor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// store writes a durable cursor's state as records, each the full state or a delta (record.go). All acknowledgements
// that arrive while one record is in flight share the next.
//
//	acks ──▶ dirty ──▶ [ record in flight ] ──stored──▶ receipts sent; dirty again? next record
//	            └ with a receipt wanted: at once, else within CursorFlushInterval
//
// Records go to the cursor's own ledger, which is created when the cursor gets busy (quiet.go) and replaced when it is
// full, fails or stalls:
//
//	create ──▶ append a full record ──▶ put {ledger} ──▶ delete the old ledger, send the receipts
//
// So the ledger that the metadata names always holds a state at least as new as any receipt. A crash before the put leaves the
// old ledger named, and the new one orphaned.
type store struct {
	c                 *Cursor
	key               versionedkey.Key
	info              storedInfo // as last stored
	propertiesChanged bool       // since then: a put must follow the next record

	phase        storePhase
	failure      error      // in storeFailed
	ledger       ledger.Ref // takes records; zero: none yet
	next         ledger.EntryID
	extraEntries int64 // allowed beyond CursorMaxEntriesPerLedger
	avoid        ledger.GroupID
	generation   int // of the write under way; late callbacks have an older one
	attempts     int // to create a ledger
	failures     int // consecutive failed appends
	stalls       int // consecutive stalled appends

	dirty      bool
	mark       ledger.Position // of the record under way
	changes    changes         // since the last record
	chain      chain           // in ledger
	truncated  bool            // the last full record exceeded its limits
	waiting    []func(error)   // their state is in the next record
	inFlight   []func(error)   // their state is in the record under way
	wrote      time.Time       // when the last write began
	quietTimer *executor.Timer
	flushTimer *executor.Timer
	stallTimer *executor.Timer
	closing    func(error)
	closeTimer *executor.Timer

	activity Activity // only the counters
}

type storePhase int

const (
	storeIdle storePhase = iota
	storeWriting
	storeFailed // lost or deleted
	storeClosed
)

// changed schedules a write: at once if done is not nil, otherwise within CursorFlushInterval.
func (s *store) changed(done func(error)) {
	if s.phase >= storeFailed {
		answer(done, s.failure)
		return
	}
	s.dirty = true
	if done != nil {
		s.waiting = append(s.waiting, done)
	}
	s.schedule()
}

// whenDurable calls done when the current state is durable.
func (s *store) whenDurable(done func(error)) {
	switch {
	case done == nil:
	case s.phase >= storeFailed:
		done(s.failure)
	case s.dirty:
		s.waiting = append(s.waiting, done)
		s.schedule()
	case s.phase == storeWriting:
		s.inFlight = append(s.inFlight, done)
	default:
		done(nil)
	}
}

// schedule starts a write if one is due.
func (s *store) schedule() {
	switch {
	case s.phase != storeIdle || !s.dirty:
	case len(s.waiting) > 0:
		s.write()
	case s.flushTimer == nil:
		s.flushTimer = s.after(s.c.set.env.Settings.FlushInterval, func() {
			s.flushTimer = nil
			if s.phase == storeIdle && s.dirty {
				s.write()
			}
		})
	}
}

func (s *store) after(d time.Duration, f func()) *executor.Timer {
	return s.c.executor.After(d, executor.Func(f))
}

// write stores the current state.
func (s *store) write() {
	executor.StopTimer(&s.flushTimer)
	quiet := s.ledger.ID == 0 && s.putIfQuiet()
	s.wrote = time.Now()
	if quiet {
		return
	}
	s.phase = storeWriting
	if full := int64(s.next) >= s.c.set.env.Settings.MaxEntriesPerLedger+s.extraEntries; full || s.ledger.ID == 0 {
		s.attempts = 0
		s.create()
		return
	}
	s.append()
}

// takeWaiting makes the callers that wait for the current state wait for the write that begins.
func (s *store) takeWaiting() {
	s.dirty = false
	s.inFlight = append(s.inFlight, s.waiting...)
	s.waiting, s.mark = nil, s.c.state.mark
}

// nextRecord encodes the current state for an entry of a ledger.
func (s *store) nextRecord(ref ledger.Ref, entry ledger.EntryID) []byte {
	s.takeWaiting()
	record, over := s.chain.next(ref, entry, &s.c.state.ackState, &s.changes, s.c.set.env.Settings.fullRecordLimits())
	s.countRecord(len(record), ref)
	if s.chain.length > 1 {
		return record
	}
	if over != (overflow{}) {
		s.countTruncated(over)
		if !s.truncated {
			s.c.set.env.Logger.Warn(
				"cursor has more acknowledged ranges than are kept: those beyond will be delivered again after a crash",
				"cursor", s.c.name, "ranges", over.ranges, "batches", over.batches)
		}
	}
	s.truncated = over != overflow{}
	return record
}

// create makes a ledger and appends to it.
func (s *store) create() {
	s.generation++
	generation, env := s.generation, &s.c.set.env
	env.Log.Bookies.Create(env.Epoch, s.avoid, func(ref ledger.Ref, err error) {
		s.c.executor.PostFunc(func() {
			switch wanted := generation == s.generation && s.phase == storeWriting; {
			case err == nil && wanted:
				s.abandonLedger()
				s.ledger, s.next, s.avoid = ref, 0, 0
				s.append()
			case err == nil:
				env.Log.Bookies.Delete(ref, func(error) {})
			case wanted && s.ledger.ID != 0: // the old ledger is full but works: use it until a new one can be created
				limit := s.c.set.env.Settings.MaxEntriesPerLedger
				s.extraEntries = int64(s.next) - limit + (limit+7)/8
				s.append()
			case wanted:
				s.createLater(versionedkey.Backoff(s.attempts))
				s.attempts++
			}
		})
	})
}

func (s *store) createLater(wait time.Duration) {
	generation := s.generation
	s.after(wait, func() {
		if generation == s.generation && s.phase == storeWriting {
			s.create()
		}
	})
}

// abandonLedger stops using the current ledger, and deletes it unless the metadata names it.
func (s *store) abandonLedger() {
	if s.ledger.ID != 0 {
		s.c.log.Bookies.Abandon(s.ledger)
		if s.ledger.ID != s.info.Ledger {
			s.c.set.env.Owner.Discard(s.ledger)
		}
	}
	s.ledger, s.next, s.extraEntries, s.chain = ledger.Ref{}, 0, 0, chain{}
}

// append writes a record to the ledger in use.
func (s *store) append() {
	s.generation++
	entry := s.next
	s.next++
	env := &s.c.set.env
	a := &stateAppend{s: s, generation: s.generation, entry: entry}
	s.stallTimer = s.after(s.stallTimeout(), func() {
		s.stallTimer = nil
		s.stalls++
		a.handle(ledger.ErrUnknown)
	})
	env.Log.Bookies.Append(s.ledger, env.Epoch, entry, []ledger.Payload{{Data: s.nextRecord(s.ledger, entry)}}, a)
}

// stallTimeout is longer than the appender's, because no producer waits. It backs off in the same way.
func (s *store) stallTimeout() time.Duration {
	const maxTimeoutDoublings = 5
	return 4 * s.c.set.env.Settings.LedgerStallTimeout << min(s.stalls, maxTimeoutDoublings)
}

// stateAppend is the waiter of one record.
type stateAppend struct {
	s          *store
	generation int
	entry      ledger.EntryID
}

// Appended implements ledger.Waiter.
func (a *stateAppend) Appended(_ ledger.Ref, last ledger.EntryID, err error) {
	if last >= a.entry {
		err = nil
	} else if err == nil {
		return
	}
	a.s.c.executor.PostFunc(func() { a.handle(err) })
}

func (a *stateAppend) handle(err error) {
	s := a.s
	if a.generation != s.generation || s.phase != storeWriting {
		return
	}
	s.generation++
	executor.StopTimer(&s.stallTimer)
	switch {
	case err == nil && s.ledger.ID == s.info.Ledger && !s.propertiesChanged:
		s.stalls, s.failures = 0, 0
		s.written()
	case err == nil:
		s.put(storedInfo{Epoch: s.c.set.env.Epoch, Ledger: s.ledger.ID, Group: s.ledger.Group}, s.written)
	case errors.Is(err, ledger.ErrFenced):
		s.lose(fmt.Errorf("%w: %w", logerror.ErrLost, err))
	case errors.Is(err, ledger.ErrShutdown), errors.Is(err, ledger.ErrBadCommand): // another ledger would fail too
		s.fail(err)
	default:
		s.c.set.env.Logger.Warn("cursor ledger in trouble", "cursor", s.c.name, "ledger", s.ledger, "err", err)
		s.avoid = s.ledger.Group
		s.abandonLedger()
		s.attempts = 0
		s.failures++
		if s.failures < 2 {
			s.create()
		} else {
			s.createLater(versionedkey.Backoff(s.failures))
		}
	}
}

// put stores another ledger, or the state itself, in the cursor's key, and then deletes the previous ledger.
func (s *store) put(info storedInfo, done func()) {
	info.Properties, info.CreatedAt, s.propertiesChanged = s.c.properties, s.info.CreatedAt, false
	info.LogOnly, info.Restored = s.c.logOnly.Load(), s.c.restored
	value, err := info.encode()
	if err != nil {
		s.fail(err)
		return
	}
	s.key.Put(value, func(err error) {
		s.countPut(err)
		switch {
		case s.phase >= storeFailed:
		case errors.Is(err, logerror.ErrConflict):
			s.lose(logerror.LostIfConflict(err))
		case err != nil:
			s.fail(err)
		default:
			old := s.info.ref()
			s.info = info
			if old.ID != 0 && old.ID != info.Ledger {
				s.c.set.env.Owner.Discard(old)
			}
			done()
		}
	})
}

// written sends the receipts for a record that is durable.
func (s *store) written() {
	s.phase = storeIdle
	s.countPersist(nil)
	mark := s.mark
	if s.c.state.mark.Less(mark) { // a Seek went back meanwhile, and those entries must not be trimmed
		mark = s.c.state.mark
	}
	s.c.setStoredMark(mark)
	receipts := s.inFlight
	s.inFlight = nil
	for _, done := range receipts {
		done(nil)
	}
	s.inFlight = reuse(s.inFlight, receipts)
	if s.closing != nil && s.phase == storeIdle {
		s.writeLast()
		return
	}
	s.watchQuiet()
	s.schedule()
}

// reuse keeps the memory of a slice that was handed out, unless there is a new one already.
func reuse(now, was []func(error)) []func(error) {
	if now != nil {
		return now
	}
	clear(was)
	return was[:0]
}

// lose fails the store and the managed ledger: whoever else writes the cursor owns the topic.
func (s *store) lose(err error) {
	s.fail(err)
	s.c.set.env.Owner.Lost(err)
}

// fail stops the store, and passes err to all who wait.
func (s *store) fail(err error) {
	if s.phase >= storeFailed {
		return
	}
	s.countPersist(err)
	s.end(storeFailed, err)
}

func (s *store) end(phase storePhase, err error) {
	waiting := slices.Concat(s.inFlight, s.waiting)
	if s.closing != nil {
		waiting = append(waiting, s.closing)
	}
	s.phase, s.failure = phase, err
	s.inFlight, s.waiting, s.closing = nil, nil, nil
	s.generation++
	executor.StopTimer(&s.flushTimer)
	executor.StopTimer(&s.stallTimer)
	executor.StopTimer(&s.closeTimer)
	executor.StopTimer(&s.quietTimer)
	s.key.Stop()
	if s.ledger.ID != 0 {
		s.c.log.Bookies.Abandon(s.ledger)
	}
	for _, done := range waiting {
		done(err)
	}
}

// close stores the state in the metadata, where the next owner finds it at once, and deletes the ledger; a state with
// too many ranges stays in the ledger.
func (s *store) close(done func(error)) {
	if s.phase >= storeFailed {
		answer(done, s.failure)
		return
	}
	s.closing = func(err error) { answer(done, err) }
	executor.StopTimer(&s.flushTimer)
	s.closeTimer = s.after(s.c.set.env.Settings.CloseTimeout, func() {
		s.end(storeFailed, fmt.Errorf("managedledger: close cursor %s: %w", s.c.name, ledger.ErrUnknown))
	})
	if s.phase == storeIdle {
		s.writeLast()
	}
}

// writeLast does the last write of a cursor that is being closed.
func (s *store) writeLast() {
	if s.info.Ledger == 0 && !s.dirty {
		s.closed()
		return
	}
	state, _, over := appendRecord(nil, recordLink{}, s.c.state.content(), s.c.set.env.Settings.metadataLimits())
	switch {
	case over == overflow{}:
		s.takeWaiting()
		s.phase = storeWriting
		left := cmp.Or(s.info.named(), s.info.Left) // Left may still exist
		s.put(storedInfo{Epoch: s.c.set.env.Epoch, State: state, Left: left}, s.closed)
	case s.dirty:
		s.write()
	default:
		if s.ledger.ID != 0 {
			s.c.log.Bookies.Close(s.ledger, s.next-1, func(error) {})
		}
		s.closed()
	}
}

func (s *store) closed() { s.end(storeClosed, nil) }
