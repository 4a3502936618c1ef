package sharing

import (
	"context"
	"maps"
	"sync"
	"time"

	"geminga/pkg/broker/kafkaadmin"
)

// Before an isolated delivery, a broker reserves the member at all other brokers. They then give it no records, and tell whether it
// still holds any. A reservation lapses unless it is renewed, so a broker that dies holds nobody back for long.

const (
	reservationLasts = 3 * time.Second
	renewEvery       = time.Second
	reserveTimeout   = time.Second
	// silentBrokerPatience is how long isolated deliveries wait for a broker that does not answer. After that they go on without it,
	// because one that is cut off or of an older build would keep those records back for ever.
	silentBrokerPatience = 10 * time.Second
)

// reservations are those that other brokers have made here.
type reservations struct {
	mu    sync.Mutex
	until map[sessionKey]map[string]time.Time // by broker
	// The calls of this broker to the others have all failed from failingSince to failedLast.
	failingSince, failedLast time.Time
}

// ReserveMember implements kafkaadmin.Shares. The member need not have a session yet.
func (s *Service) ReserveMember(r kafkaadmin.Reservation) kafkaadmin.MemberState {
	key := sessionKey{r.Role, r.Group, r.Member}
	changed := s.reserved.set(key, r.Broker, min(time.Duration(r.Millis)*time.Millisecond, reservationLasts))
	member := s.sessions.find(key)
	if member == nil {
		return kafkaadmin.MemberState{}
	}
	i := member.isolation
	if changed {
		select {
		case i.changed <- struct{}{}:
		default:
		}
	}
	// In this order: a fetch that takes its token after the first test finds the reservation.
	return kafkaadmin.MemberState{Busy: len(i.taking) > 0 || member.holdsRecords(), Stalled: i.stalled.Load()}
}

// set reports whether a reservation has begun or ended.
func (rs *reservations) set(key sessionKey, broker string, lasts time.Duration) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(rs.until, func(_ sessionKey, byBroker map[string]time.Time) bool {
		maps.DeleteFunc(byBroker, func(_ string, until time.Time) bool { return !until.After(now) })
		return len(byBroker) == 0
	})
	if rs.until == nil {
		rs.until = map[sessionKey]map[string]time.Time{}
	}
	if rs.until[key] == nil {
		rs.until[key] = map[string]time.Time{}
	}
	_, had := rs.until[key][broker]
	rs.until[key][broker] = now.Add(lasts)
	return had != (lasts > 0)
}

// firstBroker returns the lowest id among the brokers that have reserved a member.
func (rs *reservations) firstBroker(key sessionKey) (first string, found bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for broker, until := range rs.until[key] {
		if time.Now().Before(until) && (!found || broker < first) {
			first, found = broker, true
		}
	}
	return first, found
}

// noteCall reports whether a failure of the other brokers is new enough to wait for them, and whether it has only now begun.
func (rs *reservations) noteCall(err error) (waits, begun bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if err == nil {
		rs.failedLast = time.Time{}
		return false, false
	}
	begun = time.Since(rs.failedLast) > time.Minute
	if begun {
		rs.failingSince = time.Now()
	}
	rs.failedLast = time.Now()
	return time.Since(rs.failingSince) < silentBrokerPatience, begun
}

// lease is this broker's reservation of a member at the others.
type lease struct {
	calling chan struct{} // has a token during a call, so that an end cannot overtake the next reservation

	mu     sync.Mutex  // guards the rest
	wanted time.Time   // when a fetch has last asked for it
	timer  *time.Timer // renews or ends it; nil: there is none
}

// giveBack ends the reservation, if there is one, without waiting for that.
func (l *lease) giveBack() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil && !l.wanted.IsZero() {
		l.wanted = time.Time{}
		l.timer.Reset(0)
	}
}

// reserve reserves a member at the other brokers, and returns its state there.
func (s *Service) reserve(ctx context.Context, member *session) kafkaadmin.MemberState {
	l := &member.isolation.lease
	select {
	case l.calling <- struct{}{}:
		defer func() { <-l.calling }()
	case <-ctx.Done():
		return kafkaadmin.MemberState{Busy: true}
	}
	l.mu.Lock()
	l.wanted = time.Now()
	if l.timer == nil {
		l.timer = time.AfterFunc(renewEvery, func() { s.renewOrEnd(member) })
	}
	l.mu.Unlock()
	return s.callOthers(member.sessionKey, reservationLasts)
}

func (s *Service) renewOrEnd(member *session) {
	l := &member.isolation.lease
	l.calling <- struct{}{}
	defer func() { <-l.calling }()
	holds, lasts := len(member.isolation.taking) > 0 || member.holdsIsolated(), time.Duration(0)
	l.mu.Lock()
	switch {
	case l.timer == nil: // it has fired twice
		l.mu.Unlock()
		return
	case holds || time.Since(l.wanted) < renewEvery:
		lasts = reservationLasts
		l.timer.Reset(renewEvery)
	default:
		l.timer.Stop()
		l.timer = nil
	}
	l.mu.Unlock()
	s.callOthers(member.sessionKey, lasts)
}

func (s *Service) callOthers(key sessionKey, lasts time.Duration) kafkaadmin.MemberState {
	ctx, cancel := context.WithTimeout(s.Core.Lifecycle.Context, reserveTimeout)
	defer cancel()
	state, err := s.Owners.ReserveMember(ctx, kafkaadmin.Reservation{
		Group: key.group, Member: key.member, Role: key.role, Broker: s.Core.Options.ID, Millis: lasts.Milliseconds(),
	})
	waits, begun := s.reserved.noteCall(err)
	if begun {
		s.Core.Options.Logger.Warn("cannot ask another broker what a member of a share group holds; if this lasts, a record that "+
			"crashes its consumer can use up the deliveries of that broker's records", "group", key.group, "reason", err)
	}
	state.Busy = state.Busy || waits
	return state
}
