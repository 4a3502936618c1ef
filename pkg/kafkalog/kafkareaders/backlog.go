package kafkareaders

import (
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/storage/ledger"
)

// Lag returns how many messages a group has yet to read. end is Env.EndOfMessages. The messages before released do not count,
// since they are deleted, or a TTL or a quota has given them up. The group still gets those that are stored.
func (g Group) Lag(released, end int64, gaps kafkaoffset.Gaps) int64 {
	if g.Offset == NoOffset {
		return 0
	}
	return gaps.Count(max(g.Offset, released), end)
}

// Release applies the rules to the lag of the groups. What they release is trimmed at the next check of retention.
func (s *Set) Release(done func()) {
	rules := s.env.Rules()
	if s.log == nil || rules.MaxAge <= 0 && rules.MaxBytes <= 0 || !s.HasGroups() {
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

// slowestGroup returns a Backlog without its position, or false if no group has one.
func (s *Set) slowestGroup() (slowest Backlog, ok bool) {
	for _, g := range s.groups() {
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
	b, ok := s.slowestGroup()
	if !ok {
		done(Backlog{}, false)
		return
	}
	s.entryOf(b.Offset, func(p ledger.Position, found bool) {
		b.First = p
		done(b, found)
	})
}
