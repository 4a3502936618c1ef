package subscription

import (
	"fmt"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/sharepartition"
	"geminga/pkg/topics/topicstats"
)

// ShareProperty marks the subscription of one of Kafka's share groups. Only the broker sets it.
const ShareProperty = "geminga.kafkaShareGroup"

// markInterval spaces the moves of a share group's cursor, since each takes a search for an offset. After a failure it doubles.
const (
	markInterval    = time.Second
	maxMarkInterval = 10 * time.Minute
)

// Offsets is what the subscription of a share group asks its topic. done may run on any goroutine.
type Offsets interface {
	// FirstNeeded finds the first entry that a reader at an offset needs.
	FirstNeeded(offset int64, done func(ledger.Position, error))
	// FindCursor finds the offset of the first entry after a mark-delete position.
	FindCursor(mark ledger.Position, done func(sharepartition.Cursor, error))
}

// DeadLetterSender is sharepartition.Env.SendDeadLetters for the share groups of a topic. Any goroutine calls it.
type DeadLetterSender func(group string, p *sharepartition.Partition)

// shareCursor stores a share group's state in the cursor's notes, and moves the cursor up to the group's start. Such a
// subscription has no consumers of Pulsar's, and its dispatcher rests. It runs on the subscription's executor.
type shareCursor struct {
	sub       *Subscription
	partition *sharepartition.Partition
	latest    sharepartition.Mark
	marked    sharepartition.Mark // the last one that the cursor has followed
	marking   bool                // a search is under way, or the pause after it
	interval  time.Duration
}

func (s *Subscription) openShare() error {
	c := &shareCursor{sub: s, marked: sharepartition.Mark{Start: -1}, interval: markInterval}
	var err error
	c.partition, err = sharepartition.New(sharepartition.Env{
		Store:           func(done func(error)) { s.exec.PostFunc(func() { c.store(done) }) },
		SendDeadLetters: func() { s.env.SendDeadLetters(s.name, c.partition) },
		FindCursor:      c.findCursor, Metrics: s.metrics, Logger: s.log,
	}, s.managed.Notes())
	if err != nil {
		return fmt.Errorf("%w: %w", logerror.ErrCorrupt, err)
	}
	s.managed.RestateNotes(c.partition.Note)
	s.share = c
	c.pause() // the last owner may have ended before its cursor had followed
	c.partition.StartDeadLetters()
	return nil
}

// Share returns nil unless the subscription is a share group's. Any goroutine, once it is open.
func (s *Subscription) Share() *sharepartition.Partition {
	if s.share == nil {
		return nil
	}
	return s.share.partition
}

// MoveShare makes a share group go on at an offset, for which it needs the entries from first on.
func (s *Subscription) MoveShare(offset int64, first ledger.Position, done func(error)) {
	if s.ended {
		done(refusal.ErrNotReady)
		return
	}
	s.share.partition.MoveTo(offset)
	s.share.addNote()
	s.cursor.Seek(first, done)
}

// StoreShare calls done when the state of a share group is stored.
func (s *Subscription) StoreShare(done func(error)) { s.share.store(done) }

// addNote starts no write, so that a move of the cursor in the same task gets into the same record.
func (c *shareCursor) addNote() {
	var note []byte
	note, c.latest = c.partition.Changes()
	if note != nil {
		c.sub.managed.AddNote(note, nil)
	}
}

func (c *shareCursor) store(done func(error)) {
	if c.sub.ended {
		if done != nil {
			done(refusal.ErrNotReady)
		}
		return
	}
	c.addNote()
	c.sub.cursor.Delete(nil, done)
	c.follow()
}

func (c *shareCursor) follow() {
	s, mark := c.sub, c.latest
	if c.marking || mark.Start < 0 || mark == c.marked {
		return
	}
	c.marking = true
	s.env.Offsets.FirstNeeded(mark.Start, func(first ledger.Position, err error) {
		s.exec.PostFunc(func() {
			if err == nil && !s.ended && c.latest.Allows(mark) {
				c.marked, c.interval = mark, markInterval
				s.cursor.MarkDelete(s.skippable(s.env.Log.Floor(first.Preceding())), nil)
			}
			if err != nil {
				c.interval = min(2*c.interval, maxMarkInterval)
			}
			c.pause()
		})
	})
}

func (c *shareCursor) pause() {
	c.marking = true
	c.sub.exec.After(c.interval, executor.Func(func() {
		c.marking = false
		c.store(nil)
	}))
}

func (c *shareCursor) findCursor(done func(sharepartition.Cursor, error)) {
	s := c.sub
	s.exec.PostFunc(func() { s.env.Offsets.FindCursor(s.cursor.MarkDeleted(), done) })
}

// skips precedes a move of the cursor by something other than the group. Like the next three methods, it does nothing for nil.
func (c *shareCursor) skips() {
	if c != nil {
		c.partition.CursorSkips()
		c.addNote()
	}
}

func (c *shareCursor) seeks(p ledger.Position) {
	if c != nil {
		c.partition.CursorSeeks(p == ledger.Earliest)
		c.addNote()
	}
}

func (c *shareCursor) describe(st *topicstats.Subscription, now time.Time, o topicstats.Options) {
	if c != nil {
		c.partition.Describe(st, now, o)
	}
}

func (c *shareCursor) close() {
	if c != nil && !c.partition.Closed() {
		c.partition.Close()
		c.addNote()
	}
}

func (s *Subscription) hasShareMembers() bool {
	if s.share == nil {
		return false
	}
	_, idle := s.share.partition.IdleSince()
	return !idle
}

// lastUse is lastActive, or when the last member of a share group has left.
func (s *Subscription) lastUse() time.Time {
	if s.share != nil {
		if left, _ := s.share.partition.IdleSince(); left.After(s.lastActive) {
			return left
		}
	}
	return s.lastActive
}

func (s *Subscription) errShare() error {
	return fmt.Errorf("the subscription %q belongs to one of Kafka's share groups: %w", s.name, refusal.ErrNotAllowed)
}
