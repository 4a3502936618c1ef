package offsetlog

import (
	"geminga/pkg/storage/ledger"
	"sync/atomic"
	"time"
)

// keepAhead is how long a consumer has to come for what was read ahead for it.
const keepAhead = time.Second

// AheadBudget bounds the bytes that are read ahead for all consumers together. Any goroutine may use it.
type AheadBudget struct {
	Bytes int64
	used  atomic.Int64
}

// Ahead is a Read that was begun before its consumer asked, so that the bookies work while the consumer does. Nobody has to end
// it.
type Ahead struct {
	Began time.Time

	log       *Log
	offset    int64
	committed bool
	budget    *AheadBudget
	size      int64
	done      chan struct{}

	// Set before done. Whoever comes first, Take or the timer, owns the entries.
	got    Fetched
	err    error
	expiry *time.Timer
}

// ReadAhead returns nil if the budget has no room.
func (l *Log) ReadAhead(from Position, maxBytes int, committed bool, budget *AheadBudget) *Ahead {
	a := &Ahead{
		Began: time.Now(), log: l, offset: from.Offset, committed: committed, budget: budget, size: int64(maxBytes),
		done: make(chan struct{}),
	}
	if budget.used.Add(a.size) > budget.Bytes {
		budget.used.Add(-a.size)
		return nil
	}
	l.Read(from, maxBytes, committed, func(f Fetched, err error) {
		a.got, a.err = f, err
		a.expiry = time.AfterFunc(keepAhead, func() { ledger.ReleaseEntries(a.end().Entries) })
		close(a.done)
	})
	return a
}

func (a *Ahead) end() (f Fetched) {
	f, a.got = a.got, Fetched{}
	a.budget.used.Add(-a.size)
	return f
}

// Reads reports that it is about this offset. a may be nil.
func (a *Ahead) Reads(offset int64, committed bool) bool {
	return a != nil && offset == a.offset && committed == a.committed
}

// Done is closed when Take and Err no longer wait.
func (a *Ahead) Done() <-chan struct{} { return a.done }

// Err waits for the read, and returns its error.
func (a *Ahead) Err() error {
	<-a.done
	return a.err
}

// Take waits for the entries, and returns them if they are still what a Read from the offset may give. a may be nil.
func (a *Ahead) Take(offset int64, committed bool) (_ Fetched, ok bool) {
	if !a.Reads(offset, committed) {
		return Fetched{}, false
	}
	<-a.done
	if !a.expiry.Stop() {
		return Fetched{}, false
	}
	f := a.end()
	tail, closed := a.log.use()
	if a.err != nil || len(f.Entries) == 0 || closed || a.log.deleted.Load() > f.Start {
		f.Release()
		return Fetched{}, false
	}
	f.Stable, f.End = max(f.Stable, tail.Stable), max(f.End, tail.End)
	return f, true
}
