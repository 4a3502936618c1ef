package topic

import (
	"math"

	"geminga/pkg/ledger"
)

// backlog is what a subscription has not acknowledged. As in Pulsar, bytes counts all from the first such entry on, because
// all of that has to be kept.
type backlog struct {
	entries, bytes int64
	first          ledger.Position
}

func (s *subscription) backlog() backlog {
	if s.ended || s.managed == nil {
		return backlog{}
	}
	entries := s.managed.Backlog()
	if entries == 0 {
		return backlog{}
	}
	m, mark := s.topic.managed, s.managed.MarkDeleted()
	return backlog{entries, m.BytesAfter(mark), m.Next(mark)}
}

// oldest remembers when the first entry of a backlog was published.
type oldest struct {
	at      ledger.Position
	millis  int64
	reading bool // for refreshOldest
}

// readOldest tells when the first entry of the backlog was published; 0 when there is none, or it cannot be read. done may
// come inline.
func (s *subscription) readOldest(done func(millis int64)) {
	b, o := s.backlog(), &s.oldest
	if b.entries == 0 {
		o.at, o.millis = b.first, 0
	}
	if o.at == b.first {
		done(o.millis)
		return
	}
	var millis int64
	s.topic.managed.Scan(s.exec, b.first, func(e ledger.Entry) bool {
		if at := publishTime(e.Payload.Data); at != math.MaxInt64 {
			millis = at
		}
		o.at, o.millis = e.Position, millis
		return false
	}, func(error) { done(millis) })
}
