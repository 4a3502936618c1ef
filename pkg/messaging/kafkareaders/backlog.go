package kafkareaders

import (
	"sync"
	"time"

	"geminga/pkg/messaging/offsetgap"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Lag returns how many messages a group has yet to read. end is Env.EndOfMessages. The messages before released do not count,
// since a TTL or a quota has given them up, although the group still gets those that are stored.
func (g Group) Lag(released, end int64, gaps offsetgap.List) int64 {
	if g.Offset == NoOffset {
		return 0
	}
	return gaps.Count(max(g.Offset, released), end)
}

// Release applies the rules to the lag of the groups. What they release is trimmed at the next check of retention.
func (s *Set) Release(done func()) {
	rules := s.env.Rules()
	if s.log == nil || rules.MaxAge <= 0 && rules.MaxBytes <= 0 || !s.claim().Any {
		done()
		return
	}
	s.release(func(first ledger.Position) {
		s.log.OffsetAt(first, func(offset int64, err error) {
			s.env.Exec.PostFunc(func() {
				if err == nil {
					s.released = max(s.released, offset)
				}
				done()
			})
		})
	})
}

// Backlog is that of the group that is furthest behind.
type Backlog struct {
	Group  string
	Offset int64
	First  ledger.Position
}

// slowestGroup is the last Backlog that has been found.
type slowestGroup struct {
	Backlog
	known     bool
	searching bool
}

// slowestOf returns a Backlog without its position, or false if no group has one that counts for quotas.
func (s *Set) slowestOf(groups []Group) (slowest Backlog, ok bool) {
	if s.log == nil || s.env.Rules().Ignored {
		return Backlog{}, false
	}
	for _, g := range groups {
		offset := max(g.Offset, s.released)
		if g.Lag(s.released, s.env.EndOfMessages(), s.env.Managed.Gaps()) > 0 && (!ok || offset < slowest.Offset) {
			slowest, ok = Backlog{Group: g.ID, Offset: offset}, true
		}
	}
	return slowest, ok
}

// LongestBacklog gives done the backlog that begins first, or false if no group has one or it cannot be found. done may run
// inline.
func (s *Set) LongestBacklog(done func(Backlog, bool)) {
	b, ok := s.slowestOf(s.groups())
	if !ok {
		done(Backlog{}, false)
		return
	}
	m := s.env.Managed
	if s.slowest.known && s.slowest.Offset == b.Offset && m.Exists(s.slowest.First) {
		b.First = s.slowest.First
		done(b, true)
		return
	}
	s.log.PositionOf(b.Offset, func(p ledger.Position, err error) {
		s.env.Exec.PostFunc(func() {
			b.First = p
			s.slowest.Backlog, s.slowest.known = b, err == nil && m.Exists(p)
			done(b, s.slowest.known)
		})
	})
}

// searchWait bounds what the search for a backlog delays stats, which are needed most when the bookies do not answer.
const searchWait = 200 * time.Millisecond

// longestBacklogSoon is LongestBacklog that gives up after searchWait, and at once while an earlier search is under way.
func (s *Set) longestBacklogSoon(done func(Backlog, bool)) {
	if s.slowest.searching {
		done(Backlog{}, false)
		return
	}
	var once sync.Once
	var timer *executor.Timer
	s.slowest.searching = true
	s.LongestBacklog(func(b Backlog, ok bool) {
		s.slowest.searching = false
		if timer != nil {
			timer.Stop()
		}
		once.Do(func() { done(b, ok) })
	})
	if s.slowest.searching {
		timer = s.env.Exec.After(searchWait, executor.Func(func() { once.Do(func() { done(Backlog{}, false) }) }))
	}
}
