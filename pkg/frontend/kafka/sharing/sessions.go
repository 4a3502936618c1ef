package sharing

import (
	"context"
	"math"
	"slices"
	"sync"

	"geminga/pkg/broker/serving"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/sharestate"
)

// Limits of sessions.
const (
	maxSessions          = 20_000 // of a broker
	maxOfConnection      = 100
	maxSessionPartitions = 100_000
	maxMemberID          = 1000
)

// Epochs with a meaning of their own.
const (
	openEpoch  = 0
	closeEpoch = -1
)

// sessionKey has the role, so that none can use the session of another.
type sessionKey struct{ role, group, member string }

// session is what a member fetches from this broker. Its requests may overlap, if they come on several connections.
type session struct {
	sessionKey
	holder     sharestate.Holder
	isolation  *isolation
	connection context.Context
	ended      chan struct{}
	stop       func() bool // the watch on its connection
	epoch      int32       // of the next request; sessions.mu guards it

	mu      sync.Mutex // guards the rest
	entries []*entry   // in the order in which they were added
	byKey   map[Key]*entry
	turn    int
}

// entry is a partition in a session. One that the member has forgotten stays while it holds records there.
type entry struct {
	key     Key
	fetches bool
	admitted
}

// admitted is a partition that the member was found to be allowed to use.
type admitted struct {
	partition *sharepartition.Partition // nil: it was not
	loaded    *serving.Loaded
	grants    int64 // Authorizer.GrantChanges at that time
}

type sessions struct {
	mu           sync.Mutex
	byKey        map[sessionKey]*session
	byConnection map[context.Context]int
	holders      sharestate.Holder
}

// open begins a session that ends with a connection. It takes over what an earlier one of the member holds.
func (ss *sessions) open(connection, broker context.Context, key sessionKey) (*session, int16) {
	s, old := ss.add(connection, broker, key)
	if s == nil {
		return nil, codeTooManySessions
	}
	if old != nil {
		s.inherit(old.close())
	}
	return s, 0
}

func (ss *sessions) add(connection, broker context.Context, key sessionKey) (s, old *session) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.byKey == nil {
		ss.byKey, ss.byConnection = map[sessionKey]*session{}, map[context.Context]int{}
	}
	old = ss.byKey[key]
	if old == nil && (len(ss.byKey) >= maxSessions || ss.byConnection[connection] >= maxOfConnection) {
		return nil, nil
	}
	s = &session{sessionKey: key, connection: connection, ended: make(chan struct{}), epoch: 1, byKey: map[Key]*entry{}}
	if old != nil {
		s.holder, s.isolation = old.holder, old.isolation
		ss.removeLocked(old)
	} else {
		ss.holders++
		s.holder, s.isolation = ss.holders, newIsolation()
	}
	ss.byKey[key] = s
	ss.byConnection[connection]++
	s.stop = context.AfterFunc(connection, func() { ss.end(s, broker.Err() != nil) })
	return s, old
}

func (ss *sessions) removeLocked(s *session) {
	s.stop()
	delete(ss.byKey, s.sessionKey)
	ss.byConnection[s.connection]--
	if ss.byConnection[s.connection] == 0 {
		delete(ss.byConnection, s.connection)
	}
}

// find returns nil if the member has no session.
func (ss *sessions) find(key sessionKey) *session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return ss.byKey[key]
}

// next returns the session whose turn an epoch is.
func (ss *sessions) next(key sessionKey, epoch int32) (*session, int16) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	switch s := ss.byKey[key]; {
	case epoch == openEpoch:
		return nil, codeSessionEpoch
	case s == nil:
		return nil, codeNoSession
	case epoch != s.epoch && epoch != closeEpoch:
		return nil, codeSessionEpoch
	default:
		s.epoch = s.epoch%math.MaxInt32 + 1
		return s, 0
	}
}

// end releases what the member holds. byBroker says that the broker is shutting down.
func (ss *sessions) end(s *session, byBroker bool) {
	ss.mu.Lock()
	current := ss.byKey[s.sessionKey] == s
	if current {
		ss.removeLocked(s)
	}
	ss.mu.Unlock()
	if !current {
		return
	}
	for _, e := range s.close() {
		e.partition.Detach(s.holder, byBroker)
	}
}

// close returns the entries that have a partition.
func (s *session) close() (attached []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.ended)
	for _, e := range s.entries {
		if e.partition != nil {
			attached = append(attached, entry{key: e.key, admitted: e.admitted})
		}
	}
	return attached
}

func (s *session) inherit(entries []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.entryLocked(e.key).admitted = e.admitted
	}
}

func (s *session) entryLocked(key Key) *entry {
	e := s.byKey[key]
	if e == nil {
		e = &entry{key: key}
		s.byKey[key], s.entries = e, append(s.entries, e)
	}
	return e
}

// change adds and forgets the partitions of a fetch. It returns copies of all entries, each first in turn so that none starves.
func (s *session) change(named []*Answer, forgotten []Key) (_ []entry, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range named {
		if s.byKey[a.Key] == nil && len(s.entries) >= maxSessionPartitions {
			return nil, false
		}
		s.entryLocked(a.Key).fetches = true
	}
	for _, key := range forgotten {
		if e := s.byKey[key]; e != nil {
			e.fetches = false
		}
	}
	s.turn++
	all := make([]entry, len(s.entries))
	for i := range all {
		all[i] = *s.entries[(i+s.turn)%len(all)]
	}
	return all, true
}

// holdsRecords reports whether the member has a record of any partition.
func (s *session) holdsRecords() bool {
	var partitions []*sharepartition.Partition
	s.mu.Lock()
	for _, e := range s.entries {
		if e.partition != nil {
			partitions = append(partitions, e.partition)
		}
	}
	s.mu.Unlock()
	return slices.ContainsFunc(partitions, func(p *sharepartition.Partition) bool { return p.Holds(s.holder) })
}

func (s *session) get(key Key) admitted {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byKey[key]; e != nil {
		return e.admitted
	}
	return admitted{}
}

func (s *session) set(key Key, a admitted) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entryLocked(key).admitted = a
}

// drop removes the entries of some keys, unless the member has added them again.
func (s *session) drop(keys []Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		if e := s.byKey[key]; e != nil && !e.fetches {
			delete(s.byKey, key)
		}
	}
	s.entries = slices.DeleteFunc(s.entries, func(e *entry) bool { return s.byKey[e.key] != e })
}
