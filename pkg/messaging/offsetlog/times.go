package offsetlog

import (
	"geminga/pkg/messaging/kafkabatch"
	"geminga/pkg/storage/ledger"
)

// Found is a record that a search by time has found. Both fields are -1 if there is none.
type Found struct{ Offset, Timestamp int64 }

func none() Found { return Found{-1, -1} }

// FindTime finds the first record whose timestamp is millis or later. A message of Pulsar's is found by its event time only if
// that is not after its publish time, which is all that the broker looks at when it stores it.
func (l *Log) FindTime(millis int64, done func(Found, error)) {
	l.begin(func(r *request) {
		r.firstSince(millis, func(found Found) { done(found, nil) })
	}, func(err error) { done(none(), err) })
}

// FindLatestTime finds the first record that has the largest timestamp. It reads the whole log if the record that once had the
// largest is gone.
func (l *Log) FindLatestTime(done func(Found, error)) {
	l.begin(func(r *request) {
		r.firstSince(r.tail.LatestTime, func(found Found) {
			if found != none() {
				done(found, nil)
				return
			}
			r.bisect(0, func(info kafkabatch.Info) bool { return info.Next <= r.start }, func(i int64) {
				r.scan(i, 1, func(entry []byte) bool {
					r.timestamps(entry, found.Timestamp+1, func(f Found) {
						if f.Timestamp > found.Timestamp {
							found = f
						}
					})
					return true
				}, func() { done(found, nil) })
			})
		})
	}, func(err error) { done(none(), err) })
}

func (r *request) firstSince(millis int64, then func(Found)) {
	found := none()
	r.bisect(0, func(info kafkabatch.Info) bool { return info.Next <= r.start || info.LatestTime < millis }, func(i int64) {
		r.scan(i, 1, func(entry []byte) bool {
			r.timestamps(entry, millis, func(f Found) {
				if found == none() {
					found = f
				}
			})
			return found == none()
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
