package group

import (
	"cmp"
	"slices"
	"time"
)

// A group of the consumer protocol also serves classic consumers, as its guests. It computes their targets like any other. A
// guest's heartbeat tells it to rebalance when it has a step to take, its join takes that step, and its sync fetches the result.
// Nothing waits, no guest is a leader, and a guest's generation is its epoch.

// guest is the classic side of a consumer.
type guest struct {
	sessionTimeout time.Duration
	protocols      []Protocol
	topics         []Topic // the consumer's, under the names that its client has for them

	deadline time.Time // for the join or the sync that it owes; not stored
}

// hostOf returns the sender's group if that is of the consumer protocol and has members, or else nil.
func (s *Groups) hostOf(who Member) *consumers {
	if g := s.byID[who.Group]; g != nil && len(g.consumers.members) > 0 {
		return &g.consumers
	}
	return nil
}

// guestOf finds the sender of a classic request. c may be nil.
func (c *consumers) guestOf(who Member) (*consumer, Code) {
	if c == nil {
		return nil, UnknownMemberID
	}
	switch m := c.members[who.ID]; {
	case m != nil && m.guest != nil && (who.InstanceID == "" || who.InstanceID == m.instanceID):
		return m, OK
	case c.static(who.InstanceID) != nil:
		return nil, FencedInstanceID
	}
	return nil, UnknownMemberID
}

// currentGuest is guestOf for a request that must have the guest's epoch.
func (c *consumers) currentGuest(from Member) (*consumer, Code) {
	m, code := c.guestOf(from)
	if m != nil && from.Generation != m.epoch {
		code = IllegalGeneration
	}
	return m, code
}

// admitsGuest keeps a protocol that all guests offer, so that they can become a classic group again.
func (c *consumers) admitsGuest(r *Join) Code {
	self := c.static(r.InstanceID)
	_, pending := c.classic.pending[r.ID]
	switch {
	case r.ID == "" && self == nil && len(c.members)+len(c.classic.pending) >= c.set.opts.MaxMembers:
		return GroupMaxSizeReached
	case r.ID != "" && (!pending || r.InstanceID != "" || c.members[r.ID] != nil):
		var code Code
		if self, code = c.guestOf(r.Member); code != OK {
			return code
		}
	}
	_, plain := readClaim(r.ProtocolType, r.Protocols, nil)
	if !plain || !slices.ContainsFunc(r.Protocols, func(p Protocol) bool { return c.allGuestsOffer(p.Name, self) }) {
		return InconsistentGroupProtocol
	}
	return OK
}

func (c *consumers) allGuestsOffer(protocol string, except *consumer) bool {
	for _, m := range c.members {
		if m.guest != nil && m != except && !m.guest.offers(protocol) {
			return false
		}
	}
	return true
}

func (g *guest) offers(protocol string) bool {
	return slices.ContainsFunc(g.protocols, func(p Protocol) bool { return p.Name == protocol })
}

// protocolOf prefers that of the classic group, since it decides whether a client rebalances eagerly or cooperatively.
func (c *consumers) protocolOf(m *consumer) string {
	if m.guest.offers(c.classic.protocol) {
		return c.classic.protocol
	}
	return m.guest.protocols[0].Name
}

func (c *consumers) joinGuest(now time.Time, r *Join) JoinResult {
	claim, _ := readClaim(r.ProtocolType, r.Protocols, nil)
	if missing := r.Known.lacks(claim.names()); len(missing) > 0 {
		return JoinResult{Code: RebalanceInProgress, Generation: -1, MemberID: r.ID, Unknown: missing}
	}
	m := c.members[r.ID]
	if m == nil {
		m = c.addGuest(r)
	}
	before := *m
	m.client, m.rebalanceTimeout = r.Client, cmp.Or(max(r.RebalanceTimeout, 0), r.SessionTimeout)
	m.guest = &guest{
		sessionTimeout: r.SessionTimeout, protocols: cloneProtocols(r.Protocols), deadline: c.tickAt(now.Add(m.rebalanceTimeout)),
	}
	m.subscribeGuest(claim.subscribed, r.Known, sortedSet(r.Topics))
	c.heard(now, m)
	if m.isNew || !slices.Equal(m.topics, before.topics) || c.epoch < c.classic.generation {
		m.isNew, c.epoch = false, max(c.epoch, c.classic.generation)
		c.nextEpoch(now)
	}
	// The second step is for a client that has given up what the first takes away, as an eager one has.
	owned := &ConsumerHeartbeat{Owned: r.Known.partitions(claim.owned), HasOwned: true}
	c.reconcile(now, m, owned)
	c.reconcile(now, m, owned)
	c.store(m)
	return JoinResult{Generation: m.epoch, ProtocolType: consumerType, Protocol: c.protocolOf(m), MemberID: m.id}
}

