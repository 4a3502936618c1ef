package group

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"
)

// Join is a JoinGroup request.
type Join struct {
	Member                           // without a generation
	Client                           Client
	SessionTimeout, RebalanceTimeout time.Duration
	ProtocolType                     string
	Protocols                        []Protocol // the preferred one first
	Topics                           []string   // that the protocols' metadata subscribes to
	Opaque                           bool       // the metadata is not a consumer's, so Topics says nothing
	RequireID                        bool       // the client understands MemberIDRequired
	CanSkipAssignment                bool       // the client understands JoinResult.SkipAssignment
	Known                            Topics     // what Topics stand for now; see also JoinResult.Unknown
}

// JoinResult answers a Join.
type JoinResult struct {
	Code                   Code
	Generation             int32
	ProtocolType, Protocol string
	Leader, MemberID       string
	SkipAssignment         bool           // the leader is back, and the assignment stays
	Members                []JoinedMember // for the leader only
	// Unknown is not for the client. It says that nothing was done, and asks to repeat the request with these names in Known.
	Unknown []string
}

// JoinedMember is what the leader learns of a member.
type JoinedMember struct {
	ID, InstanceID string
	Metadata       []byte
}

// Join adds a member to a classic group, or has one take part in a rebalance. answer is called once, by this call or a later one.
func (s *Groups) Join(now time.Time, r Join, answer func(JoinResult)) {
	if code := s.checkJoin(&r); code != OK {
		answer(JoinResult{Code: code, Generation: -1, MemberID: r.ID})
		return
	}
	c := &s.getOrAdd(r.Group).classic
	switch m, old := c.members[r.ID], c.static(r.InstanceID); {
	case m != nil:
		c.rejoin(now, m, &r, answer)
	case old != nil:
		c.replace(now, old, &r, answer)
	case r.ID == "" && r.InstanceID == "" && r.RequireID:
		id := s.memberID(&r)
		c.pending[id] = c.tickAt(now.Add(r.SessionTimeout))
		answer(JoinResult{Code: MemberIDRequired, Generation: -1, MemberID: id})
	case len(c.consumers.members) > 0:
		answer(c.consumers.joinGuest(now, &r))
	default:
		c.add(now, &r, answer)
	}
	c.followTopics(r.Known)
}

// memberID begins as in Kafka, where tools show it. The cut leaves room in a string of the protocol.
func (s *Groups) memberID(r *Join) string {
	name := cmp.Or(r.InstanceID, r.Client.ID)
	return strings.ToValidUTF8(name[:min(len(name), 255)], "") + "-" + s.newID()
}

func (s *Groups) checkJoin(r *Join) Code {
	g := s.byID[r.Group]
	switch {
	case r.Group == "":
		return InvalidGroupID
	case r.SessionTimeout < s.opts.MinSessionTimeout || r.SessionTimeout > s.opts.MaxSessionTimeout:
		return InvalidSessionTimeout
	case r.ProtocolType == "" || len(r.Protocols) == 0, g != nil && g.sharers.isShare:
		return InconsistentGroupProtocol
	case s.hostOf(r.Member) != nil:
		return g.consumers.admitsGuest(r)
	case g != nil:
		return g.classic.admits(r)
	case r.ID != "":
		return UnknownMemberID
	}
	return OK
}

func (c *classic) admits(r *Join) Code {
	self := c.static(r.InstanceID)
	_, pending := c.pending[r.ID]
	switch {
	case r.ID == "" && self == nil && len(c.members)+len(c.pending) >= c.set.opts.MaxMembers:
		return GroupMaxSizeReached
	case r.ID != "" && (!pending || r.InstanceID != ""):
		var code Code
		if self, code = c.member(r.Member); code != OK {
			return code
		}
	}
	common := slices.ContainsFunc(r.Protocols, func(p Protocol) bool { return c.allOffer(p.Name, self) })
	if len(c.members) > 0 && (r.ProtocolType != c.protocolType || !common) {
		return InconsistentGroupProtocol
	}
	return OK
}

func (c *classic) allOffer(protocol string, except *classicMember) bool {
	for _, m := range c.members {
		if _, ok := m.metadata(protocol); !ok && m != except {
			return false
		}
	}
	return true
}

func (c *classic) add(now time.Time, r *Join, answer func(JoinResult)) {
	m := &classicMember{id: r.ID, instanceID: r.InstanceID}
	if m.id == "" {
		m.id = c.set.memberID(r)
	}
	delete(c.pending, m.id)
	c.members[m.id] = m
	c.isConsumer, c.protocolType = false, r.ProtocolType
	if c.phase == empty || now.Before(c.notBefore) {
		c.notBefore = now.Add(c.set.opts.InitialRebalanceDelay)
	}
	c.update(now, m, r)
	c.awaitRebalance(now, m, answer)
}

