package offsetlog

import (
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"geminga/pkg/kafkalog/kafkabatch"
)

const (
	maxTimeSpans = 64
	// A step of the check reads about so many bytes, and after checkedPerSave of them the index is worth storing.
	checkStepBytes = 16 << 20
	checkedPerSave = 256 << 20
)

// timeSpan describes the records from the end of the previous span up to an offset. Records never change, so it stays true.
type timeSpan struct {
	to     int64 // not included
	latest int64 // no timestamp is later
	ahead  int64 // no timestamp exceeds the LatestTime of its entry by more
}

// timeIndex says how far the LatestTime of entries can be trusted.
//
// From exactFrom on, it covers the timestamps of all records. Before, it may have only the publish times of Pulsar's messages and
// not their event times, because the topic looks into their batches only once Kafka's clients use it, and older builds never did.
// A search reads those entries once, and keeps the result in spans.
type timeIndex struct {
	mu        sync.Mutex
	exactFrom int64
	spans     []timeSpan // ascending, from the start of the log on, without gaps

	// These belong to the Log's executor.
	waiting []func(error) // for the step in progress
	unsaved int           // bytes that were read
	save    func()
}

// SetExactTimes says that the entries from an offset on will have an exact LatestTime, unless an earlier offset is known.
func (l *Log) SetExactTimes(from int64) {
	l.times.mu.Lock()
	defer l.times.mu.Unlock()
	l.times.exactFrom = min(l.times.exactFrom, from)
}

// OnTimesChecked sets what to call, on any goroutine, when EncodeTimes has much that is new. It must precede all searches.
func (l *Log) OnTimesChecked(save func()) { l.times.save = save }

// EncodeTimes returns the time index, for Checkpoint.Times.
func (l *Log) EncodeTimes() []byte {
	x := &l.times
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.exactFrom == math.MaxInt64 && len(x.spans) == 0 {
		return nil
	}
	b := binary.AppendVarint(nil, x.exactFrom)
	for _, s := range x.spans {
		b = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, s.to), s.latest), s.ahead)
	}
	return b
}

// decode trusts no entry if the bytes are missing or malformed.
func (x *timeIndex) decode(b []byte) {
	x.exactFrom = math.MaxInt64
	var numbers []int64
	for len(b) > 0 {
		v, n := binary.Varint(b)
		if n <= 0 {
			return
		}
		numbers, b = append(numbers, v), b[n:]
	}
	if len(numbers)%3 != 1 {
		return
	}
	x.exactFrom = numbers[0]
	for s := range slices.Chunk(numbers[1:], 3) {
		x.spans = append(x.spans, timeSpan{s[0], s[1], s[2]})
	}
}

// spanAt returns the span that has an offset, or false if the entries there have not been checked. The last span has no end.
func (x *timeIndex) spanAt(offset int64) (timeSpan, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if offset >= x.exactFrom {
		return timeSpan{to: math.MaxInt64, latest: math.MaxInt64}, true
	}
	for _, s := range x.spans {
		if offset < s.to {
			return s, true
		}
	}
	return timeSpan{}, false
}

// unchecked returns the offsets that are neither in a span nor exact.
func (x *timeIndex) unchecked() (from, to int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if n := len(x.spans); n > 0 {
		from = x.spans[n-1].to
	}
	return from, x.exactFrom
}

// latestSince returns the largest timestamp in the spans that have an offset from start on.
func (x *timeIndex) latestSince(start int64) (latest int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, s := range x.spans {
		if s.to > start {
			latest = max(latest, s.latest)
		}
	}
	return latest
}

// add appends a span, and drops those before the start of the log. If there are too many, it joins the two shortest neighbours.
func (x *timeIndex) add(s timeSpan, start int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.spans = append(slices.DeleteFunc(x.spans, func(old timeSpan) bool { return old.to <= start }), s)
	if len(x.spans) <= maxTimeSpans {
		return
	}
	best, least, from := 0, int64(math.MaxInt64), start
	for i := range len(x.spans) - 1 {
		if length := x.spans[i+1].to - from; length < least {
			best, least = i, length
		}
		from = x.spans[i].to
	}
	first, second := x.spans[best], &x.spans[best+1]
	second.latest, second.ahead = max(first.latest, second.latest), max(first.ahead, second.ahead)
	x.spans = slices.Delete(x.spans, best, best+1)
}

// checkTimes adds a span for the next entries that have not been checked, and then calls done on the Log's executor. Concurrent
// searches share the step, so clients that give up and ask again cause no further reads.
func (l *Log) checkTimes(done func(error)) {
	x := &l.times
	finish := func(err error) {
		l.exec.PostFunc(func() {
			waiting := x.waiting
			x.waiting = nil
			for _, f := range waiting {
				f(err)
			}
		})
	}
	l.exec.PostFunc(func() {
		x.waiting = append(x.waiting, done)
		if len(x.waiting) == 1 {
			(&request{log: l, anySource: true, run: func(r *request) { r.checkStep(finish) }, failed: finish}).begin()
		}
	})
}

func (r *request) checkStep(finish func(error)) {
	x := &r.log.times
	from, to := x.unchecked()
	from, to = max(from, r.start), min(to, r.tail.End)
	span, bytes, splitter := timeSpan{to: max(from, to)}, 0, new(kafkabatch.Splitter)
	visit := func(entry []byte) bool {
		info, _ := kafkabatch.InfoOf(entry)
		latest := splitter.LatestTime(entry)
		span.latest, span.ahead = max(span.latest, latest), max(span.ahead, latest-info.LatestTime)
		bytes += len(entry)
		if bytes >= checkStepBytes && info.Next > from {
			span.to = min(to, info.Next)
			return false
		}
		return info.Next < to
	}
	store := func() {
		x.add(span, r.start)
		x.noteRead(bytes)
		finish(nil)
	}
	if from >= to {
		r.log.exec.PostFunc(store)
		return
	}
	r.bisect(0, func(info kafkabatch.Info) bool { return info.Next <= from }, func(i int64) {
		r.log.exec.PostFunc(func() { r.scan(i, maxEntries, visit, store) })
	})
}

func (x *timeIndex) noteRead(bytes int) {
	x.unsaved += bytes
	if x.unsaved >= checkedPerSave && x.save != nil {
		x.unsaved = 0
		x.save()
	}
}
