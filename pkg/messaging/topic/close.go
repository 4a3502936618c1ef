package topic

import (
	"errors"
	"time"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/messaging/subscription"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// drainTimeout limits how long a closing topic waits for messages in flight. After that they are dropped, and the clients
// resend them to the next owner.
const drainTimeout = 2 * time.Second

type closing struct {
	whileOpening func(error) // ends a step of the recovery that waits for a put, if the log is lost

	done       []func(error)
	timer      *executor.Timer
	timedOut   bool
	errs       []error
	closingLog bool // the managed ledger is being closed
	lost       error
	summary    *Summary
	remove     bool // the topic is to be deleted

	requests map[*func(error)]bool // see untilClosed
}

// Close stops accepting messages and answers those in flight. It then closes producers and consumers, whose clients look the
// topic up again, stores cursors and deduplication state, and closes the log. done runs on the topic's executor. Further
// calls wait for the same result.
func (t *Topic) Close(done func(error)) {
	t.exec.AssertCurrent()
	switch t.state {
	case ended:
		done(nil)
		return
	case opening, running:
		t.state = draining
		t.backlog.schedule()
		t.txns.participant.Close()
		for done := range t.closing.requests {
			(*done)(refusal.ErrNotReady)
		}
		t.closing.timer = t.exec.After(drainTimeout, executor.Func(func() {
			t.closing.timedOut = true
			t.advanceClose()
		}))
	}
	t.closing.done = append(t.closing.done, done)
	t.advanceClose()
}

// lost closes the topic after its log was fenced or has failed.
func (t *Topic) lost(err error) {
	t.exec.AssertCurrent()
	if t.state == ended || t.closing.lost != nil {
		return
	}
	t.env.Logger.Info("topic lost", "error", err)
	t.closing.lost = err
	t.publisher.abort()
	if failed := t.closing.whileOpening; failed != nil {
		t.closing.whileOpening = nil
		t.exec.PostFunc(func() { failed(err) })
	}
	if t.state != running {
		t.advanceClose()
		return
	}
	t.Close(func(error) {})
	if report := t.env.Lost; report != nil {
		report(t, err)
	}
}

// advanceClose takes the next step of closing if it can. Everything that a step waits for calls it.
func (t *Topic) advanceClose() {
	switch c := &t.closing; t.state {
	case draining:
		if (t.publisher.idle() || c.timedOut || c.lost != nil) && t.subs.allOpen() {
			t.closeParts()
		}
	case ending:
		if len(t.subs.slots) == 0 && !c.closingLog && (t.dedup == nil || !t.dedup.Writing()) {
			t.closeLog()
		}
	}
}

// closeParts closes producers and subscriptions, and stores the deduplication state.
func (t *Topic) closeParts() {
	c := &t.closing
	c.timer.Stop()
	t.state = ending
	t.termination.finish(ledger.Position{}, refusal.ErrNotReady)
	t.publisher.abort()
	t.producers.closeAll()
	t.countOffsetReads()
	if t.offsets != nil {
		t.offsets.log.Close()
	}
	t.beginSummary()
	t.subs.closeAll(func(s *subscription.Subscription, summary SubscriptionSummary, err error) {
		if c.summary != nil && s.Durable() {
			c.summary.Subscriptions[s.Name()] = summary
		}
		if err != nil && c.lost == nil {
			c.errs = append(c.errs, err)
		}
	})
	if t.dedup != nil {
		t.dedup.Close(!c.remove && c.lost == nil, t.advanceClose)
	}
	t.advanceClose()
}

// closeLog closes or deletes the log, and then answers the callers of Close.
func (t *Topic) closeLog() {
	c := &t.closing
	c.closingLog = true
	t.storeSummary()
	end := t.log.Close
	if c.remove {
		end = t.log.Delete
	}
	end(func(err error) {
		t.state = ended
		switch {
		case c.remove:
			c.errs = nil // what was not stored is gone anyway
		case c.lost != nil:
			err = nil // there was nothing left to store
		}
		err = errors.Join(append(c.errs, err)...)
		waiting := c.done
		c.done = nil
		for _, done := range waiting {
			done(err)
		}
	})
}

// untilClosed wraps done so that it is called once at most, with ErrNotReady if the topic closes first.
func (t *Topic) untilClosed(done func(error)) (once func(error)) {
	once = func(err error) {
		if t.closing.requests[&once] {
			delete(t.closing.requests, &once)
			done(err)
		}
	}
	if t.closing.requests == nil {
		t.closing.requests = map[*func(error)]bool{}
	}
	t.closing.requests[&once] = true
	return once
}

// EndDispatch stops deliveries for good, and calls done when the consumers have acknowledged what they have got, or after a
// bounded wait. So the next owner delivers nothing again. Producers go on meanwhile. Close must follow. done runs on the
// topic's executor.
func (t *Topic) EndDispatch(done func()) {
	if t.ready() != nil || t.managed == nil {
		done()
		return
	}
	t.subs.forEach(t.subs.list(false), (*subscription.Subscription).EndDispatch, func(error) { done() })
}
