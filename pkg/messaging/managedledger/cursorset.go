package managedledger

import (
	"fmt"
	"slices"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// cursorSet tracks a managed ledger's cursors. It runs on the topic's executor, and uses only their names and atomic fields.
type cursorSet struct {
	open    []*Cursor
	durable []string                 // names, of open and closed cursors
	listed  map[string]metadata.Item // as Open read them; each saves the first OpenCursor of its name a read
}

// find returns the open cursor of that name, or nil.
func (s *cursorSet) find(name string) *Cursor {
	for _, c := range s.open {
		if c.name == name {
			return c
		}
	}
	return nil
}

func (s *cursorSet) add(c *Cursor, durable bool) error {
	if s.find(c.name) != nil {
		return fmt.Errorf("%w: %s", ErrCursorExists, c.name)
	}
	s.open = append(s.open, c)
	if durable && !slices.Contains(s.durable, c.name) {
		s.durable = append(s.durable, c.name)
	}
	return nil
}

func (s *cursorSet) remove(c *Cursor) {
	s.open = slices.DeleteFunc(s.open, func(o *Cursor) bool { return o == c })
}

// storedMark returns a durable cursor's stored mark-delete position, or nil unless the cursor is open and recovered.
func (s *cursorSet) storedMark(name string) *ledger.Position {
	if c := s.find(name); c != nil {
		return c.stored.Load()
	}
	return nil
}

// activeSince counts the cursors that wait for entries or have read since t, by the cache's clock. They are expected to read
// the entries that are added now.
func (s *cursorSet) activeSince(t time.Duration) (n int) {
	for _, c := range s.open {
		if c.reader.waiting.Load() || c.reader.lastRead.Load() >= int64(t) {
			n++
		}
	}
	return n
}

// wakeAll wakes the cursors that wait for entries; see cursorReader.park.
func (s *cursorSet) wakeAll() {
	for _, c := range s.open {
		c.reader.wake()
	}
}
