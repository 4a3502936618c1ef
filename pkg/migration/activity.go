package migration

import "sync/atomic"

// Activity says what a job is doing, for the command's progress line. It is safe for concurrent use.
type Activity struct{ current atomic.Pointer[step] }

type step struct {
	what  string
	done  atomic.Int64
	total int64
}

// Begin starts a step with so many units of work, and returns the counter of those that are done.
func (a *Activity) Begin(what string, total int64) (done *atomic.Int64) {
	s := &step{what: what, total: total}
	a.current.Store(s)
	return &s.done
}

// Doing returns the current step and its progress.
func (a *Activity) Doing() (what string, done, total int64) {
	s := a.current.Load()
	if s == nil {
		return "Reading both clusters", 0, 0
	}
	return s.what, min(s.done.Load(), s.total), s.total
}
