package topic

import "geminga/pkg/ledger"

// Skip acknowledges the first n entries of a subscription's backlog, or of all durable ones for "". Consumers stay connected
// and keep what they have received. done runs on the topic's executor when the cursors are stored.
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
