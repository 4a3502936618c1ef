package verification

import (
	"slices"

	"geminga/pkg/remote/adminclient"
)

// Subscription is one of the source's, on both sides.
type Subscription struct {
	Name   string
	Source adminclient.Cursor
	// Passed is what it has acknowledged on the target without a consumer.
	Passed adminclient.Passed
}

// Unrecorded returns the Passed of a subscription of which the target keeps no record. All that it has acknowledged may be lost.
func Unrecorded(target adminclient.Cursor) adminclient.Passed {
	all := adminclient.Range{After: adminclient.Earliest, Through: target.Acknowledged}
	skipped := slices.Concat([]adminclient.Range{all}, target.Ranges)
	return adminclient.Passed{Skipped: skipped, CarriedFrom: adminclient.Earliest, CarriedTo: adminclient.Earliest}
}

// hasLost reports that consumers would get an entry on the source, and will not on the target. own says that it was published on
// the source.
func (s *Subscription) hasLost(source, target Position, own bool) bool {
	carried := own && !s.Passed.CarriedFrom.Before(source) && !s.Passed.CarriedTo.Before(target)
	return (carried || adminclient.InRanges(s.Passed.Skipped, target)) && !s.Source.HasAcknowledged(source)
}
