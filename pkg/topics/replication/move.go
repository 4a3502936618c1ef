package replication

import (
	"slices"

	"geminga/pkg/storage/ledger"
)

// Move is what a topic stores while it is moved here from another cluster. The subscriptions' positions alone cannot tell whether
// their messages were consumed or lost, so it notes each way by which they pass an entry without a consumer.
type Move struct {
	Cluster string `json:"cluster"`
	// Backlog is the last entry that the other cluster had when the move began. No policy refuses the entries up to there.
	Backlog ledger.Position `json:"backlog"`
	// Subscriptions lacks those that a client has created, until they have got their position from the other cluster.
	Subscriptions map[string]*Passed `json:"subscriptions"`
}

// Passed is what a subscription has acknowledged without a consumer.
type Passed struct {
	// Skipped are the ranges that a skip, a seek, an expiry or another cluster's Update has passed, the oldest first.
	Skipped []Range `json:"skipped,omitempty"`
	// CarriedFrom is the position in the other cluster up to which its entries were acknowledged, and CarriedTo the last of those
	// here.
	CarriedFrom ledger.Position `json:"carriedFrom"`
	CarriedTo   ledger.Position `json:"carriedTo"`
}

// Range is the entries behind After, up to and including Through.
type Range struct {
	After   ledger.Position `json:"after"`
	Through ledger.Position `json:"through"`
}

// maxSkipped bounds the ranges of a subscription. Beyond it the oldest two become one, so too much counts as skipped, never too
// little.
const maxSkipped = 16

// NewPassed returns that of a subscription which has passed nothing.
func NewPassed() *Passed { return &Passed{CarriedFrom: ledger.Earliest, CarriedTo: ledger.Earliest} }

// Skip notes that the subscription has jumped forward.
func (p *Passed) Skip(r Range) {
	if n := len(p.Skipped); n > 0 && !p.Skipped[n-1].Through.Less(r.After) {
		p.Skipped[n-1].Through = r.Through
		return
	}
	p.Skipped = append(p.Skipped, r)
	if len(p.Skipped) > maxSkipped {
		p.Skipped[1].After = p.Skipped[0].After
		p.Skipped = slices.Delete(p.Skipped, 0, 1)
	}
}

// Rewind notes that everything behind a position is delivered again.
func (p *Passed) Rewind(to ledger.Position) {
	p.Skipped = slices.DeleteFunc(p.Skipped, func(r Range) bool { return !r.After.Less(to) })
	if n := len(p.Skipped); n > 0 && to.Less(p.Skipped[n-1].Through) {
		p.Skipped[n-1].Through = to
	}
	if to.Less(p.CarriedTo) {
		p.CarriedTo = to
	}
}

// MoveStats are a Move as the admin REST shows it.
type MoveStats struct {
	Backlog       MessageID              `json:"backlog"`
	Subscriptions map[string]PassedStats `json:"subscriptions"`
}

// PassedStats are a Passed as the admin REST shows it.
type PassedStats struct {
	Skipped     []RangeStats `json:"skipped,omitempty"`
	CarriedFrom MessageID    `json:"carriedFrom"`
	CarriedTo   MessageID    `json:"carriedTo"`
}

// RangeStats are a Range as the admin REST shows it.
type RangeStats struct {
	After   MessageID `json:"after"`
	Through MessageID `json:"through"`
}

// MessageID is a position with the names that Pulsar gives its parts.
type MessageID struct {
	Ledger ledger.ID      `json:"ledgerId"`
	Entry  ledger.EntryID `json:"entryId"`
}

// Stats share nothing with the Move.
func (m *Move) Stats() *MoveStats {
	st := &MoveStats{MessageID(m.Backlog), make(map[string]PassedStats, len(m.Subscriptions))}
	for name, p := range m.Subscriptions {
		passed := PassedStats{CarriedFrom: MessageID(p.CarriedFrom), CarriedTo: MessageID(p.CarriedTo)}
		for _, r := range p.Skipped {
			passed.Skipped = append(passed.Skipped, RangeStats{MessageID(r.After), MessageID(r.Through)})
		}
		st.Subscriptions[name] = passed
	}
	return st
}
