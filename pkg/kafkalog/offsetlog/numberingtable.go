package offsetlog

import (
	"cmp"
	"errors"
	"slices"
	"sort"
	"sync"

	"geminga/pkg/storage/ledger"
)

// ErrTrimmed says that the entries of a page are no longer in the log.
var ErrTrimmed = errors.New("the entries have been trimmed")

// cachedPages is how many readers can be at different places without counting a page twice.
const cachedPages = 8

// ScanNumbering shows visit the entries of the log from a position on, until it returns false.
type ScanNumbering func(from ledger.Position, visit func(ledger.Entry) bool, done func(error))

// NumberingTable finds the offsets of the entries that a Counter has counted. Any goroutine may use it.
type NumberingTable struct {
	marks []mark // of each page, and then of the end
	scan  ScanNumbering
	mu    struct {
		sync.Mutex
		recent []*NumberingPage // the one that was used last comes last
	}
}

// Table returns the offsets of what has been counted so far.
func (c *NumberingCounter) Table(scan ScanNumbering) *NumberingTable {
	return &NumberingTable{marks: append(slices.Clone(c.pages), c.end), scan: scan}
}

// Has reports whether the entry of the log at p has been counted.
func (t *NumberingTable) Has(p ledger.Position) bool {
	return len(t.marks) > 1 && !p.Less(t.marks[0].at) && p.Less(t.marks[len(t.marks)-1].at)
}

func (t *NumberingTable) pageOf(p ledger.Position) int {
	return sort.Search(len(t.marks), func(i int) bool { return p.Less(t.marks[i].at) }) - 1
}

// Bound is the offset after an entry, and the largest publish time up to it.
type Bound struct{ Next, LatestTime int64 }

// Bounds returns, without reading, what an entry that the table has can have at least and at most.
func (t *NumberingTable) Bounds(p ledger.Position) (least, most Bound) {
	i := t.pageOf(p)
	return Bound{t.marks[i].offset + 1, t.marks[i].latestTime}, Bound{t.marks[i+1].offset, t.marks[i+1].latestTime}
}

// NumberingPage has a mark for each entry of a page.
type NumberingPage struct{ marks []mark }

// Has reports whether the entry at a position is in the page.
func (p *NumberingPage) Has(at ledger.Position) bool {
	first := p.marks[0].at
	return at.Ledger == first.Ledger && at.Entry >= first.Entry && int(at.Entry-first.Entry) < len(p.marks)
}

// Stamp returns a copy of an entry of the page that carries its offsets.
func (p *NumberingPage) Stamp(e ledger.Entry) []byte {
	m := p.marks[e.Position.Entry-p.marks[0].at.Entry]
	return m.stamp(e.Payload.Data)
}

// Page gives done the page of an entry that the table has. done runs inline, or where the callbacks of Scan do.
func (t *NumberingTable) Page(at ledger.Position, done func(*NumberingPage, error)) {
	if p := t.cached(at); p != nil {
		done(p, nil)
		return
	}
	i := t.pageOf(at)
	p, next, end := &NumberingPage{}, t.marks[i], t.marks[i+1].at
	t.scan(next.at, func(e ledger.Entry) bool {
		if e.Position != next.at || e.Position == end {
			return false
		}
		p.marks = append(p.marks, next)
		next.pass(e.Payload.Data)
		next.at.Entry++
		return true
	}, func(err error) {
		if err != nil || len(p.marks) == 0 || !p.Has(at) {
			done(nil, cmp.Or(err, ErrTrimmed))
			return
		}
		t.remember(p)
		done(p, nil)
	})
}

func (t *NumberingTable) cached(at ledger.Position) *NumberingPage {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.mu.recent, func(p *NumberingPage) bool { return p.Has(at) })
	if i < 0 {
		return nil
	}
	p := t.mu.recent[i]
	t.mu.recent = append(slices.Delete(t.mu.recent, i, i+1), p)
	return p
}

func (t *NumberingTable) remember(p *NumberingPage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.mu.recent) == cachedPages {
		t.mu.recent = slices.Delete(t.mu.recent, 0, 1)
	}
	t.mu.recent = append(t.mu.recent, p)
}

// Stamp implements managedledger.Numberer. It returns the entries that are in the page of the first.
func (t *NumberingTable) Stamp(entries []ledger.Entry, done func([]ledger.Entry, error)) {
	t.Page(entries[0].Position, func(page *NumberingPage, err error) {
		var copies []ledger.Entry
		for _, e := range entries {
			if err == nil && page.Has(e.Position) {
				copies = append(copies, ledger.Entry{Position: e.Position, Payload: ledger.Payload{Data: page.Stamp(e)}})
			}
			e.Payload.Release()
		}
		done(copies, err)
	})
}
