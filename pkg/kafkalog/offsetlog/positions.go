package offsetlog

import (
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/storage/ledger"
)

// PositionOf gives done the first entry of the log that has a message at or after an offset, or where the next entry will be.
// The compacted ledger does not count.
func (l *Log) PositionOf(offset int64, done func(ledger.Position, error)) {
	l.beginInLog(func(r *request) {
		r.find(Position{Offset: max(offset, r.start)}, func(i int64) { done(r.view.Position(i), nil) })
	}, func(err error) { done(ledger.Position{}, err) })
}

// OffsetAt gives done the first offset of the log at or after a position.
func (l *Log) OffsetAt(p ledger.Position, done func(int64, error)) {
	l.beginInLog(func(r *request) {
		i, _ := r.view.Find(p)
		i = max(i, r.first)
		if i == r.view.Len() {
			done(r.tail.End, nil)
			return
		}
		r.probe(i, func(info kafkabatch.Info) { done(info.First, nil) })
	}, func(err error) { done(0, err) })
}

func (l *Log) beginInLog(run func(*request), failed func(error)) {
	(&request{log: l, run: run, failed: failed, inLog: true}).begin()
}
