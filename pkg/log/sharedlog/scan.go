package sharedlog

import (
	"geminga/pkg/log/entrycache"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Scan calls visit for the entries that are confirmed now, from a position on, until it returns false. ceil gives the first entry
// at a position or after it that is worth reading. visit and done run on exec.
func (l *Log) Scan(
	exec *executor.Executor, from ledger.Position, ceil func(Snapshot, ledger.Position) ledger.Position,
	visit func(ledger.Entry) bool, done func(error),
) {
	r := &scan{log: l, exec: exec, last: l.View.Load().LastConfirmed(), ceil: ceil, visit: visit, done: done}
	r.read(from, 1)
}

type scan struct {
	log   *Log
	exec  *executor.Executor
	last  ledger.Position
	ceil  func(Snapshot, ledger.Position) ledger.Position
	visit func(ledger.Entry) bool
	done  func(error)
}

// read asks for n entries. n starts at 1 and grows, because most scans end at their first entry.
func (r *scan) read(from ledger.Position, n int) {
	s := r.log.Snapshot()
	if from = r.ceil(s, from); r.last.Less(from) {
		r.done(nil)
		return
	}
	want := entrycache.Span{Ledger: from.Ledger, First: from.Entry, Max: ledger.Limits{Entries: n, Bytes: 1 << 20}}
	r.log.Read(s, want, func(entries []ledger.Entry, err error) {
		err = want.Verify(entries, err)
		r.exec.PostFunc(func() {
			defer ledger.ReleaseEntries(entries)
			switch {
			case err != nil && !r.log.Snapshot().Exists(from): // trimmed meanwhile
				r.read(from, n)
			case err == nil && r.visitAll(entries):
				r.read(entries[len(entries)-1].Position.Following(), min(8*n, 4096))
			default:
				r.done(err)
			}
		})
	})
}

func (r *scan) visitAll(entries []ledger.Entry) (more bool) {
	for _, e := range entries {
		if r.last.Less(e.Position) || !r.visit(e) {
			return false
		}
	}
	return true
}
