package subscription

import (
	"geminga/pkg/storage/ledger"
)

// SkipTo acknowledges everything up to and including p.
func (s *Subscription) SkipTo(p ledger.Position, done func(error)) {
	p = s.skippable(p)
	before := s.cursor.MarkDeleted()
	if before.Less(p) {
		s.dispatcher.removeSkipped(p)
		s.share.skips()
	}
	s.cursor.MarkDelete(p, done)
	s.notePosition(before, false)
	s.dispatcher.readMoreEntries()
}

// Skip acknowledges the first n entries of the backlog.
func (s *Subscription) Skip(n int64, done func(error)) {
	if n <= 0 {
		done(nil)
		return
	}
	p, _ := s.managed.Nth(n)
	s.SkipTo(p, done)
}

// skippable returns p, or the read limit if p lies beyond it. Otherwise a transaction that commits would have lost some of its
// messages before anybody could read them.
func (s *Subscription) skippable(p ledger.Position) ledger.Position {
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
		d.removeMixedTo(p)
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

// notePosition is called after something other than a consumer's acknowledgement has moved the subscription from a position.
// rewound says that it has also forgotten the acknowledgements behind its new one.
func (s *Subscription) notePosition(before ledger.Position, rewound bool) {
	if now := s.cursor.MarkDeleted(); now != before || rewound {
		s.env.Topic.Moved(s.name, before, now, rewound)
	}
}
