package subscription

import (
	"time"

	"geminga/pkg/storage/ledger"
)

// ExpireTo is SkipTo that counts the entries as expired.
func (s *Subscription) ExpireTo(p ledger.Position, done func(error)) {
	s.backlog.countExpired(s.skippable(p))
	s.SkipTo(p, done)
}

// ExpireBacklog is ExpireTo if the backlog begins at p or before it, and tells done whether it does.
func (s *Subscription) ExpireBacklog(p ledger.Position, done func(moved bool, err error)) {
	if left := s.Backlog(); left.Entries == 0 || s.skippable(p).Less(left.First) {
		done(false, nil)
		return
	}
	s.ExpireTo(p, func(err error) { done(true, err) })
}

// Evict skips the entries up to to, if the backlog begins at within or before it. done gets their number. The quota is for the
// log.
func (s *Subscription) Evict(within, to ledger.Position, quota int64, done func(entries int64, err error)) {
	if left := s.Backlog(); left.Entries == 0 || within.Less(left.First) {
		done(0, nil)
		return
	}
	n := s.managed.BacklogTo(s.skippable(to))
	s.log.Info("backlog evicted", "entries", n, "quota", quota)
	s.SkipTo(to, func(err error) { done(n, err) })
}

// ExpireIfIdle ends the subscription and has it removed, if it has had no consumer for so long. A limit of 0 is none.
func (s *Subscription) ExpireIfIdle(limit time.Duration) {
	idle := time.Since(s.lastUse())
	inUse := len(s.dispatcher.consumers) > 0 || s.seeking || s.replicator || s.dispatcher.txns.any() || s.hasShareMembers()
	if limit > 0 && idle >= limit && !inUse {
		s.log.Info("subscription expired", "idle", idle, "backlog", s.cursor.Backlog())
		s.endAndRemove()
	}
}

// IdleSince returns since when the subscription has had no consumer, or the zero time if it has one.
func (s *Subscription) IdleSince() time.Time {
	if len(s.dispatcher.consumers) > 0 || s.hasShareMembers() {
		return time.Time{}
	}
	return s.lastUse()
}

// SetIdleSince continues a period without consumers that has begun under an earlier owner of the topic.
func (s *Subscription) SetIdleSince(t time.Time) { s.lastActive = t }
