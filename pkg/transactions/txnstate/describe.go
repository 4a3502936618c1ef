package txnstate

import "time"

// Describe returns a transaction that has not finished. Of one of Pulsar's that has, it returns the status, cause and owner for
// as long as they are kept.
func (c *Coordinator) Describe(serial uint64) (Transaction, bool) {
	if t := c.transactions[serial]; t != nil {
		return t.Transaction, true
	}
	return c.outcomes.get(serial)
}

// Unfinished returns the transactions that are open or ending, oldest first.
func (c *Coordinator) Unfinished() []Transaction {
	all := make([]Transaction, 0, len(c.transactions))
	for _, t := range inOrder(c.transactions) {
		all = append(all, t.Transaction)
	}
	return all
}

// Ending returns the serial number of the transaction that a producer waits for after ErrEnding. The producer is named by its
// transactional id, or else by its id.
func (c *Coordinator) Ending(transactionalID string, id int64) uint64 {
	if transactionalID != "" {
		return c.producers[transactionalID].transaction.Serial
	}
	return c.producerIDs[id].transaction.Serial
}

// ProducerInfo describes a transactional id.
type ProducerInfo struct {
	TransactionalID string
	Owner           string
	Producer        Producer
	Timeout         time.Duration
	Status          Status
	Transaction     Transaction // zero unless it has not finished
}

func (p *producer) info() ProducerInfo {
	info := ProducerInfo{TransactionalID: p.name, Owner: p.owner, Producer: p.current, Timeout: p.timeout, Status: p.last}
	if t := p.transaction; t != nil {
		info.Status, info.Transaction = t.Status, t.Transaction
	}
	return info
}

// Producer describes a transactional id to one who may use it.
func (c *Coordinator) Producer(who Caller, transactionalID string) (ProducerInfo, error) {
	switch p := c.producers[transactionalID]; {
	case p == nil:
		return ProducerInfo{}, ErrUnknown
	case !who.May(p.owner):
		return ProducerInfo{}, ErrOtherRole
	default:
		return p.info(), nil
	}
}

// Producers returns the transactional ids that a caller may use, in no order.
func (c *Coordinator) Producers(who Caller) (all []ProducerInfo) {
	for _, p := range c.producers {
		if who.May(p.owner) {
			all = append(all, p.info())
		}
	}
	return all
}

// Stats are the figures of a coordinator.
type Stats struct {
	Serial       uint64 // the last one given
	LowWaterMark uint64 // all up to it have finished
	Open, Ending int
	Oldest       time.Time // when the first of those was opened
	Producers    int
}

// Stats returns the figures.
func (c *Coordinator) Stats() Stats {
	s := Stats{Serial: c.serial, LowWaterMark: c.serial, Producers: len(c.producers)}
	for _, t := range c.transactions {
		s.LowWaterMark, s.Oldest = min(s.LowWaterMark, t.Serial-1), earlier(s.Oldest, t.Opened)
		if t.Status == Open {
			s.Open++
		} else {
			s.Ending++
		}
	}
	return s
}
