package topic

import (
	"errors"
	"time"

	"geminga/pkg/executor"
	"geminga/pkg/ledger"
)

// drainTimeout bounds how long a closing topic waits for the messages in flight. After it they are dropped: the clients
// send them again to the next owner.
const drainTimeout = 2 * time.Second

type closing struct {
	done       []func(error)
	timer      *executor.Timer
	timedOut   bool
	errs       []error
	closingLog bool // the managed ledger is being closed
	lost       error
	remove     bool // the topic is to be deleted

	requests map[*func(error)]bool // see untilClosed
}

// Close ends the topic: no new messages, those in flight are answered, producers and consumers are closed (their
// clients look the topic up again), positions and deduplication state are stored, the log is closed. done on the topic's
// executor. Calling it again waits for the same end.
func (t *Topic) Close(done func(error)) {
	t.exec.AssertCurrent()
	switch t.state {
	case ended:
		done(nil)
		return
	case opening, running:
		t.state = draining
		t.backlog.schedule()
		for done := range t.closing.requests {
			(*done)(ErrNotReady)
		}
		t.closing.timer = t.exec.After(drainTimeout, executor.Func(func() {
			t.closing.timedOut = true
			t.advanceClose()
		}))
	}
	t.closing.done = append(t.closing.done, done)
	t.advanceClose()
}

// lost ends the topic because nothing will complete any more.
func (t *Topic) lost(err error) {
	t.exec.AssertCurrent()
	if t.state == ended || t.closing.lost != nil {
		return
	}
	t.env.Logger.Info("topic lost", "error", err)
	t.closing.lost = err
	t.publisher.abort()
	if t.state != running {
		t.advanceClose()
		return
	}
	t.Close(func(error) {})
	if report := t.env.Lost; report != nil {
		report(t, err)
	}
}

// advanceClose takes the next step of closing, if it is time. It is called after everything that a step may wait for.
func (t *Topic) advanceClose() {
	switch t.state {
	case draining:
		if !t.publisher.idle() && !t.closing.timedOut && t.closing.lost == nil {
			return
		}
		if !t.subs.allOpen() {
			return
		}
		t.closing.timer.Stop()
		t.state = ending
		t.termination.finish(ledger.Position{}, ErrNotReady)
		t.publisher.abort()
		t.producers.closeAll()
		t.subs.closeAll(func(err error) {
			if err != nil && t.closing.lost == nil {
				t.closing.errs = append(t.closing.errs, err)
			}
		})
		if t.dedup != nil && t.closing.lost == nil {
			t.dedup.close(!t.closing.remove, t.advanceClose)
		}
		t.advanceClose()
	case ending:
		if len(t.subs.slots) > 0 || t.closing.closingLog || t.dedup != nil && t.dedup.writing {
			return
		}
		t.closing.closingLog = true
		end := t.log.Close
		if t.closing.remove {
			end = t.log.Delete
		}
		end(func(err error) {
			t.state = ended
			switch {
			case t.closing.remove:
				t.closing.errs = nil // what was not stored is gone anyway
			case t.closing.lost != nil:
				err = nil // there was nothing left to store
			}
			t.finishClose(errors.Join(append(t.closing.errs, err)...))
		})
	}
}

func (t *Topic) finishClose(err error) {
	done := t.closing.done
	t.closing.done = nil
	for _, f := range done {
		f(err)
	}
}
