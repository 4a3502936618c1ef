package group

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Groups holds the groups of one log. It keeps no byte slice of a request, and never changes a slice that it has returned.
type Groups struct {
	opts    Options
	newID   func() string
	byID    map[string]*group
	changes codec
	due     time.Time
	ended   recentEnds

	revision uint64 // see Revision
}

// Client says who a member is.
type Client struct {
	ID, Host, Role string
}

// Member names the sender of a request.
type Member struct {
	Group, ID  string
	InstanceID string // of a static member
	Generation int32  // in the consumer protocol, the member's epoch
}

// group has members in at most one of classic, consumers and sharers.
type group struct {
	set        *Groups
	id         string
	classic    classic
	consumers  consumers
	sharers    sharers
	isConsumer bool      // its members are in consumers, or were
	changedAt  time.Time // see membersChanged; zero: it never had members
	offsets    map[string]*topicOffsets
	subscribed map[string]bool    // the topics that members subscribe to, or did; see subscribed.go
	topicIDs   map[string]TopicID // of the subscribed topics; see recreated.go
	pending    map[int64]pending  // by producer
	owners     []string           // see owners.go
	scope      *Scope             // nil: to be computed
	due        time.Time
	revision   uint64 // see Groups.Revision
}

// keepEmptyFor is how long a group without members, offsets and topics is still listed.
const keepEmptyFor = 10 * time.Minute

// New returns an empty set. newID makes the unique part of members' ids, which must be hard to guess.
func New(opts Options, newID func() string) *Groups {
	opts.EnsureDefaults()
	return &Groups{opts: opts, newID: newID, byID: map[string]*group{}, revision: 1}
}

func (s *Groups) getOrAdd(id string) *group {
	g := s.byID[id]
	if g == nil {
		g = &group{set: s, id: id, offsets: map[string]*topicOffsets{}, pending: map[int64]pending{}, revision: 1}
		g.subscribed = map[string]bool{}
		g.topicIDs = map[string]TopicID{}
		g.classic = classic{group: g, members: map[string]*classicMember{}, pending: map[string]time.Time{}}
		g.consumers = consumers{group: g, members: map[string]*consumer{}}
		g.sharers = sharers{group: g, members: map[string]*sharer{}, topics: map[string]TopicID{}, reserved: map[string]time.Time{}}
		s.byID[id] = g
	}
	return g
}

// Due returns when Tick must be called next; zero: never.
func (s *Groups) Due() time.Time { return s.due }

// Tick removes silent members, ends rebalances that have waited long enough, and expires offsets and empty groups.
func (s *Groups) Tick(now time.Time) {
	s.due = time.Time{}
	var due []*group
	for _, g := range s.byID {
		if !g.due.IsZero() && !now.Before(g.due) {
			due = append(due, g)
		} else {
			s.due = earlier(s.due, g.due)
		}
	}
	slices.SortFunc(due, func(a, b *group) int { return cmp.Compare(a.id, b.id) })
	for _, g := range due {
		g.tick(now)
	}
}

// Resume starts all timers after the last Apply. Every member gets a whole session to find its new coordinator.
func (s *Groups) Resume(now time.Time) {
	for _, g := range inOrder(s.byID) {
		g.classic.resume(now)
		g.consumers.resume(now)
		g.sharers.resume(now)
		for _, topic := range g.currentScope().subscribed { // an older build has not noted them
			g.noteSubscribed(topic)
		}
		g.tick(now)
	}
}

// ResumeRestored is Resume for a log that has come from a backup. The retention of all offsets begins anew, however old that is.
// Consumers are expelled, so that those which still run drop their positions: new records will get those offsets.
func (s *Groups) ResumeRestored(now time.Time) {
	for _, g := range inOrder(s.byID) {
		g.membersChanged(now)
	}
	s.Resume(now)
	for _, g := range inOrder(s.byID) {
		s.Claim(g.id, "")
		g.expelMembers(now, inOrder(g.classic.members), inOrder(g.consumers.members))
	}
}

// expelMembers reports whether it was given any.
func (g *group) expelMembers(now time.Time, classics []*classicMember, consumers []*consumer) bool {
	if len(classics) > 0 {
		g.classic.expel(now, classics...)
	}
	if len(consumers) > 0 {
		g.consumers.expel(now, consumers...)
	}
	return len(classics)+len(consumers) > 0
}

// Delete removes an empty group with its offsets.
func (s *Groups) Delete(id string) Code {
	switch g := s.byID[id]; {
	case g == nil:
		return GroupIDNotFound
	case !g.empty() || len(g.pending) > 0:
		return NonEmptyGroup
	case len(g.sharers.topics) > 0:
		return HasSubscriptions
	default:
		g.remove()
		return OK
	}
}

func (g *group) tick(now time.Time) {
	g.due = time.Time{}
	g.classic.tick(now)
	g.consumers.tick(now)
	g.sharers.tick(now)
	g.expireOffsets(now)
	g.expireSubscribed(now)
	unused := g.empty() && len(g.offsets)+len(g.subscribed)+len(g.pending)+len(g.classic.pending)+len(g.sharers.topics) == 0
	if unused && g.reached(now, g.changedAt.Add(keepEmptyFor)) {
		g.remove()
	}
}

// reached reports whether a deadline has come, and asks for a tick at it if not.
func (g *group) reached(now, deadline time.Time) bool {
	if now.Before(deadline) {
		g.tickAt(deadline)
		return false
	}
	return true
}

// tickAt asks for a tick, and returns its argument.
func (g *group) tickAt(t time.Time) time.Time {
	g.due = earlier(g.due, t)
	g.set.due = earlier(g.set.due, t)
	return t
}

func (g *group) empty() bool {
	return len(g.classic.members)+len(g.consumers.members)+len(g.sharers.members) == 0
}

// membersChanged follows every change of who the members are or of what they subscribe to.
func (g *group) membersChanged(now time.Time) {
	g.scope, g.changedAt = nil, now
	g.revise()
	g.tickAt(now) // offsets may have lost their last subscriber
	g.storeHeader()
}

func (g *group) remove() {
	delete(g.set.byID, g.id)
	g.revise()
	g.set.changes.begin(groupRemoved, g.id)
}

// earlier takes the zero time for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// inOrder returns the values of a map by key, so that the same calls always have the same effects.
func inOrder[K cmp.Ordered, V any](m map[K]V) []V {
	out := make([]V, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[k])
	}
	return out
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// elected returns the name with the most votes; of equals, the first in the alphabet.
func elected(votes map[string]int) (winner string) {
	for _, name := range slices.Sorted(maps.Keys(votes)) {
		if votes[name] > votes[winner] {
			winner = name
		}
	}
	return winner
}
