package cursor

import (
	"fmt"
	"slices"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Set tracks a managed ledger's cursors. It runs on the topic's executor, and uses only their names and atomic fields.
type Set struct {
	env     Env
	open    []*Cursor
	durable []string                 // names, of open and closed cursors
	listed  map[string]metadata.Item // as Open read them; each saves the first OpenCursor of its name a read
}

// NewSet returns the set for the items of a log's stored cursors. None of them is open yet.
func NewSet(env Env, stored []metadata.Item) *Set {
	s := &Set{env: env, listed: map[string]metadata.Item{}}
	for _, item := range stored {
		if name, ok := metadata.CursorName(item.Key); ok {
			s.durable = append(s.durable, name)
			s.listed[name] = item
		}
	}
	return s
}

// Durable returns the names of the durable cursors, open or not. The caller must not change them.
func (s *Set) Durable() []string { return s.durable }

// CountOpen returns the number of open cursors, durable or not.
func (s *Set) CountOpen() int { return len(s.open) }

// MayReadCompacted reports that an open cursor is not known to have read only the log.
func (s *Set) MayReadCompacted(name string) bool { return !s.find(name).logOnly.Load() }

// DropAll ends the open cursors of a log that is being deleted, without storing anything.
func (s *Set) DropAll() {
	for _, c := range s.open {
		c.executor.PostFunc(c.drop)
	}
}

// ForgetDurable is for a log whose cursors have been deleted with it.
func (s *Set) ForgetDurable() { s.durable = nil }

// find returns the open cursor of that name, or nil.
func (s *Set) find(name string) *Cursor {
	for _, c := range s.open {
		if c.name == name {
			return c
		}
	}
	return nil
}

func (s *Set) add(c *Cursor, durable bool) error {
	if s.find(c.name) != nil {
		return fmt.Errorf("%w: %s", logerror.ErrCursorExists, c.name)
	}
	s.open = append(s.open, c)
	if durable && !slices.Contains(s.durable, c.name) {
		s.durable = append(s.durable, c.name)
	}
	return nil
}

func (s *Set) remove(c *Cursor) {
	s.open = slices.DeleteFunc(s.open, func(o *Cursor) bool { return o == c })
}

// StoredMark returns a durable cursor's stored mark-delete position, or nil unless the cursor is open and recovered.
func (s *Set) StoredMark(name string) *ledger.Position {
	if c := s.find(name); c != nil {
		return c.stored.Load()
	}
	return nil
}

// ActiveSince counts the cursors that wait for entries or have read since t, by the cache's clock. They are expected to read
// the entries that are added now.
func (s *Set) ActiveSince(t time.Duration) (n int) {
	for _, c := range s.open {
		if c.reader.waiting.Load() || c.reader.lastRead.Load() >= int64(t) {
			n++
		}
	}
	return n
}

// WakeAll wakes the cursors that wait for entries; see reader.park.
func (s *Set) WakeAll() {
	for _, c := range s.open {
		c.reader.wake()
	}
}
