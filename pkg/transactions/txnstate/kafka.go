package txnstate

import (
	"fmt"
	"math"
	"time"
)

// sweepSpacing keeps many transactional ids from causing a scan of all of them for each that expires.
const sweepSpacing = time.Minute

// producer is a transactional id.
type producer struct {
	name, owner string
	current     Producer
	// previous is what the same client had before its epoch was raised, for as long as it may not have heard of that. It is
	// NoProducer after another client has taken the name.
	previous Producer
	timeout  time.Duration
	last     Status // Empty, or how the last transaction was decided: Committed or Aborted
	usedAt   time.Time

	transaction *transaction // nil unless one is open or ending
}

// Session names the sender of a request of Kafka's.
type Session struct {
	Caller
	TransactionalID string
	Producer        Producer
}

// Init gives a client its id and epoch, and fences all who had the transactional id before. A client that has had it itself says
// with which. An open transaction is aborted first, with the answer ErrEnding.
func (c *Coordinator) Init(now time.Time, s Session, timeout time.Duration) (Producer, error) {
	p, returns := c.producers[s.TransactionalID], s.Producer.ID >= 0
	switch {
	case s.TransactionalID == "" || len(s.TransactionalID) > MaxName:
		return NoProducer(), ErrBadName
	case timeout <= 0 || timeout > c.opts.MaxKafkaTimeout:
		return NoProducer(), ErrBadTimeout
	case p == nil:
		return c.firstInit(now, s, timeout)
	case !s.May(p.owner):
		return NoProducer(), ErrOtherRole
	case returns && s.Producer != p.current && s.Producer != p.previous:
		return NoProducer(), ErrFenced
	case p.transaction != nil:
		c.abortForInit(now, p, returns)
		return NoProducer(), ErrEnding
	}
	next := *p
	if !returns || s.Producer == p.current {
		next.current, next.previous = c.nextEpoch(p.current), s.Producer
	}
	if p.owner == "" || s.TakesOver {
		next.owner = s.Role
	}
	next.timeout, next.last = timeout, Empty
	c.put(now, next)
	return next.current, nil
}

func (c *Coordinator) abortForInit(now time.Time, p *producer, sameClient bool) {
	cause := BySuccessor
	if sameClient {
		cause = ByClient
	}
	if p.transaction.Status == Open {
		c.endEpoch(now, p, false, cause)
	}
}

func (c *Coordinator) firstInit(now time.Time, s Session, timeout time.Duration) (Producer, error) {
	if most := c.opts.MaxProducers; most > 0 && c.producersOf[s.Role] >= most {
		return NoProducer(), fmt.Errorf(
			"%w: the role has %d transactional ids on this coordinator (kafkaMaxTransactionalIdsPerCoordinator)", ErrLimit, most)
	}
	p := producer{name: s.TransactionalID, owner: s.Role, current: c.newProducer(), previous: s.Producer, timeout: timeout}
	c.put(now, p)
	return p.current, nil
}

func (c *Coordinator) newProducer() Producer {
	for {
		id := int64(c.random()>>1)/Coordinators*Coordinators + int64(c.index)
		if c.producerIDs[id] == nil && c.byProducer[id] == nil {
			return Producer{ID: id}
		}
	}
}

// nextEpoch leaves the last epoch of an id to the markers that end the one before it.
func (c *Coordinator) nextEpoch(p Producer) Producer {
	if p.Epoch >= math.MaxInt16-1 {
		return c.newProducer()
	}
	return Producer{p.ID, p.Epoch + 1}
}

func (c *Coordinator) put(now time.Time, p producer) {
	p.usedAt = now
	c.change(&producerPut{p})
	c.sweepDue = earlier(c.sweepDue, now.Add(c.opts.ProducerExpiry))
}

// endEpoch raises a producer's epoch, and decides its open transaction if it has one.
func (c *Coordinator) endEpoch(now time.Time, p *producer, commit bool, cause Cause) {
	if p.transaction != nil {
		c.decide(p.transaction, commit, cause, p.current.Epoch+1)
	}
	next := *p
	next.current, next.previous, next.last = c.nextEpoch(p.current), p.current, outcome(commit)
	if cause == BySuccessor {
		next.previous = NoProducer()
	}
	c.put(now, next)
}

