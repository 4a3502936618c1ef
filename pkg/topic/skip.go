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

// skipTo acknowledges everything up to and including p, wherever it is: at a consumer, waiting, or being read.
func (s *subscription) skipTo(p ledger.Position, done func(error)) {
	if s.cursor.MarkDeleted().Less(p) {
		s.forgetTo(p)
	}
	s.cursor.MarkDelete(p, done)
	s.readMoreEntries()
}

func (s *subscription) forgetTo(p ledger.Position) {
	s.settleTo(p)
	s.delays.heap.removeTo(p)
	for c, parked := range s.chunks.parked {
		if parked.removeTo(p); parked.len() == 0 {
			delete(s.chunks.parked, c)
		}
	}
	if s.keys != nil {
		s.keys.removeTo(p)
	}
	for _, c := range s.consumers {
		for _, q := range c.pending.positions() {
			if p.Less(q) {
				break
			}
			s.ackEntry(c, q)
		}
	}
	if s.again.highest.Less(p) {
		s.again.highest = p // so that dispatch asks the cursor about the entries of a read under way
	}
}

func (h *delayHeap) removeTo(p ledger.Position) {
	var left delayHeap
	for _, e := range *h {
		if p.Less(e.at) {
			left.push(e)
		}
	}
	*h = left
}

func (k *keyDispatcher) removeTo(p ledger.Position) {
	k.states.each(func(_ keyHash, has keyState) {
		for q := has.queue; q != nil && q.waiting > 0 && !p.Less(k.oldest(q)); {
			k.remove(k.oldest(q))
		}
	})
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
