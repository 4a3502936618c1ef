package kafkareaders

import (
	"time"

	"geminga/pkg/messaging/offsetgap"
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
	Gaps offsetgap.List `json:"gaps,omitempty"`
	// ReturnBy is the time, in ms since 1970, until which fetchers may come back. With Fetched it counts from the next opening.
	ReturnBy int64 `json:"returnBy,omitempty"`
	Fetched  bool  `json:"fetched,omitempty"`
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
}

// Summary returns the summary, without the topic's id.
func (s *Set) Summary() Summary {
	summary := Summary{Claim: s.last.claim, End: s.end(), Released: s.released, Fetched: s.Fetchers.lowest() != nobody}
	summary.Gaps = s.env.Managed.Gaps()
	if !s.last.known {
		summary.Claim = s.claim()
	}
	if time.Now().Before(s.returnBy) {
		summary.ReturnBy = s.returnBy.UnixMilli()
	}
	return summary
}

// TrimDue postpones the time at which the oldest ledger could be trimmed if there were no groups. It returns false if they keep
// that ledger for as long as the Claim of the Summary holds.
func (s *Set) TrimDue(due time.Time) (time.Time, bool) {
	claim, end := s.last.claim, s.env.Managed.EndOfOldestLedger()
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
