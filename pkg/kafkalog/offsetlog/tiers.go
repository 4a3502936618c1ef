package offsetlog

import "geminga/pkg/kafkalog/kafkabatch"

// LocalStart gives done the offset from which on a reader needs no object store. It asks none either.
func (l *Log) LocalStart(done func(int64, error)) {
	l.begin(func(r *request) { r.offsetOfEntry(r.view.AfterStore(), done) }, func(err error) { done(0, err) })
}

// AfterUploads gives done the offset after the newest ledger in an object store, or -1 if that has no record from the start on.
func (l *Log) AfterUploads(done func(int64, error)) {
	l.beginInLog(func(r *request) {
		r.offsetOfEntry(r.view.AfterUploads(), func(offset int64, err error) {
			if l.gaps.Lowest(offset) == r.start {
				offset = -1
			}
			done(offset, err)
		})
	}, func(err error) { done(0, err) })
}

// offsetOfEntry gives done the first offset of entry i, within the start and the end.
func (r *request) offsetOfEntry(i int64, done func(int64, error)) {
	switch {
	case i <= r.first:
		done(r.start, nil)
	case i >= r.view.Len():
		done(r.tail.End, nil)
	default:
		r.probe(i, func(info kafkabatch.Info) { done(min(max(info.First, r.start), r.tail.End), nil) })
	}
}
