package executor

import "time"

// OneShot is a timer that calls fire on an executor, and can be started again after it has fired or was stopped.
type OneShot struct {
	exec    *Executor
	fire    func()
	pending *Timer // nil: not running
}

// NewOneShot returns a timer that is not running. It must not be copied while it runs.
func NewOneShot(exec *Executor, fire func()) OneShot { return OneShot{exec: exec, fire: fire} }

// Start makes the timer fire after d. It must not be running.
func (t *OneShot) Start(d time.Duration) { t.pending = t.exec.After(d, t) }

// Running reports that the timer has been started, and has neither fired nor been stopped.
func (t *OneShot) Running() bool { return t.pending != nil }

// Stop does nothing to a timer that is not running.
func (t *OneShot) Stop() {
	if t.pending != nil {
		t.pending.Stop()
		t.pending = nil
	}
}

// Run implements Task.
func (t *OneShot) Run() {
	t.pending = nil
	t.fire()
}

// StopTimer stops a timer and forgets it, unless it is nil.
func StopTimer(t **Timer) {
	if *t != nil {
		(*t).Stop()
		*t = nil
	}
}
