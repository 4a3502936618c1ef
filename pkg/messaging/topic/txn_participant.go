package topic

import (
	"time"

	"geminga/pkg/messaging/txn"
	"geminga/pkg/sys/executor"
)

const (
	// A question that has failed is repeated after a wait that doubles.
	askAgainMin, askAgainMax = 10 * time.Millisecond, time.Second
	// overdueCheck is how often a participant looks for transactions whose end should have come.
	overdueCheck = 10 * time.Second
)

// participant is a topic or a subscription as coordinators see it; see package txn. It runs on the executor of either.
type participant struct {
	topic        *Topic
	exec         *executor.Executor
	subscription string
	end          func(txn.End) // applies an outcome that it has learnt by asking

	joined    map[txn.ID]*joinedTxn
	inquiries map[*inquiry]struct{}
	timer     oneShot
	closed    bool
}

type joinedTxn struct {
	txn.Details // zero after a recovery, until the coordinator has answered
	asking      bool
}

// inquiry is a question that has no valid answer yet.
type inquiry struct {
	question txn.Question
	wanted   func() bool // false: nobody waits for the answer any more
	done     func(txn.Answer)
	failed   func()

	failures  int
	stale     bool // an end has arrived since it was asked
	overtaken bool // that has happened at any time
}

func (p *participant) setUp(t *Topic, exec *executor.Executor, subscription string, end func(txn.End)) {
	*p = participant{topic: t, exec: exec, subscription: subscription, end: end, timer: oneShot{exec: exec, fire: p.checkOverdue}}
}

// verify asks the coordinator. Then it calls done, or failed if the answer is not wanted any more or the participant closes; never
// inline. After the answer Open, the topic's format allows transactions.
func (p *participant) verify(i *inquiry) {
	if p.inquiries == nil {
		p.inquiries = map[*inquiry]struct{}{}
	}
	p.inquiries[i] = struct{}{}
	i.question.Topic, i.question.Subscription = p.topic.fullName, p.subscription
	p.ask(i)
}

func (p *participant) ask(i *inquiry) {
	t := p.topic
	i.stale = false
	t.env.Verify(i.question, func(a txn.Answer, err error) {
		answer := func() { p.exec.PostFunc(func() { p.answered(i, a, err) }) }
		if err == nil && a.State == txn.Open && !t.txns.inUse.Load() {
			t.exec.PostFunc(func() { t.txns.use(answer) })
			return
		}
		answer()
	})
}

func (p *participant) answered(i *inquiry, a txn.Answer, err error) {
	switch {
	case p.closed:
	case !i.wanted():
		delete(p.inquiries, i)
		i.failed()
	case err != nil:
		p.topic.env.Logger.Debug("coordinator has not answered", "transaction", i.question.ID, "error", err)
		p.exec.After(min(askAgainMin<<min(i.failures, 10), askAgainMax), executor.Func(func() {
			if !p.closed {
				p.ask(i)
			}
		}))
		i.failures++
	case i.stale:
		p.ask(i)
	default:
		delete(p.inquiries, i)
		i.done(a)
	}
}

// join notes a transaction whose end is to come.
func (p *participant) join(id txn.ID, d txn.Details) {
	if p.joined == nil {
		p.joined = map[txn.ID]*joinedTxn{}
	}
	if p.joined[id] == nil {
		p.joined[id] = &joinedTxn{Details: d}
	}
	switch {
	case p.topic.env.Verify == nil || p.closed || p.timer.running():
	case d.Deadline.IsZero():
		p.timer.start(0)
	default:
		p.timer.start(overdueCheck)
	}
}

// details returns what is known of an open transaction.
func (p *participant) details(id txn.ID) txn.Details {
	if j := p.joined[id]; j != nil {
		return j.Details
	}
	return txn.Details{}
}

// ended forgets a transaction. An answer that is on its way may still call it open, so its question is asked again.
func (p *participant) ended(e txn.End) {
	delete(p.joined, e.ID)
	for i := range p.inquiries {
		if q := &i.question; q.ID == e.ID || q.Producer.Kafka && e.Producer.Kafka && q.Producer.ID == e.Producer.ID {
			i.stale, i.overtaken = true, true
		}
	}
}

// checkOverdue asks about the transactions that were recovered, or are past their deadline. Their end comes by itself unless the
// coordinator has lost its log.
func (p *participant) checkOverdue() {
	for id, j := range p.joined {
		if j.asking || time.Since(j.Deadline) < overdueCheck {
			continue
		}
		j.asking = true
		p.verify(&inquiry{question: txn.Question{ID: id}, wanted: func() bool { return p.joined[id] == j }, failed: func() {}, done: func(a txn.Answer) {
			switch j.asking = false; a.State {
			case txn.Open:
				j.Details = a.Details
			case txn.Unknown:
				p.topic.env.Logger.Warn("transaction aborted, its coordinator does not know it", "transaction", id, "subscription", p.subscription)
				fallthrough
			case txn.Committed, txn.Aborted, txn.Expired:
				p.end(txn.End{ID: id, Commit: a.State == txn.Committed})
			}
		}})
	}
	if len(p.joined) > 0 {
		p.timer.start(overdueCheck)
	}
}

func (p *participant) close() {
	p.closed = true
	p.timer.stop()
	for i := range p.inquiries {
		delete(p.inquiries, i)
		i.failed()
	}
}
