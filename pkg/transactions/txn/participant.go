package txn

import (
	"log/slog"
	"time"

	"geminga/pkg/sys/executor"
)

// A Participant is the side of a topic or a subscription in a transaction; doc.go describes the protocol. It asks the coordinator
// whether a transaction is open, repeats the question if the transaction's end has overtaken the answer, and asks about
// transactions whose end is overdue.

const (
	// A question that has failed is repeated after a wait that doubles.
	askAgainMin, askAgainMax = 10 * time.Millisecond, time.Second
	// overdueCheck is how often a participant looks for transactions whose end should have come.
	overdueCheck = 10 * time.Second
)

// Env is what a Participant needs from its topic or subscription.
type Env struct {
	Exec         *executor.Executor
	Topic        string
	Subscription string   // "": the participant is the topic
	Verify       Verifier // nil: there are no coordinators
	Logger       *slog.Logger
	// UseTransactions calls then when the topic's stored format allows transactions. Any goroutine.
	UseTransactions func(then func())
	// End applies an outcome that the participant has learnt by asking.
	End func(End)
}

// Participant is a topic or a subscription as coordinators see it. It runs on the executor of either.
type Participant struct {
	env       Env
	joined    map[ID]*joinedTxn
	inquiries map[*Inquiry]struct{}
	timer     executor.OneShot
	closed    bool
}

type joinedTxn struct {
	Details // zero after a recovery, until the coordinator has answered
	asking  bool
}

// Inquiry is a question that has no valid answer yet.
type Inquiry struct {
	Question Question
	Wanted   func() bool // false: nobody waits for the answer any more
	Done     func(Answer)
	Failed   func()

	failures  int
	stale     bool // an end has arrived since it was asked
	overtaken bool // that has happened at any time
}

// Overtaken reports that the transaction's end has arrived while the question was open.
func (i *Inquiry) Overtaken() bool { return i.overtaken }

// SetUp must precede all other calls. The participant must not be copied afterwards.
func (p *Participant) SetUp(env Env) {
	*p = Participant{env: env, timer: executor.NewOneShot(env.Exec, p.checkOverdue)}
}

// Len returns how many transactions have joined and not ended.
func (p *Participant) Len() int { return len(p.joined) }

// Has reports that a transaction has joined and not ended.
func (p *Participant) Has(id ID) bool { return p.joined[id] != nil }

// Verify asks the coordinator. Then it calls done, or failed if the answer is not wanted any more or the participant closes;
// never inline. After the answer Open, the topic's format allows transactions.
func (p *Participant) Verify(i *Inquiry) {
	if p.inquiries == nil {
		p.inquiries = map[*Inquiry]struct{}{}
	}
	p.inquiries[i] = struct{}{}
	i.Question.Topic, i.Question.Subscription = p.env.Topic, p.env.Subscription
	p.ask(i)
}

func (p *Participant) ask(i *Inquiry) {
	i.stale = false
	p.env.Verify(i.Question, func(a Answer, err error) {
		answer := func() { p.env.Exec.PostFunc(func() { p.answered(i, a, err) }) }
		if err == nil && a.State == Open {
			p.env.UseTransactions(answer)
			return
		}
		answer()
	})
}

func (p *Participant) answered(i *Inquiry, a Answer, err error) {
	switch {
	case p.closed:
	case !i.Wanted():
		delete(p.inquiries, i)
		i.Failed()
	case err != nil:
		p.env.Logger.Debug("coordinator has not answered", "transaction", i.Question.ID, "error", err)
		p.env.Exec.After(min(askAgainMin<<min(i.failures, 10), askAgainMax), executor.Func(func() {
			if !p.closed {
				p.ask(i)
			}
		}))
		i.failures++
	case i.stale:
		p.ask(i)
	default:
		delete(p.inquiries, i)
		i.Done(a)
	}
}

// Join notes a transaction whose end is to come.
func (p *Participant) Join(id ID, d Details) {
	if p.joined == nil {
		p.joined = map[ID]*joinedTxn{}
	}
	if p.joined[id] == nil {
		p.joined[id] = &joinedTxn{Details: d}
	}
	switch {
	case p.env.Verify == nil || p.closed || p.timer.Running():
	case d.Deadline.IsZero():
		p.timer.Start(0)
	default:
		p.timer.Start(overdueCheck)
	}
}

// Details returns what is known of an open transaction.
func (p *Participant) Details(id ID) Details {
	if j := p.joined[id]; j != nil {
		return j.Details
	}
	return Details{}
}

// Ended forgets a transaction. An answer that is on its way may still call it open, so its question is asked again.
func (p *Participant) Ended(e End) {
	delete(p.joined, e.ID)
	for i := range p.inquiries {
		if q := &i.Question; q.ID == e.ID || q.Producer.Kafka && e.Producer.Kafka && q.Producer.ID == e.Producer.ID {
			i.stale, i.overtaken = true, true
		}
	}
}

// checkOverdue asks about the transactions that were recovered, or are past their deadline. Their end comes by itself unless the
// coordinator has lost its log.
func (p *Participant) checkOverdue() {
	for id, j := range p.joined {
		if j.asking || time.Since(j.Deadline) < overdueCheck {
			continue
		}
		j.asking = true
		p.Verify(&Inquiry{
			Question: Question{ID: id},
			Wanted:   func() bool { return p.joined[id] == j },
			Failed:   func() {},
			Done:     func(a Answer) { p.overdueAnswered(id, j, a) },
		})
	}
	if len(p.joined) > 0 {
		p.timer.Start(overdueCheck)
	}
}

func (p *Participant) overdueAnswered(id ID, j *joinedTxn, a Answer) {
	j.asking = false
	switch a.State {
	case Open:
		j.Details = a.Details
	case Unknown:
		p.env.Logger.Warn("transaction aborted, its coordinator does not know it", "transaction",
			id, "subscription", p.env.Subscription)
		fallthrough
	case Committed, Aborted, Expired:
		p.env.End(End{ID: id, Commit: a.State == Committed})
	}
}

// Close fails the open questions, and asks no more.
func (p *Participant) Close() {
	p.closed = true
	p.timer.Stop()
	for i := range p.inquiries {
		delete(p.inquiries, i)
		i.Failed()
	}
}
