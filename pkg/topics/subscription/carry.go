package subscription

import (
	"fmt"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
)

// Coverage compares an entry with the position that a subscription has in another cluster. It reports whether the entry has come
// from there, and whether that position covers it.
type Coverage func(e ledger.Entry) (theirs, covered bool)

// RewindToUncovered goes back to the oldest entry that is not covered, if the subscription has passed any such entry.
func (s *Subscription) RewindToUncovered(judge Coverage, done func(error)) {
	oldest, passed := ledger.Latest, false
	s.env.Log.Scan(s.exec, ledger.Earliest, func(e ledger.Entry) bool {
		theirs, covered := judge(e)
		if s.ended || covered {
			return !s.ended
		}
		if oldest == ledger.Latest {
			oldest = e.Position
		}
		passed = s.cursor.IsDeleted(e.Position)
		return !passed && !theirs // the other cluster's entries are passed in their order
	}, func(err error) {
		switch {
		case err != nil:
			done(err)
		case s.ended:
			done(fmt.Errorf("subscription %q: %w", s.name, refusal.ErrNotReady))
		case passed:
			s.seek(oldest, nil, done)
		default:
			done(nil)
		}
	})
}

// AcknowledgeCovered acknowledges the covered entries of the backlog. done gets their number and the last of them when that is
// stored.
func (s *Subscription) AcknowledgeCovered(judge Coverage, done func(entries int64, last ledger.Position, err error)) {
	var entries int64
	var last [1]ledger.Position
	s.managed.Scan(ledger.Earliest, func(e ledger.Entry) bool {
		switch theirs, covered := judge(e); {
		case s.ended, theirs && !covered:
			return false
		case !theirs:
			return true
		}
		last[0] = e.Position
		s.dispatcher.removeAcked(nil, e.Position)
		s.dispatcher.redeliveries.advance(e.Position)
		s.cursor.Delete(last[:], nil)
		entries++
		return true
	}, func(err error) {
		if err != nil || s.ended {
			done(entries, last[0], err)
			return
		}
		s.cursor.Delete(nil, func(err error) { done(entries, last[0], err) })
		s.dispatcher.readMoreEntries()
	})
}
