package group

import (
	"maps"
	"slices"
	"time"
)

// phase is where a classic group is in its cycle. The values are stored.
type phase uint8

const (
	empty phase = iota
	preparing
	completing
	stable
)

// classic is a group's state in the classic protocol.
type classic struct {
	*group
	phase        phase
	generation   int32
	protocolType string
	protocol     string
	leader       string
	members      map[string]*classicMember

	// These are not stored.
	pending   map[string]time.Time // ids that were handed out and have not joined yet, with their deadlines
	deadline  time.Time            // for the joins of a rebalance, then for its syncs
	notBefore time.Time            // the end of the initial delay
}

type classicMember struct {
	id, instanceID                   string
	client                           Client
	sessionTimeout, rebalanceTimeout time.Duration
	protocols                        []Protocol
	topics                           []string
	opaque                           bool
	assignment                       []byte

	// These are not stored.
	expires  time.Time
	mustSync bool
	join     func(JoinResult) // set while its join waits
	sync     func(SyncResult) // set while its sync waits
}

// Protocol is a way to assign that a member offers, with what the leader needs to know of the member for it.
type Protocol struct {
	Name     string
	Metadata []byte
}

func (m *classicMember) metadata(protocol string) ([]byte, bool) {
	for _, p := range m.protocols {
		if p.Name == protocol {
			return p.Metadata, true
		}
	}
	return nil, false
}

// Heartbeat keeps a member of a classic group alive, and tells it of a rebalance.
func (s *Groups) Heartbeat(now time.Time, from Member) Code {
	if c := s.hostOf(from); c != nil {
		return c.heartbeatOfGuest(now, from)
	}
	c, m, code := s.currentMember(from)
	if code != OK {
		return code
	}
	c.heard(now, m)
	if c.phase == preparing {
		return RebalanceInProgress
	}
	return OK
}

// Leave removes a member of a classic group. A static member can be named by its instance id alone.
func (s *Groups) Leave(now time.Time, who Member) Code {
	g := s.byID[who.Group]
	if g == nil {
		return UnknownMemberID
	}
	c := &g.classic
	if _, ok := c.pending[who.ID]; ok {
		delete(c.pending, who.ID)
		c.completeJoinIfReady(now)
		return OK
	}
	if host := s.hostOf(who); host != nil {
		return host.leaveAsGuest(now, who)
	}
	if m := c.static(who.InstanceID); m != nil && who.ID == "" {
		who.ID = m.id
	}
	m, code := c.member(who)
	if code == OK {
		c.expel(now, m)
	}
	return code
}

// currentMember finds the sender of a request, who must be of the current generation.
func (s *Groups) currentMember(from Member) (*classic, *classicMember, Code) {
	g := s.byID[from.Group]
	if g == nil {
		return nil, nil, UnknownMemberID
	}
	m, code := g.classic.member(from)
	if code == OK && from.Generation != g.classic.generation {
		code = IllegalGeneration
	}
	return &g.classic, m, code
}

func (c *classic) member(who Member) (*classicMember, Code) {
	m := c.members[who.ID]
	switch {
	case m != nil && (who.InstanceID == "" || who.InstanceID == m.instanceID):
		return m, OK
	case c.static(who.InstanceID) != nil:
		return nil, FencedInstanceID
	}
	return nil, UnknownMemberID
}

func (c *classic) static(instanceID string) *classicMember {
	if instanceID == "" {
		return nil
	}
	for _, m := range c.members {
		if m.instanceID == instanceID {
			return m
		}
	}
	return nil
}

func (c *classic) heard(now time.Time, m *classicMember) {
	m.expires = c.tickAt(now.Add(m.sessionTimeout))
}

// expel removes members, and has the others rebalance.
func (c *classic) expel(now time.Time, members ...*classicMember) {
	for _, m := range members {
		c.drop(m, UnknownMemberID)
	}
	c.membersChanged(now)
	c.prepareRebalance(now)
	c.completeJoinIfReady(now)
}

// drop removes a member, and answers what it waits for with a code.
func (c *classic) drop(m *classicMember, code Code) {
	m.answerJoin(JoinResult{Code: code, Generation: -1, MemberID: m.id})
	m.answerSync(SyncResult{Code: code})
	delete(c.members, m.id)
	c.storeMemberRemoved(m.id)
}

func (c *classic) rebalanceTimeout() (longest time.Duration) {
	for _, m := range c.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

func (c *classic) tick(now time.Time) {
	maps.DeleteFunc(c.pending, func(_ string, deadline time.Time) bool { return c.reached(now, deadline) })
	gone := slices.DeleteFunc(inOrder(c.members), func(m *classicMember) bool {
		if m.join != nil || m.sync != nil {
			return true // its client cannot send heartbeats while it waits for the answer
		}
		late := m.mustSync && c.reached(now, c.deadline)
		return !late && !c.reached(now, m.expires)
	})
	if len(gone) > 0 {
		c.expel(now, gone...)
	}
	c.completeJoinIfReady(now)
}

func (c *classic) resume(now time.Time) {
	c.deadline = now.Add(c.rebalanceTimeout())
	for _, m := range c.members {
		m.mustSync = c.phase == completing
		c.heard(now, m)
	}
}
