package kafkareaders

import (
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Size is the number of bytes from an offset to the end of the log, and when the message there was stored.
type Size struct {
	Offset int64 `json:"offset"`
	Bytes  int64 `json:"bytes"`
	Stored int64 `json:"stored,omitempty"` // ms since 1970; 0: not known
}

// Sizes ascend by offset.
type Sizes []Size

// at returns the size of a backlog that begins at an offset. Between the known offsets and the end it takes messages to be alike.
func (ss Sizes) at(offset, end int64, gaps kafkaoffset.Gaps) Size {
	i := slices.IndexFunc(ss, func(s Size) bool { return s.Offset > offset })
	after := Size{Offset: end}
	if i >= 0 {
		after = ss[i]
	} else {
		i = len(ss)
	}
	if i == 0 {
		return Size{Offset: offset, Bytes: -1}
	}
	before := ss[i-1]
	if before.Offset == offset || gaps.Count(before.Offset, after.Offset) <= 0 {
		return before
	}
	share := float64(gaps.Count(offset, after.Offset)) / float64(gaps.Count(before.Offset, after.Offset))
	return Size{Offset: offset, Bytes: after.Bytes + int64(share*float64(before.Bytes-after.Bytes))}
}

// maxLocated is for how many different offsets of groups the entry is searched, beginning with the lowest.
const maxLocated = 16

// located knows the entries at which the backlogs of groups begin.
type located struct {
	entries   map[int64]ledger.Position // by offset
	searching bool
	readAfter time.Time // see readPause
}

// readPause is the least time between two reads that only make sizes exact. A group that moves has an estimate meanwhile.
const readPause = time.Minute

// backlogStarts returns the offsets at which backlogs begin, ascending and each once.
func (s *Set) backlogStarts() (offsets []int64) {
	for _, g := range s.groups() {
		if g.Lag(s.released, s.env.EndOfMessages(), s.env.Managed.Gaps()) > 0 {
			offsets = append(offsets, max(g.Offset, s.released))
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

// Measure finds where the backlogs of the groups begin. It reads only for offsets that are new. done may run inline.
func (s *Set) Measure(done func()) {
	s.noteStart(func() {
		offsets := s.backlogStarts()
		offsets = offsets[:min(len(offsets), maxLocated)]
		maps.DeleteFunc(s.located.entries, func(offset int64, _ ledger.Position) bool { return !slices.Contains(offsets, offset) })
		waiting := len(offsets) + 1
		mayRead := len(offsets) > 0 && !time.Now().Before(s.located.readAfter)
		if mayRead {
			s.located.readAfter = time.Now().Add(readPause)
		}
		finish := func() {
			waiting--
			if waiting == 0 {
				done()
			}
		}
		for _, offset := range offsets {
			s.entryOf(offset, func(p ledger.Position, found bool) {
				if found && mayRead {
					s.env.Managed.MeasureFrom(p, finish)
				} else {
					finish()
				}
			})
		}
		finish()
	})
}

// noteStart takes the messages that retention has deleted out of the backlogs. done may run inline.
func (s *Set) noteStart(done func()) {
	if s.log == nil || len(s.backlogStarts()) == 0 {
		done()
		return
	}
	s.log.StartUnnoticed(func(start int64, err error) {
		s.env.Exec.PostFunc(func() {
			if err == nil {
				s.released = max(s.released, start)
			}
			done()
		})
	})
}

// entryOf gives done the entry that has an offset, or false if it cannot be found. done may run inline.
func (s *Set) entryOf(offset int64, done func(ledger.Position, bool)) {
	m := s.env.Managed
	if p, ok := s.located.entries[offset]; ok && m.Exists(p) || s.log == nil {
		done(p, ok)
		return
	}
	s.log.PositionOf(offset, func(p ledger.Position, err error) {
		s.env.Exec.PostFunc(func() {
			found := err == nil && m.Exists(p)
			if len(s.located.entries) > 2*maxLocated {
				clear(s.located.entries)
			}
			if found {
				s.located.entries[offset] = p
			}
			done(p, found)
		})
	})
}

// searchWait bounds what the search for backlogs delays stats, which are needed most when the bookies do not answer.
const searchWait = 200 * time.Millisecond

// measureSoon is Measure that gives up after searchWait, and at once while an earlier search is under way.
func (s *Set) measureSoon(done func()) {
	if s.located.searching {
		done()
		return
	}
	once := sync.OnceFunc(done)
	var timer *executor.Timer
	s.located.searching = true
	s.Measure(func() {
		s.located.searching = false
		if timer != nil {
			timer.Stop()
		}
		once()
	})
	if s.located.searching {
		timer = s.env.Exec.After(searchWait, executor.Func(once))
	}
}

// sizes returns what is known without reading. Where no entry is known for the lowest offset that counts, that is taken to be
// the start of the log.
func (s *Set) sizes() (sizes Sizes) {
	m := s.env.Managed
	for _, offset := range slices.Sorted(maps.Keys(s.located.entries)) {
		if p := s.located.entries[offset]; m.Exists(p) && offset >= s.released {
			sizes = append(sizes, Size{offset, m.BytesFrom(p), m.StoredAt(p).UnixMilli()})
		}
	}
	if len(sizes) == 0 || sizes[0].Offset > s.released {
		sizes = slices.Insert(sizes, 0, Size{Offset: s.released, Bytes: m.BytesAfter(ledger.Earliest)})
	}
	return sizes
}
