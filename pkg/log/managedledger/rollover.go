package managedledger

import (
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// A rollover replaces a ledger that is full or old:
//
//	STEADY ──nearly full──▶ PREPARING ──listed──▶ PREPARED ──full──▶ DRAINING ──all acked──▶ STEADY, in the next ledger
//	                        create, put [… cur, next]                send no more to cur
//
// The next ledger is in the list before it is needed. Until then the current one takes adds, even beyond its size. So a
// rollover delays adds by one round trip to the ledger group, and never by the metadata group. The list records the close
// afterwards; a new owner that finds two open ledgers fences both, in order.

// phase is the step of a rollover or failover.
type phase int

const (
	phaseSteady phase = iota
	phasePreparing
	phasePrepared
	phaseDraining
	phaseReplacing // see failover.go
	phaseDecided   // the current ledger's last entry is fixed
)

// rollover is the appender's state for replacing its current ledger.
type rollover struct {
	phase      phase
	next       ledger.Ref // in PREPARED and DRAINING
	generation int        // rises when a change ends or is abandoned, so that its callbacks do nothing
	since      time.Time  // start of DRAINING or REPLACING
	attempts   int        // failed creations of the next ledger
	ageTimer   *executor.Timer

	// In REPLACING.
	cause     cause
	resume    phase          // to return to if acknowledgements come after all
	stalledAt ledger.EntryID // the last confirmed entry when it began

	stallTimer    *executor.Timer
	stalls        int // consecutive
	lastStall     time.Time
	emptyFailures int // consecutive ledgers that failed before their first entry
	failovers     int
}

// sendable returns how many entries may be sent to the current ledger now.
func (a *appender) sendable() int {
	switch a.roll.phase {
	case phaseDraining, phaseReplacing, phaseDecided:
		return 0
	case phasePrepared:
		if a.current.bytes >= a.opts.MaxBytesPerLedger {
			return 0
		}
		return a.current.room(a.opts.MaxEntriesPerLedger)
	}
	return sendEntries
}

// advance takes the next step of a rollover or of Close, if one is due. It does nothing inside Listener.Completed, whose ops
// are still in the ring; it is called again afterwards.
func (a *appender) advance() {
	if a.completing {
		return
	}
	if *a.state == stateClosing {
		a.closeIfDrained()
	}
	switch a.roll.phase {
	case phaseSteady:
		if *a.state == stateOpen && a.rolloverDue(7.0/8) {
			a.prepareNext()
		}
	case phasePrepared:
		if a.rolloverDue(1) {
			a.roll.phase, a.roll.since = phaseDraining, time.Now()
			a.rollIfDrained()
		}
	case phaseDraining:
		a.rollIfDrained()
	}
}

// rolloverDue reports that the current ledger has reached MaxRolloverTime, or a fraction of its size and MinRolloverTime.
func (a *appender) rolloverDue(fraction float64) bool {
	w := a.current
	if w.entries() == 0 || a.roll.phase == phaseSteady && a.list.info.Unpaged() >= a.opts.MaxLedgers {
		return false // empty, or the list has room for failovers only
	}
	if len(w.onRolled) > 0 || w.crowded.Load() {
		return true
	}
	full := float64(w.entries()) >= fraction*float64(a.opts.MaxEntriesPerLedger) ||
		float64(w.bytes) >= fraction*float64(a.opts.MaxBytesPerLedger)
	if !full && a.roll.ageTimer != nil {
		return false // the timer for MaxRolloverTime has not fired
	}
	age := time.Since(w.created)
	return full && age >= a.opts.MinRolloverTime || age >= a.opts.MaxRolloverTime
}

// watchAge rolls the ledger at MaxRolloverTime even if the topic is idle.
func (a *appender) watchAge() {
	executor.StopTimer(&a.roll.ageTimer)
	a.roll.ageTimer = a.env.after(a.opts.MaxRolloverTime, func() {
		a.roll.ageTimer = nil
		if !a.state.live() {
			return
		}
		a.advance()
		if a.roll.phase == phaseSteady { // empty
			a.watchAge()
		}
	})
}

// prepareNext creates the next ledger and puts it into the list.
func (a *appender) prepareNext() {
	a.roll.phase = phasePreparing
	a.roll.attempts = 0
	if n := a.list.info.Unpaged(); n >= a.opts.MaxLedgers*3/4 {
		a.env.Metrics.listNearlyFull()
		a.log.Warn("the topic has many ledgers: from the limit on its current one grows without end", "ledgers",
			n, "limit", a.opts.MaxLedgers)
	}
	a.createLedger(0, func(ref ledger.Ref) {
		generation := a.roll.generation
		a.list.change(func(info *ledgerlist.Info) { info.AddOpen(ref) }, func() {
			if generation == a.roll.generation {
				a.roll.phase, a.roll.next = phasePrepared, ref
				a.advance()
			}
		})
	})
}

// createLedger retries until it has a ledger. If the change is abandoned meanwhile, it deletes the ledger and does not call done.
func (a *appender) createLedger(avoid ledger.GroupID, done func(ledger.Ref)) {
	generation := a.roll.generation
	a.env.Bookies.Create(a.env.Epoch, avoid, func(ref ledger.Ref, err error) {
		a.env.Executor.PostFunc(func() {
			switch wanted := a.state.live() && generation == a.roll.generation; {
			case err == nil && wanted && ref.ID > a.list.info.LastID():
				done(ref)
			case err == nil:
				a.env.Bookies.Delete(ref, ignore)
				if wanted { // its id is below one in the list, and positions must ascend
					a.createLedger(avoid, done)
				}
			case wanted:
				if a.roll.attempts == 0 {
					a.log.Warn("cannot create a ledger; it is tried until there is one", "avoid", avoid, "err", err)
				}
				a.createLedgerAfter(versionedkey.Backoff(a.roll.attempts), avoid, done)
				a.roll.attempts++
			}
		})
	})
}

func (a *appender) createLedgerAfter(wait time.Duration, avoid ledger.GroupID, done func(ledger.Ref)) {
	generation := a.roll.generation
	a.env.after(wait, func() {
		if a.state.live() && generation == a.roll.generation {
			a.createLedger(avoid, done)
		}
	})
}

// rollIfDrained switches to the prepared ledger once the current one has no append outstanding.
func (a *appender) rollIfDrained() {
	w := a.current
	if w.outstanding() > 0 {
		return
	}
	last, next := w.lastConfirmed(), a.roll.next
	a.list.change(func(info *ledgerlist.Info) {
		info.CloseAt(w.ref.ID, last, w.bytes)
		info.DropOpen(next.ID) // left by abandoned rollovers
	}, func() {})
	a.env.Bookies.Close(w.ref, last, ignore)
	a.env.Metrics.rolled(causeFull, time.Since(a.roll.since))
	a.log.Info("ledger full", "ledger", w.ref, "entries", w.entries(), "bytes", w.bytes, "next", next)
	a.switchTo(next)
}

// switchTo makes ref the current ledger and sends it all pending ops.
func (a *appender) switchTo(ref ledger.Ref) {
	for _, done := range a.current.onRolled {
		a.env.Executor.PostFunc(done)
	}
	a.startLedger(ref, a.shared.View.Load().AllClosed(a.current.bytes))
	a.roll.phase, a.roll.next = phaseSteady, ledger.Ref{}
	a.roll.generation++
	a.pending.sent = a.pending.head
	executor.StopTimer(&a.roll.stallTimer)
	a.send()
	a.events.switched()
}

// startLedger makes ref the current ledger, and publishes a view in which it follows the closed ones.
func (a *appender) startLedger(ref ledger.Ref, closed []sharedlog.Segment) {
	a.current = newLedgerWriter(a, ref)
	view := sharedlog.NewView(closed, ref, &a.current.confirmed)
	view.OpenBytes = &a.current.confirmedSize
	a.shared.View.Store(view)
	a.watchAge()
}

// closeIfDrained closes the current ledger without a successor, once no op is pending.
func (a *appender) closeIfDrained() {
	if a.pending.len() > 0 || a.roll.phase == phaseDecided {
		return
	}
	a.roll.phase = phaseDecided
	a.roll.generation++
	w := a.current
	last := w.lastConfirmed()
	a.list.change(func(info *ledgerlist.Info) {
		info.CloseAt(w.ref.ID, last, w.bytes)
		info.DropOpen(0)
		info.Summary = a.list.summary
	}, func() {
		if last != ledger.NoEntry {
			a.env.Bookies.Close(w.ref, last, ignore)
		}
		a.events.closed()
	})
}
