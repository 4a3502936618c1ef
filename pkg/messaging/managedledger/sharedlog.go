package managedledger

import (
	"errors"
	"slices"
	"sync/atomic"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/ledger"
)

// sharedLog is the read side of a managed ledger: which entries exist, and access to them in the cache and on the bookies.
// The topic's executor updates it; any goroutine may use it.
type sharedLog struct {
	env       *Env
	view      atomic.Pointer[logView]
	compacted atomic.Pointer[Compacted]
	readLimit atomic.Pointer[ledger.Position] // nil: none
	lastView  atomic.Int64                    // time of the last View, by the cache's clock
	stats     readStats
}

func (l *sharedLog) snapshot() snapshot { return l.view.Load().snapshot() }

// changeClosed publishes a view in which a closed ledger is changed, unless that is trimmed. On the topic's executor.
func (l *sharedLog) changeClosed(id ledger.ID, change func(*segment)) {
	v := l.view.Load()
	closed := slices.Clone(v.segments[:len(v.segments)-1])
	if i := slices.IndexFunc(closed, func(s segment) bool { return s.ref.ID == id }); i >= 0 {
		change(&closed[i])
		l.view.Store(v.withClosed(closed))
	}
}

func (l *sharedLog) lookup(out []ledger.Entry, want span) []ledger.Entry {
	if l.env.Cache == nil {
		return out
	}
	return l.env.Cache.lookup(out, want)
}

func (l *sharedLog) lookupAt(out []ledger.Entry, ps []ledger.Position) []ledger.Entry {
	if l.env.Cache == nil {
		return out
	}
	return l.env.Cache.lookupAt(out, ps)
}

// cache inserts consecutive entries from the bookies, which so many readers are expected to ask for.
func (l *sharedLog) cache(entries []ledger.Entry, readers int) {
	if l.env.Cache == nil {
		return
	}
	payloads := make([]ledger.Payload, len(entries))
	for i := range entries {
		payloads[i] = tracing.ForCache(entries[i].Payload)
	}
	l.env.Cache.insertFetched(l.env.Executor, entries[0].Position, payloads, readers)
}

// fetch reads a span of confirmed entries from the bookies, verifies the response, and counts a cache miss. done runs on another
// goroutine and releases the entries, also after an error.
func (l *sharedLog) fetch(s snapshot, want span, done func([]ledger.Entry, error)) {
	i := s.find(want.ledger)
	l.env.Bookies.Read(s.segments[i].ref, want.first, ledger.EntryID(s.size(i)-1), want.max, func(entries []ledger.Entry, err error) {
		l.countFetched(entries)
		done(entries, want.verify(entries, err))
	})
}

// verify returns the error of a read, which is also one if its entries are not the start of the span.
func (s span) verify(entries []ledger.Entry, err error) error {
	if err != nil {
		return err
	}
	if len(entries) == 0 || len(entries) > s.max.Entries {
		return errors.Join(ledger.ErrUnreadable, errBadResponse)
	}
	for i, e := range entries {
		if (e.Position != ledger.Position{Ledger: s.ledger, Entry: s.first + ledger.EntryID(i)}) {
			return errors.Join(ledger.ErrUnreadable, errBadResponse)
		}
	}
	return nil
}
