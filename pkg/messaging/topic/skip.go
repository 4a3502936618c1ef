package topic

import "geminga/pkg/storage/ledger"

// skipTo acknowledges everything up to and including p.
func (s *subscription) skipTo(p ledger.Position, done func(error)) {
	p = s.skippable(p)
	before := s.cursor.MarkDeleted()
	if before.Less(p) {
		s.dispatcher.removeSkipped(p)
	}
	s.cursor.MarkDelete(p, done)
	s.notePosition(before, false)
	s.dispatcher.readMoreEntries()
}

// skippable returns p, or the read limit if p lies beyond it. Otherwise a transaction that commits would have lost some of its messages
// before anybody could read them.
func (s *subscription) skippable(p ledger.Position) ledger.Position {
	if last := s.dispatcher.lastReadable(); last.Less(p) && last.Less(s.lastConfirmed()) {
		return last
	}
	return p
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
