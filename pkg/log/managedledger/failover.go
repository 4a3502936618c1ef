package managedledger

import (
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// A failover replaces a ledger whose group is silent or fails an append:
//
//	any ──no ack for a while, stream broken──▶ REPLACING ──ledger created elsewhere──▶ DECIDED ──listed──▶ STEADY
//	                                                    └──acks have come meanwhile──▶ back to where it was
//
// The decision fixes S, the last acknowledged entry. The appender puts the list with the old ledger closed at S and the new
// one after it, and then resends everything after S. The old group closes the ledger at S when it is reachable again.
//
//	the old group, late                   this owner
//	1 stores S+1, S+2                     1 decides on S, abandons the ledger
//	2 acknowledges S+2                    2 ignores that (handleAcks)
//	                                      3 puts the list: closed at S
//	                                      4 resends S+1, S+2 as entries 0, 1 of the new ledger
//
// Ignoring the late acknowledgement keeps an op from completing at two positions. If the put finds another version of the
// list, a newer owner has taken the topic, and the listener gets Lost.

// Each consecutive stall doubles the stall timeout, so that a machine that is slow as a whole does not keep replacing ledgers.
const (
	maxStallDoublings = 5
	stallResetAfter   = 10 * time.Second // a stall after such a pause counts as the first
)

func (r *rollover) countStall() {
	if time.Since(r.lastStall) > stallResetAfter {
		r.stalls = 0
	}
	r.stalls++
	r.lastStall = time.Now()
}

func (a *appender) stallTimeout() time.Duration {
	return a.opts.LedgerStallTimeout << min(a.roll.stalls, maxStallDoublings)
}

// watchStall keeps a timer running while appends are outstanding. Acknowledgements do not reset it; they only store their
// time, which checkStall compares.
func (a *appender) watchStall() {
	if a.roll.stallTimer == nil && a.current.outstanding() > 0 && a.roll.phase < phaseReplacing && a.state.live() {
		left := a.stallTimeout() - time.Since(a.current.lastProgress)
		a.roll.stallTimer = a.env.after(max(left, time.Millisecond), a.checkStall)
	}
}

func (a *appender) checkStall() {
	a.roll.stallTimer = nil
	if !a.state.live() || a.roll.phase >= phaseReplacing {
		return
	}
	w := a.current
	if w.outstanding() > 0 && time.Since(w.lastProgress) >= a.stallTimeout() {
		a.startFailover(causeStall, ledger.ErrUnknown)
		return
	}
	a.watchStall()
}

// startFailover looks for a ledger in another group: the prepared one, or a new one.
func (a *appender) startFailover(why cause, err error) {
	r, w := &a.roll, a.current
	if r.phase >= phaseReplacing {
		r.cause = max(r.cause, why)
		return
	}
	a.log.Warn("ledger in trouble", "ledger", w.ref, "acked", w.confirmed.Load(), "outstanding", w.outstanding(),
		"silent", time.Since(w.lastProgress), "err", err)
	r.resume, r.phase, r.cause = r.phase, phaseReplacing, why
	r.since, r.stalledAt, r.attempts = time.Now(), w.lastConfirmed(), 0
	executor.StopTimer(&r.stallTimer)
	if ready := r.resume == phasePrepared || r.resume == phaseDraining; ready && r.next.Group != w.ref.Group {
		a.decideFailover(r.next)
		return
	}
	r.generation++ // abandons a ledger being prepared: it may be in the same group, or never come
	if r.resume == phasePreparing {
		r.resume = phaseSteady
	}
	r.emptyFailures++
	if w.lastConfirmed() != ledger.NoEntry {
		r.emptyFailures = 0
	}
	if r.emptyFailures < 2 {
		a.createLedger(w.ref.Group, a.decideFailover)
		return
	}
	a.createLedgerAfter(versionedkey.Backoff(r.emptyFailures), w.ref.Group, a.decideFailover)
}

// cancelFailover keeps a stalled ledger that acknowledges again before its replacement exists. Creating one can take as long
// as an election in the metadata group.
func (a *appender) cancelFailover() {
	r, w := &a.roll, a.current
	if r.phase != phaseReplacing || r.cause != causeStall || w.lastConfirmed() == r.stalledAt {
		return
	}
	a.log.Info("ledger out of trouble", "ledger", w.ref, "after", time.Since(r.since))
	r.phase = r.resume
	r.generation++
	r.countStall()
	a.send()
}

// decideFailover closes the current ledger in the list at its last acknowledged entry, and adds next.
func (a *appender) decideFailover(next ledger.Ref) {
	w := a.current
	if acked := w.lastAcked(); acked > w.lastConfirmed() {
		a.complete(acked)
		if !a.state.live() {
			a.env.Bookies.Delete(next, ignore)
			return
		}
	}
	a.roll.phase = phaseDecided
	a.roll.generation++
	a.env.Bookies.Abandon(w.ref)
	last, size := w.lastConfirmed(), w.confirmedSize.Load()
	var empty bool
	a.list.change(func(info *ledgerlist.Info) {
		empty = info.CloseAt(w.ref.ID, last, size)
		info.DropOpen(next.ID)
		info.AddOpen(next)
	}, func() {
		a.finishFailover(next)
		if !empty {
			a.env.Bookies.Close(w.ref, last, ignore)
		}
	})
}

// finishFailover switches to next, which the list now names.
func (a *appender) finishFailover(next ledger.Ref) {
	r, w := &a.roll, a.current
	if r.cause == causeStall {
		r.countStall()
	}
	r.failovers++
	a.env.Metrics.rolled(r.cause, time.Since(r.since))
	a.log.Info("ledger replaced", "ledger", w.ref, "last", w.lastConfirmed(), "next", next, "after", time.Since(r.since),
		"resent", a.pending.len())
	w.bytes = w.confirmedSize.Load()
	a.switchTo(next)
}
