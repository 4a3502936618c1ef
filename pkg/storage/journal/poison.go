package journal

import (
	"fmt"
	"time"
)

// arm starts the deadline of an operation of the writer. Until disarm, the writer must not touch callers' memory, which
// they get back on a timeout. The deadline counts in steps, so that a paused process does not look like a hung disk.
func (q *queue) arm(what string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.armed, q.steps = what, deadlineSteps
	q.stepLocked()
}

// deadlineSteps are the steps of one WriteDeadline.
const deadlineSteps = 10

func (q *queue) stepLocked() {
	step := q.opts.WriteDeadline / deadlineSteps
	q.due = time.Now().Add(step)
	q.clock.Reset(step)
}

// disarm stops the clock. It returns the error that poisoned the journal meanwhile, or poisons it with err.
func (q *queue) disarm(err error) error {
	q.clock.Stop()
	q.mu.Lock()
	defer q.mu.Unlock()
	what := q.armed
	q.armed = ""
	if err != nil {
		q.poisonLocked(fmt.Errorf("%s: %w", what, err))
	}
	return q.err
}

// disarmFull is disarm for a full disk, which does not poison the journal.
func (q *queue) disarmFull(err error) error {
	if poisoned := q.disarm(nil); poisoned != nil {
		return poisoned
	}
	return fmt.Errorf("%w: %w", ErrNoSpace, err)
}

// expired counts one step of the deadline. It ignores a late timer of an earlier operation.
func (q *queue) expired() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.armed == "" || time.Now().Before(q.due) {
		return
	}
	q.steps--
	if q.steps == 0 && q.opts.KeepWaiting != nil && q.opts.KeepWaiting() {
		q.opts.Logger.Warn(
			"the disk has not answered for journalWriteTimeoutSeconds; writes wait for it, since no other bookie can take over",
			"dir", q.opts.Dir, "operation", q.armed)
		q.steps = deadlineSteps
	}
	if q.steps > 0 {
		q.stepLocked()
		return
	}
	q.hangLocked(q.armed)
}

// hang poisons the journal because an operation has missed its deadline and may still be running.
func (q *queue) hang(what string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.hangLocked(what)
}

func (q *queue) hangLocked(what string) {
	q.hung = true
	q.poisonLocked(fmt.Errorf("%s: %w (%v)", what, ErrDeadline, q.opts.WriteDeadline))
}

func (q *queue) isHung() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.hung
}

// failure is not nil once the journal is poisoned.
func (q *queue) failure() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.err
}

// poison returns the journal's error, which is an earlier one if it was poisoned already.
func (q *queue) poison(cause error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.poisonLocked(cause)
	return q.err
}

// poisonLocked fails all waiting and future writes.
func (q *queue) poisonLocked(cause error) {
	if q.err != nil {
		return
	}
	q.err = fmt.Errorf("%w: %w", ErrPoisoned, cause)
	close(q.failed) // first, so that a caller with the error finds it closed
	for _, r := range q.inflight {
		r.finishLocked(q.err)
	}
	for _, r := range q.waiting {
		r.finishLocked(q.err)
	}
	q.inflight, q.waiting, q.bytes = nil, nil, 0
	q.wake.Signal()
	q.opts.Logger.Error("journal takes no writes any more", "dir", q.opts.Dir, "err", q.err)
}
