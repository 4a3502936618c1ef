package offsetlog

import (
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/storage/ledger"
)

// Found is a record that a search by time has found. Both fields are -1 if there is none.
type Found struct{ Offset, Timestamp int64 }

func none() Found { return Found{-1, -1} }

// FindTime finds the first record whose timestamp is millis or later.
func (l *Log) FindTime(millis int64, done func(Found, error)) {
	l.begin(func(r *request) {
		r.firstSince(millis, r.start, func(found Found) { done(found, nil) })
	}, func(err error) { done(none(), err) })
}

// FindLatestTime finds the first record that has the largest timestamp. It reads the whole log if the record that once had the
// largest is gone.
func (l *Log) FindLatestTime(done func(Found, error)) {
	l.begin(func(r *request) {
		r.afterCheckOf(r.tail.End-1, func() {
			r.firstSince(max(r.tail.LatestTime, l.times.latestSince(r.start)), r.start, func(found Found) {
				if found != none() {
					done(found, nil)
					return
				}
				r.scanForLatest(func(found Found) { done(found, nil) })
			})
		})
	}, func(err error) { done(none(), err) })
}

func (r *request) scanForLatest(then func(Found)) {
	found := none()
	r.bisect(0, func(info kafkabatch.Info) bool { return info.Next <= r.start }, func(i int64) {
		r.scan(i, 1, func(entry []byte) bool {
			r.timestamps(entry, found.Timestamp+1, func(f Found) {
				if f.Timestamp > found.Timestamp {
					found = f
				}
			})
			return true
		}, func() { then(found) })
	})
}

// afterCheckOf calls then when the time index knows every offset from the start up to and including last.
func (r *request) afterCheckOf(last int64, then func()) {
	if from, to := r.log.times.unchecked(); max(from, r.start) >= min(to, last+1) {
		then()
		return
	}
	r.log.checkTimes(func(err error) {
		if err != nil {
			r.failed(err)
			return
		}
		r.afterCheckOf(last, then)
	})
}

// firstSince searches the spans of the time index in turn, from an offset on.
func (r *request) firstSince(millis, from int64, then func(Found)) {
	span, checked := r.log.times.spanAt(from)
	for checked && span.latest < millis {
		from = span.to
		span, checked = r.log.times.spanAt(from)
	}
	switch {
	case from >= r.tail.End:
		then(none())
	case !checked:
		r.afterCheckOf(from, func() { r.firstSince(millis, from, then) })
	default:
		r.firstInSpan(millis, from, span, func(found Found) {
			if found == none() {
				r.firstSince(millis, span.to, then)
			} else {
				then(found)
			}
		})
	}
}

func (r *request) firstInSpan(millis, from int64, span timeSpan, then func(Found)) {
	found := none()
	precedes := func(info kafkabatch.Info) bool {
		return info.Next <= from || info.Next <= span.to && info.LatestTime < max(0, millis)-span.ahead
	}
	r.bisect(0, precedes, func(i int64) {
		r.scan(i, 1, func(entry []byte) bool {
			r.timestamps(entry, millis, func(f Found) {
				if found == none() {
					found = f
				}
			})
			_, next, _ := kafkabatch.Offsets(entry)
			return found == none() && next < span.to
		}, func() { then(found) })
	})
}

// timestamps visits the records of an entry that lie between start and end, and whose timestamp is not before least.
func (r *request) timestamps(entry []byte, least int64, visit func(Found)) {
	kafkabatch.Timestamps(entry, least, func(offset, timestamp int64) {
		if r.start <= offset && offset < r.tail.End {
			visit(Found{offset, timestamp})
		}
	})
}

// scan shows visit the entries from number i on until it returns false. It reads n at first, as most scans end soon. visit may
// inflate batches, so it always runs on the Log's executor.
func (r *request) scan(i int64, n int, visit func(entry []byte) bool, then func()) {
	if i == r.view.Len() {
		then()
		return
	}
	r.read(i, ledger.Limits{Entries: n, Bytes: 1 << 20}, func(entries []ledger.Entry) {
		r.log.exec.PostFunc(func() {
			defer ledger.ReleaseEntries(entries)
			for _, e := range entries {
				if !visit(e.Payload.Data) {
					then()
					return
				}
			}
			if _, closed := r.log.use(); closed {
				r.failed(ErrClosed)
				return
			}
			r.scan(i+int64(len(entries)), min(8*n, maxEntries), visit, then)
		})
	})
}
