package subscription

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// maxReadRounds is how many reads a dispatcher starts in a row before it yields to other subscriptions on the executor.
const maxReadRounds = 16

// readLoop is the state of readMoreEntries.
type readLoop struct {
	running bool
	again   bool // it was called while running
	yielded bool // resume is posted
	resume  executor.Func
}

// readMoreEntries starts the reads for which there is demand. Everything that may create demand ends by calling it: permits,
// a writable Sink, an acknowledgement, a new consumer, a finished read, an entry to replay.
//
// A read may complete inline and call it again, so it loops instead of recursing.
func (d *dispatcher) readMoreEntries() {
	loop := &d.loop
	if loop.running {
		loop.again = true
		return
	}
	loop.running = true
	for round := 0; ; round++ {
		loop.again = false
		d.unacked.syncBroker(d.closed)
		if round == maxReadRounds {
			if !loop.yielded {
				loop.yielded = true
				d.exec.Post(loop.resume)
			}
			break
		}
		d.startReads()
		if !loop.again {
			break
		}
	}
	loop.running = false
	if d.terminated {
		d.notifyEnd()
	}
	d.check()
}

// startReads starts a replay if entries wait for one, else a read ahead.
func (d *dispatcher) startReads() {
	r := &d.reader
	if d.closed || r.retry.Running() || d.rates.throttled() || d.txns != nil && d.txns.paused {
		return
	}
	d.replayParkedChunks()
	d.replayDelayed()
	if r.replayInFlight() {
		return
	}
	if d.replay.len() > 0 {
		if want := d.rates.limit(d.demand()); want.Entries > 0 {
			r.readAt(d.cursor, d.replay.take(r.replaying, r.replayLimit(want, d.opts)))
		}
		return
	}
	if d.keys != nil && d.keys.waiting.Len() > 0 {
		want := d.rates.limit(ledger.Limits{Entries: d.opts.DispatcherMaxReadBatchSize, Bytes: d.opts.DispatcherMaxReadSizeBytes})
		if positions := d.keys.takeForReplay(r.replaying, d.consumers, r.replayLimit(want, d.opts)); len(positions) > 0 {
			r.readAt(d.cursor, positions)
		}
		if r.replayInFlight() || d.keys.lookAheadFull(len(d.consumers)) {
			return
		}
	}
	d.startReadAhead()
}

// startReadAhead reads new entries, unless such a read is in flight or none are wanted.
func (d *dispatcher) startReadAhead() {
	if d.reader.ahead || d.unacked.full() {
		return
	}
	if want := d.demand(); want.Entries > 0 {
		want.Entries = d.delays.readSize(want.Entries, d.opts.DispatcherMaxReadBatchSize)
		d.reader.readAhead(d.cursor, d.rates.limit(want))
	}
}

// demand is how much the consumers can take now. It converts their permits, which count messages, into entries.
func (d *dispatcher) demand() ledger.Limits {
	var entries, bytes int64
	add := func(c *Consumer) {
		if budget := c.budget(); budget > 0 {
			if room := c.room(); room > 0 {
				entries += c.perEntry.entries(budget)
				bytes += int64(room)
			}
		}
	}
	most := int64(d.opts.DispatcherMaxReadBatchSize)
	if d.singleActive() {
		if c := d.active.receiver(); c != nil {
			add(c)
		}
	} else {
		for _, c := range d.consumers {
			add(c)
			if entries >= most {
				break
			}
		}
	}
	return ledger.Limits{Entries: int(min(entries, most)), Bytes: int(min(bytes, int64(d.opts.DispatcherMaxReadSizeBytes)))}
}

// hasUnread reports that the log has readable entries from the read position on.
func (d *dispatcher) hasUnread() bool { return !d.lastReadable().Less(d.cursor.ReadPosition()) }

func (d *dispatcher) readAheadDone(entries []ledger.Entry, err error) {
	d.exec.AssertCurrent()
	if stale := d.reader.endReadAhead(); stale || d.closed {
		ledger.ReleaseEntries(entries)
		if !d.closed {
			d.cursor.Rewind() // to read the released entries again
		}
		d.readMoreEntries()
		return
	}
	d.dispatch(entries, false, nil)
	if d.reader.succeeded(err, d.opts) {
		d.readMoreEntries()
	}
}

// replayDone dispatches the result of a replay. A read that fails midway returns what it has, without an error. So a missing
// position is deleted or lost only if a later one was returned, or none at all; otherwise it is queued again.
func (d *dispatcher) replayDone(entries []ledger.Entry, err error) {
	d.exec.AssertCurrent()
	asked, stale := d.reader.endReplay()
	if stale || d.closed {
		ledger.ReleaseEntries(entries)
		d.readMoreEntries()
		return
	}
	var known []replayEntry // on Key_Shared: the entries that were asked for, or messages of them
	if d.keys != nil {
		known = d.keys.endReplay()
	}
	got, later := 0, known
	for _, p := range asked {
		switch failed := err != nil || got > 0 && got == len(entries); {
		case got < len(entries) && entries[got].Position == p:
			got++
		case !failed || d.cursor.IsDeleted(p):
			d.redeliveries.remove(p)
			if b := d.mixedAt(p); b != nil {
				d.removeMixed(nil, b)
			}
		case d.keys != nil:
			var unread []replayEntry
			unread, later = cutReplayed(later, p)
			d.waitAgain(unread)
		default:
			d.replay.add(p)
		}
	}
	d.dispatch(entries, true, known)
	if d.reader.succeeded(err, d.opts) {
		d.readMoreEntries()
	}
}

// TopicTerminated says that the topic takes no more messages.
func (s *Subscription) TopicTerminated() {
	s.dispatcher.terminated = true
	s.dispatcher.notifyEnd()
}

// notifyEnd tells each consumer of a terminated topic, once, that the backlog is empty. It waits for the consumer's first
// permits: before those, the client may not have registered the consumer.
func (d *dispatcher) notifyEnd() {
	if len(d.consumers) == 0 || d.cursor.Backlog() > 0 || d.hasCompactedLeft() {
		return
	}
	for _, c := range d.consumers {
		if !c.notifiedEnd && c.granted > 0 {
			c.notifiedEnd = true
			c.Sink.ReachedEnd(c)
		}
	}
}
