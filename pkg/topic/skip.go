package topic

import (
	"time"

	"geminga/pkg/ledger"
)

// Skip acknowledges the first n entries of a subscription's backlog; of all durable ones for "". Consumers stay connected,
// and keep what they have received. done comes on the topic's executor, when that is stored.
func (t *Topic) Skip(name string, n int64, done func(error)) {
	t.subs.forNamed(name, func(s *subscription, done func(error)) {
		if n <= 0 {
			done(nil)
			return
		}
		p, _ := s.managed.Nth(n)
		s.skipTo(p, done)
	}, done)
}

// skipTo acknowledges everything up to and including p.
func (s *subscription) skipTo(p ledger.Position, done func(error)) {
	if s.cursor.MarkDeleted().Less(p) {
		s.dispatcher.removeSkipped(p)
	}
	s.cursor.MarkDelete(p, done)
	s.dispatcher.readMoreEntries()
}

// removeSkipped forgets the entries up to p, wherever they are: pending at a consumer, waiting, or being read.
func (d *dispatcher) removeSkipped(p ledger.Position) {
	d.removeAckedTo(p)
	d.delays.heap.removeTo(p)
	d.chunks.removeTo(p)
	if d.keys != nil {
		d.keys.removeTo(p)
	}
	for _, c := range d.consumers {
		for _, q := range c.pending.positions() {
			if p.Less(q) {
				break
			}
			d.removeAcked(c, q)
		}
	}
	d.redeliveries.advance(p) // so that dispatch asks the cursor about the entries of a read in flight
}

// SetRetention says how long, and how much of, what no subscription needs is kept. Negative: no limit.
func (t *Topic) SetRetention(age time.Duration, bytes int64) {
	if m, err := t.managedLedger(); err == nil {
		m.SetRetention(age, bytes)
	}
}

// Trim deletes the ledgers that neither a subscription nor retention keeps. done on the topic's executor.
func (t *Topic) Trim(done func(error)) {
	done = t.untilClosed(done)
	t.subs.forNamed("", func(s *subscription, stored func(error)) { s.cursor.Delete(nil, stored) }, func(err error) {
		if err != nil {
			done(err)
			return
		}
		t.dedup.snapshotNow(func() { t.managed.Trim(func() { done(nil) }) })
	})
}

// Truncate clears all backlogs and deletes the messages, whatever retention says. With AppendIndex the last ledger stays:
// the next owner counts on from its last entry. done on the topic's executor.
func (t *Topic) Truncate(done func(error)) {
	m, err := t.managedLedger()
	if err != nil {
		done(err)
		return
	}
	done = t.untilClosed(done)
	m.Roll(func() {
		last, keep := m.LastConfirmed(), m.Stats().Current.ID
		if t.opts.AppendIndex {
			keep = last.Ledger
		}
		t.subs.forEach(t.subs.list(true), func(s *subscription, done func(error)) { s.skipTo(last, done) }, func(err error) {
			if err != nil {
				done(err)
				return
			}
			m.DropCompacted(func() { t.dedup.snapshotNow(func() { m.Truncate(keep, func() { done(nil) }) }) })
		})
	})
}

// untilClosed returns a done that is called once at most, and with ErrNotReady if the topic closes first.
func (t *Topic) untilClosed(done func(error)) (once func(error)) {
	once = func(err error) {
		if t.closing.requests[&once] {
			delete(t.closing.requests, &once)
			done(err)
		}
	}
	if t.closing.requests == nil {
		t.closing.requests = map[*func(error)]bool{}
	}
	t.closing.requests[&once] = true
	return once
}
