package group

import (
	"bytes"
	"time"
)

// Sync is a SyncGroup request.
type Sync struct {
	Member
	ProtocolType, Protocol string            // empty: not checked
	Assignments            map[string][]byte // from the leader, by member id
}

// SyncResult answers a Sync.
type SyncResult struct {
	Code                   Code
	ProtocolType, Protocol string
	Assignment             []byte
}

// Sync gives a member its assignment once the leader has sent it. answer is called once, by this call or a later one.
func (s *Groups) Sync(now time.Time, r Sync, answer func(SyncResult)) {
	if c := s.hostOf(r.Member); c != nil {
		answer(c.syncGuest(now, &r))
		return
	}
	c, m, code := s.currentMember(r.Member)
	switch {
	case code != OK:
	case r.ProtocolType != "" && r.ProtocolType != c.protocolType, r.Protocol != "" && r.Protocol != c.protocol:
		code = InconsistentGroupProtocol
	case c.phase == preparing:
		code = RebalanceInProgress
	}
	if code != OK {
		answer(SyncResult{Code: code})
		return
	}
	m.answerSync(SyncResult{Code: RebalanceInProgress}) // its client has given that one up
	m.sync, m.mustSync = answer, false
	switch {
	case c.phase == stable:
		c.sendAssignment(now, m)
	case m.id == c.leader:
		c.assign(now, r.Assignments)
	}
}

func (c *classic) assign(now time.Time, assignments map[string][]byte) {
	c.phase = stable
	c.storeHeader()
	for _, m := range inOrder(c.members) {
		m.assignment = bytes.Clone(assignments[m.id])
		c.store(m)
		c.sendAssignment(now, m)
	}
}

func (c *classic) sendAssignment(now time.Time, m *classicMember) {
	if m.answerSync(SyncResult{ProtocolType: c.protocolType, Protocol: c.protocol, Assignment: m.assignment}) {
		c.heard(now, m)
	}
}

// answerSync reports whether the member was waiting.
func (m *classicMember) answerSync(r SyncResult) bool {
	answer := m.sync
	if answer != nil {
		m.sync = nil
		answer(r)
	}
	return answer != nil
}
