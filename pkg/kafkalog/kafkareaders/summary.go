package kafkareaders

import (
	"time"

	"geminga/pkg/messaging/kafkaoffset"
)

// Summary is what a topic that is closed cleanly stores about its readers.
type Summary struct {
	// TopicID is Kafka's id of the whole topic, if that was known.
	TopicID []byte `json:"topicId,omitempty"`
	// Claim is what the groups asked for when the topic last decided what to trim.
	Claim    Claim `json:"claim,omitzero"`
	End      int64 `json:"end,omitempty"`      // see ClaimOf
	Released int64 `json:"released,omitempty"` // see Lag
	// Gaps are the offsets that count for no lag.
	Gaps kafkaoffset.Gaps `json:"gaps,omitempty"`
	// ReturnBy is the time, in ms since 1970, until which fetchers may come back. With Fetched it counts from the next opening.
	ReturnBy int64 `json:"returnBy,omitempty"`
	Fetched  bool  `json:"fetched,omitempty"`
	// Places are held as of ClosedAt, in ms since 1970. With Fetched their time does not run while the topic is closed.
	Places   []Place `json:"places,omitempty"`
	ClosedAt int64   `json:"closedAt,omitempty"`
	Sizes    Sizes   `json:"sizes,omitempty"`
}

// Resume goes on from the summary of the last owner, which is nil if that has not closed the topic cleanly.
func (s *Set) Resume(before *Summary) {
	if before != nil {
		s.released = before.Released
	}
	switch {
	case !s.env.Managed.OffsetsInUse():
	case before == nil || before.Fetched:
		s.returnBy = time.Now().Add(returnTime)
	default:
		s.returnBy = time.UnixMilli(before.ReturnBy)
	}
	switch {
	case !s.env.Managed.OffsetsInUse():
	case before == nil || before.ClosedAt == 0: // nobody knows where consumers have been
		s.Fetchers.resume([]Place{{At: time.Now().UnixMilli()}}, 0)
	case before.Fetched:
		s.Fetchers.resume(before.Places, max(0, time.Since(time.UnixMilli(before.ClosedAt))))
	default:
		s.Fetchers.resume(before.Places, 0)
	}
}

// Summary returns the summary, without the topic's id.
func (s *Set) Summary() Summary {
	summary := Summary{Claim: s.last.claim, End: s.end(), Released: s.released, Fetched: s.Fetchers.lowest() != nobody}
	summary.Gaps = s.env.Managed.Gaps()
	if s.env.Managed.OffsetsInUse() {
		summary.Places, _ = s.Fetchers.heldPlaces()
		summary.ClosedAt = time.Now().UnixMilli()
	}
	if s.log != nil && (s.env.Managed.OffsetsInUse() || s.HasGroups()) {
		summary.Sizes = s.sizes()
	}
	if !s.last.known {
		summary.Claim = s.claim()
	}
	if time.Now().Before(s.returnBy) {
		summary.ReturnBy = s.returnBy.UnixMilli()
	}
	return summary
}

// TrimDue postpones the time at which the oldest ledger could be trimmed if there were no readers. It returns false if groups
// keep that ledger for as long as the Claim of the Summary holds.
func (s *Set) TrimDue(due time.Time) (time.Time, bool) {
	claim, end := s.last.claim, s.env.Managed.EndOfOldestLedger()
	if _, held := s.Fetchers.heldPlaces(); held.After(due) && s.env.Rules() == (Rules{}) { // other rules may end the hold sooner
		due = held
	}
	if !claim.Any {
		return due, true
	}
	keep := claim.Uncommitted
	if !end.Less(s.last.committed) {
		keep = claim.Rules.MaxAge
		if keep <= 0 {
			return time.Time{}, false
		}
	}
	if claim.Rules.MaxAge > 0 {
		keep = min(keep, claim.Rules.MaxAge)
	}
	if released := s.env.Managed.StoredAt(end).Add(keep); released.After(due) {
		return released, true
	}
	return due, true
}