func outcome(commit bool) Status {
	if commit {
		return Committed
	}
	return Aborted
}

func (p *producer) check(who Caller, as Producer) error {
	switch {
	case p == nil:
		return ErrUnknownProducer
	case !who.May(p.owner):
		return ErrOtherRole
	case as == p.current:
		return nil
	case as.ID == p.current.ID || as.ID == p.previous.ID && as.ID >= 0:
		return ErrFenced
	}
	return ErrUnknownProducer
}

// Extend gives a producer's transaction further participants, all or none. The first begin it.
func (c *Coordinator) Extend(now time.Time, s Session, members []Member) error {
	return c.extend(now, c.producers[s.TransactionalID], s, members)
}

func (c *Coordinator) extend(now time.Time, p *producer, s Session, members []Member) error {
	if err := p.check(s.Caller, s.Producer); err != nil {
		return err
	}
	t := p.transaction
	if t != nil && t.Status != Open {
		return ErrEnding
	}
	err := checkMembers(t, members)
	if err == nil && t == nil {
		t, err = c.begin(Transaction{
			Owner: p.owner, Opened: now, Deadline: now.Add(p.timeout), TransactionalID: p.name, Producer: p.current,
		})
		if err == nil {
			t.begunOn = s.Connected
		}
	}
	if err == nil {
		c.add(t, members)
	}
	return err
}

// EndInEpoch decides a producer's transaction, and leaves it its epoch, as before KIP-890. So a repeated request is told from one
// for the next transaction only by its connection.
func (c *Coordinator) EndInEpoch(now time.Time, s Session, commit bool) error {
	p := c.producers[s.TransactionalID]
	if err := p.check(s.Caller, s.Producer); err != nil {
		return err
	}
	switch t := p.transaction; {
	case t == nil || t.Status != Open:
		return p.repeated(commit)
	case s.Connected.Before(t.begunOn):
		return ErrOldConnection
	default:
		c.decide(t, commit, ByClient, p.current.Epoch)
	}
	next := *p
	next.last = outcome(commit)
	c.put(now, next)
	return nil
}

// EndEpoch decides a producer's transaction, and returns the producer of the next one (KIP-890). A producer that does not know
// whether its transaction has begun may abort.
func (c *Coordinator) EndEpoch(now time.Time, s Session, commit bool) (Producer, error) {
	p := c.producers[s.TransactionalID]
	if p != nil && s.May(p.owner) && s.Producer == p.previous && s.Producer.ID >= 0 {
		if commit && p.last == Aborted {
			return NoProducer(), ErrFenced
		}
		return p.current, p.repeated(commit)
	}
	switch err := p.check(s.Caller, s.Producer); {
	case err != nil:
		return NoProducer(), err
	case p.transaction != nil && p.transaction.Status != Open:
		return NoProducer(), ErrEnding
	case p.transaction == nil && commit:
		return NoProducer(), ErrNotOpen
	}
	c.endEpoch(now, p, commit, ByClient)
	return p.current, nil
}

// AbortProducer ends a producer's open transaction for an administrator.
func (c *Coordinator) AbortProducer(now time.Time, p Producer) error {
	switch t := c.byProducer[p.ID]; {
	case t == nil:
		return ErrNotOpen
	case t.Producer != p:
		return ErrFenced
	default:
		return c.Abort(now, t.Serial)
	}
}

func (p *producer) repeated(commit bool) error {
	switch p.last {
	case outcome(commit):
		return nil
	case Committed:
		return ErrCommitted
	case Aborted:
		return ErrAborted
	default:
		return ErrNotOpen
	}
}

func (c *Coordinator) expireProducers(now time.Time) {
	c.sweepDue = time.Time{}
	for _, p := range inOrder(c.producers) {
		if expiry := p.usedAt.Add(c.opts.ProducerExpiry); p.transaction != nil || now.Before(expiry) {
			c.sweepDue = earlier(c.sweepDue, expiry)
		} else {
			c.change(&producerRemoved{p.name})
		}
	}
	if soonest := now.Add(sweepSpacing); !c.sweepDue.IsZero() && c.sweepDue.Before(soonest) {
		c.sweepDue = soonest
	}
}
