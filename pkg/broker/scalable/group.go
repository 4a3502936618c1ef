package scalable

import (
	"context"
	"maps"
	"slices"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/layout"
)

const (
	// gatherFor is how long a group that has moved here waits for its other members, so that the first does not get all segments.
	gatherFor = time.Second
	// leastGrace covers the moment between two calls for a member that is connected.
	leastGrace = 2 * time.Second
)

type groupKey struct {
	topic        naming.TopicName
	subscription string
	checkpoint   bool
}

// group is the members of one subscription, on the topic's controller. It is only in memory, and lives while it has members.
// Service.mu guards it.
type group struct {
	groupKey
	bundle  *ownership.Bundle
	stop    context.CancelFunc
	recheck chan struct{} // makes its reader ask again which segments are drained

	members  map[string]*member
	record   *layout.Record // nil until it has been read
	readable []layout.Segment
	failure  error         // it has ended
	changed  chan struct{} // closed and replaced
}

type member struct {
	holding
	tenure   tenure
	calls    int // that wait for it
	lastSeen time.Time
}

// awaitAssignment adds a member to its group, and returns its assignment as soon as that differs from what it has. It returns nil
// after longestWait.
func (s *Service) awaitAssignment(ctx context.Context, key groupKey, name string, has *holding, t tenure) (*Assignment, error) {
	b, err := s.env.Owners.Lookups.Acquire(ctx, key.topic)
	if err != nil {
		return nil, err
	}
	timeout := time.NewTimer(longestWait)
	defer timeout.Stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil { // the member may have left since
		return nil, err
	}
	g := s.groupLocked(key, b, has != nil)
	m := s.memberLocked(g, name, has)
	m.tenure = t
	m.calls++
	defer func() { m.calls, m.lastSeen = m.calls-1, time.Now() }()
	for expired := false; ; {
		switch {
		case g.failure != nil:
			return nil, g.failure
		case expired || g.members[name] != m:
			return nil, nil //nolint:nilnil // the caller asks again
		case g.record != nil && !m.equal(has):
			return g.assignmentOf(m), nil
		}
		changed := g.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-timeout.C:
			expired = true
		case <-ctx.Done():
			expired = true
		}
		s.mu.Lock()
	}
}

func (s *Service) groupLocked(key groupKey, b *ownership.Bundle, moved bool) *group {
	g := s.mu.groups[key]
	if g != nil && g.bundle == b {
		return g
	}
	if g != nil {
		s.endLocked(g, ownership.ErrMoved)
	}
	ctx, stop := context.WithCancel(s.life)
	g = &group{
		groupKey: key, bundle: b, stop: stop, recheck: make(chan struct{}, 1), members: map[string]*member{},
		changed: make(chan struct{}),
	}
	s.mu.groups[key] = g
	go s.expireMembers(ctx, g, b.Ended())
	go (&groupReader{service: s, group: g}).run(ctx, moved)
	return g
}

func (s *Service) memberLocked(g *group, name string, has *holding) *member {
	m := g.members[name]
	if m != nil {
		return m
	}
	m = &member{}
	if has != nil {
		m.holding = *has
	}
	g.members[name] = m
	g.deal()
	if g.record != nil && len(g.members) > len(g.readable) {
		select {
		case s.joined <- g.topic:
		default: // the next round sees it
		}
	}
	return m
}

func (s *Service) removeMember(key groupKey, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.mu.groups[key]; g != nil {
		delete(g.members, name)
		g.deal()
	}
}

func (s *Service) endLocked(g *group, why error) {
	if g.failure == nil {
		g.failure = why
		g.stop()
		g.wake()
		delete(s.mu.groups, g.groupKey)
	}
}

// expireMembers removes those whose grace is over, and ends the group when it is empty or its bundle has gone.
func (s *Service) expireMembers(ctx context.Context, g *group, moved <-chan struct{}) {
	grace := max(s.opts.Grace, leastGrace)
	for over := false; !over; {
		select {
		case <-time.After(grace / 8):
		case <-moved:
			over = true
		case <-ctx.Done():
			over = true
		}
		s.mu.Lock()
		before := len(g.members)
		maps.DeleteFunc(g.members, func(_ string, m *member) bool { return m.calls == 0 && time.Since(m.lastSeen) > grace })
		over = over || len(g.members) == 0
		if over {
			s.endLocked(g, ownership.ErrMoved)
		} else if len(g.members) < before {
			g.deal()
		}
		s.mu.Unlock()
	}
}

func (g *group) wake() {
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *group) deal() {
	defer g.wake()
	if g.record == nil {
		return
	}
	held, readers := make(map[string][]int64, len(g.members)), map[int64]int{}
	for name, m := range g.members {
		held[name] = m.IDs
	}
	share := !g.checkpoint && !g.record.Subscriptions[g.subscription].Compacted
	assigned := layout.Assign(g.readable, held, share)
	for _, ids := range assigned {
		for _, id := range ids {
			readers[id]++
		}
	}
	for name, m := range g.members {
		ids := assigned[name]
		m.holding = holding{Epoch: epochOf(g.record), IDs: ids, Shared: len(ids) == 1 && readers[ids[0]] > 1}
	}
}

func (g *group) assignmentOf(m *member) *Assignment {
	a := &Assignment{Epoch: m.Epoch, Shared: m.Shared}
	for _, id := range m.IDs {
		segment := *g.record.Segment(id)
		a.Segments = append(a.Segments, Assigned{segment, g.record.NameOf(g.topic, segment).String()})
	}
	return a
}

// takenOverSince is TakenOverSince on the controller, in Unix milliseconds.
func (s *Service) takenOverSince(topic naming.TopicName, name string, segment int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, g := range s.mu.groups {
		m := g.members[name]
		if key.topic == topic && key.checkpoint && m != nil && slices.Contains(m.IDs, segment) &&
			!slices.Contains(m.tenure.First, segment) {
			return m.tenure.Since
		}
	}
	return 0
}

// GroupInfo is a group for statistics and decisions.
type GroupInfo struct {
	Subscription string       `json:"subscription"`
	Checkpoint   bool         `json:"checkpoint,omitempty"`
	Members      []MemberInfo `json:"members"`
}

// MemberInfo is a consumer of a group. One that is not connected keeps its segments for Options.Grace.
type MemberInfo struct {
	Name      string  `json:"name"`
	Connected bool    `json:"connected"`
	Segments  []int64 `json:"segments"`
}

func (s *Service) groupsOf(topic naming.TopicName) (all []GroupInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, g := range s.mu.groups {
		if key.topic != topic {
			continue
		}
		info := GroupInfo{Subscription: key.subscription, Checkpoint: key.checkpoint}
		for _, name := range slices.Sorted(maps.Keys(g.members)) {
			m := g.members[name]
			info.Members = append(info.Members, MemberInfo{name, m.calls > 0 || time.Since(m.lastSeen) < leastGrace/8, m.IDs})
		}
		all = append(all, info)
	}
	return all
}
