package topic

import (
	"errors"
	"fmt"
	"time"

	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/subscription"
)

// drainTimeout limits how long a closing topic waits for messages in flight. After that they are dropped, and the clients
// resend them to the next owner.
const drainTimeout = 2 * time.Second

// closing is the progress of Close.
type closing struct {
	done       []func(error)
	timer      *executor.Timer
	timedOut   bool
	errs       []error
	closingLog bool // the managed ledger is being closed
	lost       error
	remove     bool // the topic is to be deleted
}

// Close stops accepting messages and answers those in flight. It then closes producers and consumers, whose clients look the
// topic up again, stores cursors and deduplication state, and closes the log. done runs on the topic's executor. Further
// calls wait for the same result.
func (t *Topic) Close(done func(error)) {
	t.exec.AssertCurrent()
	switch t.phase {
	case ended:
		done(nil)
		return
	case opening, running:
		t.phase = draining
		t.backlog.schedule()
		t.txns.participant.Close()
		t.failRequests()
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
	if t.phase == ended || t.closing.lost != nil {
		return
	}
	t.logger.Info("topic lost", "error", err)
	t.closing.lost = err
	t.publisher.abort()
	if failed := t.whileOpening; failed != nil {
		t.whileOpening = nil
		t.exec.PostFunc(func() { failed(err) })
	}
	if t.phase != running {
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
	switch c := &t.closing; t.phase {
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
	t.phase = ending
	t.termination.finish(ledger.Position{}, refusal.ErrNotReady)
	t.publisher.abort()
	t.producers.set.closeAll()
	t.kafka.close()
	t.summarizer.begin()
	t.subs.closeAll(func(s *subscription.Subscription, summary SubscriptionSummary, err error) {
		t.summarizer.add(s, summary)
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
	if c.remove || c.lost != nil {
		t.summarizer.discard()
	}
	t.summarizer.store()
	end := t.log.Close
	if c.remove {
		end = t.log.Delete
	}
	end(func(err error) {
		t.phase = ended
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

// Delete closes the topic and deletes its messages, subscriptions and deduplication state. With connected producers or
// consumers it fails with ErrInUse; with force it closes them, and their clients find no topic or create a new one. After
// any error but ErrInUse and ErrNotReady the topic is closed, and may or may not exist. done runs on the topic's executor.
func (t *Topic) Delete(force bool, done func(error)) {
	if err := t.ready(); err != nil {
		done(err)
		return
	}
	if !force && t.usage.InUse() {
		done(fmt.Errorf("%s: %w", t.fullName, refusal.ErrInUse))
		return
	}
	t.closing.remove = true
	t.Close(done)
}

// Summary returns what Close has stored, or nil.
func (t *Topic) Summary() *Summary {
	if t.phase != ended || t.closing.lost != nil {
		return nil
	}
	return t.summarizer.summary
}
