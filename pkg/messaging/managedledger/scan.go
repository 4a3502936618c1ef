package managedledger

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Scan calls visit for the entries that are confirmed now, from a position on, until it returns false. visit must not keep the
// payload. Scan bypasses the cache. Any goroutine; visit and done run on exec, done possibly inline.
func (m *ManagedLedger) Scan(exec *executor.Executor, from ledger.Position, visit func(ledger.Entry) bool, done func(error)) {
	(&scan{m: m, exec: exec, last: m.LastConfirmed(), ceil: snapshot.ceil, visit: visit, done: done}).read(from, 1)
}

// Scan is ManagedLedger.Scan without the deleted entries.
func (c *Cursor) Scan(from ledger.Position, visit func(ledger.Entry) bool, done func(error)) {
	c.assertCurrent()
	(&scan{
		m: c.m, exec: c.executor, last: c.m.LastConfirmed(), ceil: c.state.firstUndeleted, done: done,
		visit: func(e ledger.Entry) bool { return c.IsDeleted(e.Position) || visit(e) },
	}).read(maxPosition(from, after(c.state.mark)), 1)
}

type scan struct {
	m     *ManagedLedger
	exec  *executor.Executor
	last  ledger.Position
	ceil  func(snapshot, ledger.Position) ledger.Position
	visit func(ledger.Entry) bool
	done  func(error)
}

// read asks for n entries. n starts at 1 and grows, because most scans end at their first entry.
func (r *scan) read(from ledger.Position, n int) {
	s := r.m.shared.snapshot()
	if from = r.ceil(s, from); r.last.Less(from) {
		r.done(nil)
		return
	}
	i := s.find(from.Ledger)
	want := span{ledger: from.Ledger, first: from.Entry, max: ledger.Limits{Entries: n, Bytes: 1 << 20}}
	r.m.env.Bookies.Read(s.segments[i].ref, from.Entry, ledger.EntryID(s.size(i)-1), want.max, func(entries []ledger.Entry, err error) {
		err = want.verify(entries, err)
		r.exec.PostFunc(func() {
			defer ledger.ReleaseEntries(entries)
			switch {
			case err != nil && !r.m.Exists(from): // trimmed meanwhile
				r.read(from, n)
			case err == nil && r.visitAll(entries):
				r.read(after(entries[len(entries)-1].Position), min(8*n, 4096))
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
