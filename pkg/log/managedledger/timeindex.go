package managedledger

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

const (
	spanEntries = 8192 // a shorter timeSpan is extended
	maxSpans    = 128  // about 4 KiB in the topic's key
	// saveTimesAfter is how many newly indexed entries are worth a put of the list. Other puts store the index as well.
	saveTimesAfter = 1 << 16
)

// timeSpan summarizes the times of the entries from first to last. Entries never change, so it stays true under any owner.
type timeSpan struct {
	first, last      ledger.Position
	earliest, latest int64
	disorder         int64 // no entry is earlier than one before it by more than this
}

func (s *timeSpan) empty() bool { return s.first.Ledger == 0 }

// add extends the span by the next entry.
func (s *timeSpan) add(p ledger.Position, at int64) {
	if s.empty() {
		s.first, s.earliest = p, at
	}
	s.last, s.earliest, s.latest = p, min(s.earliest, at), max(s.latest, at)
	s.disorder = max(s.disorder, s.latest-at)
}

// join extends the span by the next one.
func (s *timeSpan) join(next *timeSpan) {
	s.disorder = max(s.disorder, next.disorder, s.latest-next.earliest)
	s.last, s.earliest, s.latest = next.last, min(s.earliest, next.earliest), max(s.latest, next.latest)
}

func (s *timeSpan) entries(log sharedlog.Snapshot) int64 {
	return log.Rank(s.last) - log.Rank(s.first.Preceding())
}

// timeIndex lets FindTime skip entries. It has gaps where an owner crashed or kept no index; a search fills those that it reads.
// It runs on the topic's executor.
type timeIndex struct {
	env    *Env
	state  *state
	shared *sharedlog.Log
	save   func() // has encode called and its result stored

	spans   []timeSpan // ascending, without overlaps
	tail    timeSpan   // the newest entries, not yet in spans
	unsaved int64      // entries
	timer   *executor.Timer
}

// add indexes an entry that is about to be confirmed.
func (x *timeIndex) add(p ledger.Position, at int64) {
	if at <= 0 {
		x.tail = timeSpan{} // a span must not cover an entry whose time is unknown
		return
	}
	x.tail.add(p, at)
}

// sealTail moves the tail into the spans if it has minEntries, or crosses ledgers.
func (x *timeIndex) sealTail(minEntries int64) {
	if s := x.tail; !s.empty() && (s.first.Ledger != s.last.Ledger || int64(s.last.Entry-s.first.Entry)+1 >= minEntries) {
		x.tail = timeSpan{}
		x.addSpan(s)
	}
}

func (x *timeIndex) addSpan(s timeSpan) {
	log := x.shared.Snapshot()
	x.insert(s, log)
	if x.unsaved < saveTimesAfter || x.timer != nil || *x.state != stateOpen {
		return
	}
	x.timer = x.env.after(time.Duration(1+len(log.Segments)/100)*time.Second, func() { // a long list is put less often
		x.timer = nil
		if *x.state == stateOpen {
			x.save()
		}
	})
}

// from returns the index of the first span that ends at p or later.
func (x *timeIndex) from(p ledger.Position) int {
	i, _ := slices.BinarySearchFunc(x.spans, p, func(s timeSpan, p ledger.Position) int { return s.last.Compare(p) })
	return i
}

func (x *timeIndex) insert(s timeSpan, log sharedlog.Snapshot) {
	x.spans = slices.Delete(x.spans, 0, x.from(log.First()))
	i := x.from(s.first)
	if s.empty() || i < len(x.spans) && !s.last.Less(x.spans[i].first) { // another search was faster
		return
	}
	x.unsaved += s.entries(log)
	if i > 0 && log.Next(x.spans[i-1].last) == s.first && x.spans[i-1].entries(log) < spanEntries {
		x.spans[i-1].join(&s)
	} else {
		x.spans = slices.Insert(x.spans, i, s)
		if len(x.spans) > maxSpans {
			x.shorten(log)
		}
	}
}

// shorten joins the two smallest neighbours, or drops a much smaller span that has a gap before it. The newest one may
// still grow, and stays.
func (x *timeIndex) shorten(log sharedlog.Snapshot) {
	best, least, joins, previous := 0, int64(math.MaxInt64), false, int64(0)
	for i := range x.spans {
		n, touches := x.spans[i].entries(log), i > 0 && log.Next(x.spans[i-1].last) == x.spans[i].first
		cost := 8 * n
		if touches {
			cost = previous + n
		}
		previous = n
		if cost < least && (touches || i < len(x.spans)-1) {
			best, least, joins = i, cost, touches
		}
	}
	if joins {
		x.spans[best-1].join(&x.spans[best])
	}
	x.spans = slices.Delete(x.spans, best, best+1)
}

// encode returns Info.Times: seven varints for each span. A short log is quick to read and stores none.
func (x *timeIndex) encode() (b []byte) {
	if x.shared.Snapshot().Total() < spanEntries {
		return nil
	}
	x.sealTail(0)
	x.unsaved = 0
	executor.StopTimer(&x.timer)
	for _, s := range x.spans {
		for _, v := range [...]int64{
			int64(s.first.Ledger), int64(s.first.Entry), int64(s.last.Ledger), int64(s.last.Entry), s.earliest, s.latest, s.disorder,
		} {
			b = binary.AppendVarint(b, v)
		}
	}
	return b
}

// decodeTimes returns no spans for malformed bytes: searches work without them.
func decodeTimes(b []byte) (spans []timeSpan) {
	bad := false
	number := func() int64 {
		v, n := binary.Varint(b)
		b, bad = b[max(n, 0):], bad || n <= 0 || v < 0
		return v
	}
	position := func() ledger.Position {
		return ledger.Position{Ledger: ledger.ID(number()), Entry: ledger.EntryID(number())}
	}
	for end := (ledger.Position{}); len(b) > 0; {
		s := timeSpan{position(), position(), number(), number(), number()}
		if bad || !end.Less(s.first) || s.last.Less(s.first) {
			return nil
		}
		spans, end = append(spans, s), s.last
	}
	return spans
}