// rejoin starts no rebalance for a member that may only have missed its answer. A leader that joins a stable group asks for one.
func (c *classic) rejoin(now time.Time, m *classicMember, r *Join, answer func(JoinResult)) {
	same := slices.EqualFunc(m.protocols, r.Protocols, func(a, b Protocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
	if same && (c.phase == completing || c.phase == stable && m.id != c.leader) {
		c.heard(now, m)
		answer(c.joinResult(m))
		return
	}
	c.update(now, m, r)
	c.awaitRebalance(now, m, answer)
}

// replace gives the place of a static member to its new process, and fences the old one.
func (c *classic) replace(now time.Time, old *classicMember, r *Join, answer func(JoinResult)) {
	m := &classicMember{id: c.set.memberID(r), instanceID: old.instanceID, assignment: old.assignment}
	c.drop(old, FencedInstanceID)
	c.members[m.id] = m
	if c.leader == old.id {
		c.leader = m.id
	}
	c.update(now, m, r)
	if c.phase != stable || c.vote() != c.protocol || !slices.Equal(m.topics, old.topics) {
		c.awaitRebalance(now, m, answer)
		return
	}
	result := c.joinResult(m)
	result.SkipAssignment = c.leader == m.id && r.CanSkipAssignment
	if c.leader == m.id && !r.CanSkipAssignment {
		result.Leader, result.Members = old.id, nil // a client that saw itself as the leader would assign, to no effect
	}
	answer(result)
}

func (c *classic) update(now time.Time, m *classicMember, r *Join) {
	m.client, m.topics, m.opaque = r.Client, sortedSet(r.Topics), r.Opaque
	m.sessionTimeout, m.rebalanceTimeout = r.SessionTimeout, r.RebalanceTimeout
	if m.rebalanceTimeout <= 0 {
		m.rebalanceTimeout = m.sessionTimeout
	}
	m.protocols = cloneProtocols(r.Protocols)
	c.heard(now, m)
	c.membersChanged(now)
	c.store(m)
}

func cloneProtocols(protocols []Protocol) []Protocol {
	out := make([]Protocol, len(protocols))
	for i, p := range protocols {
		out[i] = Protocol{p.Name, bytes.Clone(p.Metadata)}
	}
	return out
}

func (c *classic) awaitRebalance(now time.Time, m *classicMember, answer func(JoinResult)) {
	m.answerJoin(JoinResult{Code: RebalanceInProgress, Generation: -1, MemberID: m.id}) // its client has given that one up
	m.join = answer
	c.prepareRebalance(now)
	c.completeJoinIfReady(now)
}

func (c *classic) prepareRebalance(now time.Time) {
	if c.phase == preparing {
		return
	}
	c.phase, c.deadline = preparing, now.Add(c.rebalanceTimeout())
	for _, m := range inOrder(c.members) {
		m.mustSync = false
		if m.answerSync(SyncResult{Code: RebalanceInProgress}) {
			c.heard(now, m)
		}
	}
	c.storeHeader()
}

// completeJoinIfReady begins the next generation when all have joined, or at the deadline. Absent static members keep their
// place until their session ends.
func (c *classic) completeJoinIfReady(now time.Time) {
	if c.phase != preparing {
		return
	}
	if len(c.members) > 0 && !c.reached(now, c.deadline) && (!c.reached(now, c.notBefore) || !c.allHaveJoined()) {
		return
	}
	var joined []string
	for _, m := range inOrder(c.members) {
		if m.join != nil {
			joined = append(joined, m.id)
		} else if m.instanceID == "" {
			c.drop(m, UnknownMemberID)
			c.membersChanged(now)
		}
	}
	c.notBefore, c.deadline = time.Time{}, c.tickAt(now.Add(c.rebalanceTimeout()))
	switch {
	case len(c.members) == 0:
		c.generation++
		c.phase, c.protocol, c.leader = empty, "", ""
		c.storeHeader()
	case len(joined) > 0:
		c.beginGeneration(now, joined)
	}
}

func (c *classic) allHaveJoined() bool {
	for _, m := range c.members {
		if m.join == nil {
			return false
		}
	}
	return len(c.pending) == 0
}

func (c *classic) beginGeneration(now time.Time, joined []string) {
	c.generation++
	c.phase, c.protocol = completing, c.vote()
	if !slices.Contains(joined, c.leader) {
		c.leader = joined[0]
	}
	c.storeHeader()
	for _, id := range joined {
		m := c.members[id]
		m.mustSync = true
		c.heard(now, m)
		m.answerJoin(c.joinResult(m))
	}
}

// vote chooses among the protocols that all members offer. Each votes for its favourite of those.
func (c *classic) vote() string {
	common, votes := map[string]bool{}, map[string]int{}
	for _, m := range c.members {
		for _, p := range m.protocols {
			if _, known := common[p.Name]; !known {
				common[p.Name] = c.allOffer(p.Name, nil)
			}
			if common[p.Name] {
				votes[p.Name]++
				break
			}
		}
	}
	return elected(votes)
}

func (c *classic) joinResult(to *classicMember) JoinResult {
	r := JoinResult{Generation: c.generation, ProtocolType: c.protocolType, Protocol: c.protocol, Leader: c.leader, MemberID: to.id}
	if to.id == c.leader {
		for _, m := range inOrder(c.members) {
			metadata, _ := m.metadata(c.protocol)
			r.Members = append(r.Members, JoinedMember{m.id, m.instanceID, metadata})
		}
	}
	return r
}

func (m *classicMember) answerJoin(r JoinResult) {
	if answer := m.join; answer != nil {
		m.join = nil
		answer(r)
	}
}
