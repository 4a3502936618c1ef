package sharedlog

import (
	"slices"
	"sort"
	"sync/atomic"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// View is the log as readers see it: an immutable list of ledgers, of which only the last grows. The topic's executor
// publishes a new one when the list changes; any goroutine may load it.
//
// LastConfirmed is a pair, yet needs no lock: the ledger is a constant of the view, and only the entry moves.
//
//	topic's executor                      reader, with the old view
//	1 old.confirmed = S (its last)        1 loads S' <= S: a valid, older answer
//	2 stores the new view, closed at S    2 loads the new view: S or later, never less
//
// INVARIANT: ids ascend; every segment but the last has entries.
type View struct {
	Segments   []Segment
	confirmed  *atomic.Int64   // last readable entry of the last segment
	OpenBytes  *atomic.Int64   // size of the last segment; may be ahead of confirmed
	lastClosed ledger.Position // last entry before the last segment; {its id, NoEntry} when there is none
}

// Segment is a ledger in a logView.
type Segment struct {
	Ref      ledger.Ref
	start    int64            // entries in the segments before it
	Entries  int64            // of a closed one
	Bytes    int64            // of a closed one, as far as known
	Estimate int64            // instead of bytes that are not known; see EstimateSizes
	Copy     *ledgerlist.Copy // nil: no object store has it
	offset   int64            // bytes and estimates of the segments before it
}

// NewView returns the view of closed ledgers and an open one, whose last entry is in confirmed.
func NewView(closed []Segment, open ledger.Ref, confirmed *atomic.Int64) *View {
	v := &View{confirmed: confirmed, lastClosed: ledger.Position{Ledger: open.ID, Entry: ledger.NoEntry}}
	v.Segments = make([]Segment, 0, len(closed)+1)
	var start, offset int64
	for _, s := range closed {
		if s.Entries == 0 {
			continue
		}
		s.start, s.offset = start, offset
		offset += s.Bytes + s.Estimate
		start += s.Entries
		v.Segments = append(v.Segments, s)
		v.lastClosed = ledger.Position{Ledger: s.Ref.ID, Entry: ledger.EntryID(s.Entries - 1)}
	}
	v.Segments = append(v.Segments, Segment{Ref: open, start: start, offset: offset})
	return v
}

// AllClosed returns the segments with the last one closed as well.
func (v *View) AllClosed(bytes int64) []Segment {
	s := append([]Segment(nil), v.Segments...)
	last := &s[len(s)-1]
	last.Entries, last.Bytes = v.confirmed.Load()+1, bytes
	return s
}

// withClosed returns a view with the same open ledger after other closed ones.
func (v *View) withClosed(closed []Segment) *View {
	next := NewView(closed, v.Segments[len(v.Segments)-1].Ref, v.confirmed)
	next.OpenBytes = v.OpenBytes
	return next
}

// Without returns a view without some of the closed segments. The ids ascend.
func (v *View) Without(ids []ledger.ID) *View {
	closed := slices.Clone(v.Segments[:len(v.Segments)-1])
	return v.withClosed(slices.DeleteFunc(closed, func(s Segment) bool {
		_, named := slices.BinarySearch(ids, s.Ref.ID)
		return named
	}))
}

// LastConfirmed returns the last readable entry.
func (v *View) LastConfirmed() ledger.Position {
	if e := v.confirmed.Load(); e >= 0 {
		return ledger.Position{Ledger: v.Segments[len(v.Segments)-1].Ref.ID, Entry: ledger.EntryID(e)}
	}
	return v.lastClosed
}

// Snapshot is a view with one value of confirmed: the log as it was at one moment. All its methods are pure.
type Snapshot struct {
	*View
	End ledger.EntryID // confirmed
}

// Snapshot fixes the end of the open ledger.
func (v *View) Snapshot() Snapshot { return Snapshot{v, ledger.EntryID(v.confirmed.Load())} }

// Open returns the ledger that takes adds.
func (s Snapshot) Open() *Segment { return &s.Segments[len(s.Segments)-1] }

// Size returns the entries of segment i.
func (s Snapshot) Size(i int) int64 {
	if i == len(s.Segments)-1 {
		return int64(s.End) + 1
	}
	return s.Segments[i].Entries
}

// LastOf returns the last entry of segment i.
func (s Snapshot) LastOf(i int) ledger.Position {
	return ledger.Position{Ledger: s.Segments[i].Ref.ID, Entry: ledger.EntryID(s.Size(i) - 1)}
}

// Find returns the index of the first segment whose ledger is id or later.
func (s Snapshot) Find(id ledger.ID) int {
	if n := len(s.Segments); s.Segments[n-1].Ref.ID <= id { // the usual case: reading at the end
		if s.Segments[n-1].Ref.ID == id {
			return n - 1
		}
		return n
	}
	return sort.Search(len(s.Segments), func(i int) bool { return s.Segments[i].Ref.ID >= id })
}

// Total returns the number of entries.
func (s Snapshot) Total() int64 { return s.Open().start + int64(s.End) + 1 }

// Last returns the last entry.
func (s Snapshot) Last() ledger.Position {
	if s.End >= 0 {
		return ledger.Position{Ledger: s.Open().Ref.ID, Entry: s.End}
	}
	return s.lastClosed
}

// First returns the first entry, or where it will be.
func (s Snapshot) First() ledger.Position { return ledger.Position{Ledger: s.Segments[0].Ref.ID} }

// Ceil returns the first entry at or after p. Past the last entry it returns where the next one will be, barring a rollover.
func (s Snapshot) Ceil(p ledger.Position) ledger.Position {
	i := s.Find(p.Ledger)
	if i == len(s.Segments) {
		return ledger.Position{Ledger: s.Open().Ref.ID, Entry: s.End + 1}
	}
	e := max(p.Entry, 0)
	if s.Segments[i].Ref.ID != p.Ledger {
		e = 0
	}
	if int64(e) >= s.Size(i) {
		if i == len(s.Segments)-1 {
			return ledger.Position{Ledger: s.Segments[i].Ref.ID, Entry: s.End + 1}
		}
		i, e = i+1, 0
	}
	return ledger.Position{Ledger: s.Segments[i].Ref.ID, Entry: e}
}

// Next returns the first entry after p, as ceil does.
func (s Snapshot) Next(p ledger.Position) ledger.Position { return s.Ceil(p.Following()) }

// Rank counts the entries at or before p.
func (s Snapshot) Rank(p ledger.Position) int64 {
	i := s.Find(p.Ledger)
	if i == len(s.Segments) {
		return s.Total()
	}
	seg := &s.Segments[i]
	if seg.Ref.ID != p.Ledger {
		return seg.start
	}
	return seg.start + min(max(int64(p.Entry)+1, 0), s.Size(i))
}

// Floor returns the last entry at p or before it; {first ledger, NoEntry} when there is none.
func (s Snapshot) Floor(p ledger.Position) ledger.Position { return s.Nth(s.Rank(p)) }

// Nth returns entry n, counted from 1; {first ledger, NoEntry} for 0.
func (s Snapshot) Nth(n int64) ledger.Position {
	if n == 0 {
		return s.First().Preceding()
	}
	i := sort.Search(len(s.Segments), func(i int) bool { return s.Segments[i].start >= n }) - 1
	return ledger.Position{Ledger: s.Segments[i].Ref.ID, Entry: ledger.EntryID(n - 1 - s.Segments[i].start)}
}

// Exists reports that p is a confirmed entry.
func (s Snapshot) Exists(p ledger.Position) bool {
	i := s.Find(p.Ledger)
	return i < len(s.Segments) && s.Segments[i].Ref.ID == p.Ledger && p.Entry >= 0 && int64(p.Entry) < s.Size(i)
}