// addGuest gives a static member the target of its former process, of whichever protocol, and fences that.
func (c *consumers) addGuest(r *Join) *consumer {
	m := &consumer{id: r.ID, instanceID: r.InstanceID, isNew: true}
	if m.id == "" {
		m.id = c.set.memberID(r)
	}
	if old := c.static(r.InstanceID); old != nil {
		m.topics, m.target, m.isNew = old.topics, old.target, old.assignor != ""
		c.drop(old)
	}
	delete(c.classic.pending, m.id)
	c.members[m.id], c.scope = m, nil
	return m
}

// subscribeGuest takes those of a client's names that stand for one of the admitted topics, which are sorted.
func (m *consumer) subscribeGuest(names []string, known Topics, admitted []string) {
	byName := map[string]Topic{}
	m.subscription.Names, m.guest.topics = names, nil
	for _, name := range names {
		t := known[name]
		_, isAdmitted := slices.BinarySearch(admitted, t.Name)
		if _, twice := byName[t.Name]; isAdmitted && !twice {
			byName[t.Name], m.guest.topics = t, append(m.guest.topics, Topic{name, t.ID, t.Partitions})
		}
	}
	m.topics = inOrder(byName)
}

func (m *consumer) topicNames() (names []string) {
	for _, t := range m.topics {
		names = append(names, t.Name)
	}
	return names
}

// GuestTopics returns the names that a classic member of a consumer group subscribes to, and nothing for any other sender. No
// leader watches those topics, so the caller looks them up at each heartbeat, and calls UpdateGuestTopics.
func (s *Groups) GuestTopics(who Member) []string {
	if m, _ := s.hostOf(who).guestOf(who); m != nil {
		return m.subscription.Names
	}
	return nil
}

// UpdateGuestTopics computes new targets if one of GuestTopics has been created, grown or deleted.
func (s *Groups) UpdateGuestTopics(now time.Time, who Member, known Topics) {
	c := s.hostOf(who)
	m, _ := c.guestOf(who)
	if m == nil || len(known.lacks(m.subscription.Names)) > 0 {
		return
	}
	before := m.topics
	m.subscribeGuest(m.subscription.Names, known, m.topicNames())
	if !slices.Equal(m.topics, before) {
		c.nextEpoch(now)
		c.store(m)
	}
}

func (c *consumers) syncGuest(now time.Time, r *Sync) SyncResult {
	m, code := c.currentGuest(r.Member)
	switch {
	case code != OK:
		return SyncResult{Code: code}
	case r.ProtocolType != "" && r.ProtocolType != consumerType, r.Protocol != "" && !m.guest.offers(r.Protocol):
		return SyncResult{Code: InconsistentGroupProtocol}
	}
	c.heard(now, m)
	if m.epoch != c.epoch && len(m.revoking) == 0 {
		return SyncResult{Code: RebalanceInProgress}
	}
	m.guest.deadline = time.Time{}
	return SyncResult{ProtocolType: consumerType, Protocol: c.protocolOf(m), Assignment: m.encodeAssigned()}
}

// heartbeatOfGuest lets a guest that waits for partitions rebalance once, when all of them are free.
func (c *consumers) heartbeatOfGuest(now time.Time, from Member) Code {
	m, code := c.currentGuest(from)
	if code != OK {
		return code
	}
	c.heard(now, m)
	switch {
	case c.becomeClassic(now):
	case c.settled(m), m.epoch == c.epoch && len(m.revoking) == 0 && slices.ContainsFunc(c.heldBesides(m), m.target.has):
		return OK
	case m.guest.deadline.IsZero():
		m.guest.deadline = c.tickAt(now.Add(m.rebalanceTimeout))
	}
	return RebalanceInProgress
}

// leaveAsGuest also serves an administrator, who may remove a static member of either protocol by its instance id.
func (c *consumers) leaveAsGuest(now time.Time, who Member) Code {
	m, code := c.guestOf(who)
	if who.ID == "" {
		m = c.static(who.InstanceID)
	}
	if m == nil {
		return code
	}
	c.expel(now, m)
	return OK
}
