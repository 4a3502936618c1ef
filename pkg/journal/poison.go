package journal

import (
	"fmt"
	"time"
)

// arm starts the deadline of an operation of the writer. Until disarm, the writer must not touch callers' memory, which
// they get back on a timeout. The deadline counts in steps, so that a paused process does not look like a hung disk.
func (j *Journal) arm(what string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.armed, j.steps = what, deadlineSteps
	j.stepLocked()
}

// deadlineSteps are the steps of one WriteDeadline.
const deadlineSteps = 10

func (j *Journal) stepLocked() {
	step := j.opts.WriteDeadline / deadlineSteps
	j.due = time.Now().Add(step)
	j.clock.Reset(step)
}

// disarm stops the clock. It returns the error that poisoned the journal meanwhile, or poisons it with err.
func (j *Journal) disarm(err error) error {
	j.clock.Stop()
	j.mu.Lock()
	defer j.mu.Unlock()
	what := j.armed
	j.armed = ""
	if err != nil {
		j.poisonLocked(fmt.Errorf("%s: %w", what, err))
	}
	return j.err
}

// disarmFull is disarm for a full disk, which does not poison the journal.
func (j *Journal) disarmFull(err error) error {
	if poisoned := j.disarm(nil); poisoned != nil {
		return poisoned
	}
	return fmt.Errorf("%w: %w", ErrNoSpace, err)
}

// expired counts one step of the deadline. It ignores a late timer of an earlier operation.
func (j *Journal) expired() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.armed == "" || time.Now().Before(j.due) {
		return
	}
	if j.steps--; j.steps > 0 {
		j.stepLocked()
		return
	}
	j.hung = true
	j.poisonLocked(fmt.Errorf("%s: %w (%v)", j.armed, ErrDeadline, j.opts.WriteDeadline))
}

// poisonLocked fails all waiting and future writes.
func (j *Journal) poisonLocked(cause error) {
	if j.err != nil {
		return
	}
	j.err = fmt.Errorf("%w: %w", ErrPoisoned, cause)
	close(j.failed) // first, so that a caller with the error finds it closed
	for _, r := range j.inflight {
		r.finishLocked(j.err)
	}
	for _, r := range j.queue {
		r.finishLocked(j.err)
	}
	j.inflight, j.queue, j.queued = nil, nil, 0
	j.wake.Signal()
	j.opts.Logger.Error("journal takes no writes any more", "dir", j.opts.Dir, "err", j.err)
}
