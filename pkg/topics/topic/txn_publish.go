package topic

import (
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/sys/ring"
	"geminga/pkg/transactions/txn"
)

// Claim says that a message belongs to a transaction. The zero value says that it does not.
type Claim struct {
	ID    txn.ID // not for Kafka's batches, which name their producer
	InTxn bool
	Add   bool // see txn.Question
	// MayBeStale is for the batches of Pulsar's Go client, which carry the id of their producer's last transaction long after it has
	// ended. Such a batch is stored as a plain one.
	MayBeStale bool
}

// unverified are the messages of a producer from the first one whose transaction the coordinator has not confirmed. They keep
// their order, and their questions are asked side by side.
type unverified struct {
	messages ring.Queue[heldMessage]
	asking   map[txn.Question]*verification
}

type heldMessage struct {
	Message
	read time.Time
	of   *verification // nil: it only waits for those before it
}

// verification is what becomes of the messages that share a question.
type verification struct {
	answered bool
	dropped  bool
	refused  refusal.Reason
	id       txn.ID // of the open transaction
	over     bool   // its client had ended it before they came, as far as can be told
}

// admit returns the messages of a batch that can be published now, and holds the others back. Each that claims a transaction then
// has one that may write, or is refused. The result is valid until the next call.
func (x *Transactions) admit(batch []Message, read time.Time) []Message {
	ready := x.admitted[:0]
	for _, m := range batch {
		p := m.Producer
		q, ask := x.resolve(&m)
		if !ask && p.unverified == nil {
			ready = append(ready, m)
			continue
		}
		if p.unverified == nil {
			p.unverified = &unverified{asking: map[txn.Question]*verification{}}
			x.unverified++
		}
		held := heldMessage{Message: m, read: read}
		if ask {
			held.of = x.verify(p, q)
		}
		m.Payload.Retain()
		p.pending++
		p.unverified.messages.Push(held)
	}
	x.admitted = ready
	return ready
}

// resolve settles a message's claim if the topic can do that by itself. Otherwise it returns the question to ask.
func (x *Transactions) resolve(m *Message) (q txn.Question, ask bool) {
	p := m.Producer
	switch {
	case !m.Txn.InTxn:
	case m.Refused != 0 || m.Marker || p.inbound != nil || p.removed || m.Txn.MayBeStale && m.Txn.ID == p.staleTxn:
		m.Txn = Claim{}
	case x.verifier == nil:
		m.refuse(refusal.NoTransactions)
	case x.managed == nil:
		m.refuse(refusal.NotPersistent)
	case p.kafka:
		return x.resolveKafka(m)
	case x.buffer == nil || !x.buffer.MayWrite(m.Txn.ID):
		return txn.Question{ID: m.Txn.ID}, true
	}
	return q, false
}

func (x *Transactions) resolveKafka(m *Message) (q txn.Question, ask bool) {
	h := kafkabatch.HeaderOf(m.Payload.Data)
	if x.buffer != nil {
		if id, epoch, ok := x.buffer.OfProducer(h.ProducerID); ok && h.ProducerEpoch <= epoch {
			m.Txn.ID = id
			if h.ProducerEpoch < epoch {
				m.refuse(refusal.StaleEpoch)
			}
			return q, false
		}
	}
	return txn.Question{
		Producer: txn.Producer{Kafka: true, ID: h.ProducerID, Epoch: h.ProducerEpoch}, Add: m.Txn.Add, Role: m.Producer.role,
	}, true
}

func (m *Message) refuse(r refusal.Reason) { m.Refused, m.Txn = r, Claim{} }

func (x *Transactions) verify(p *Producer, q txn.Question) *verification {
	u := p.unverified
	if v := u.asking[q]; v != nil {
		return v
	}
	v, i := &verification{}, &txn.Inquiry{Question: q, Wanted: func() bool { return !p.removed }}
	finish := func() {
		v.answered = true
		delete(u.asking, q)
		x.release(p)
	}
	i.Failed = func() {
		v.dropped = true
		finish()
	}
	i.Done = func(a txn.Answer) {
		x.decide(v, i, a)
		finish()
	}
	u.asking[q] = v
	x.participant.Verify(i)
	return v
}

func (x *Transactions) decide(v *verification, i *txn.Inquiry, a txn.Answer) {
	v.refused = refusal.NotInTransaction
	switch a.State {
	case txn.Open:
		if x.buffer.Begin(a.ID, i.Question.Producer) != nil {
			v.refused = refusal.TooManyTransactions
			return
		}
		v.id, v.refused = a.ID, 0
		x.participant.Join(a.ID, a.Details)
	case txn.Fenced:
		v.refused = refusal.StaleEpoch
	case txn.Denied:
		v.refused = refusal.NotOwnTransaction
	case txn.Committed: // a client commits only when it has all receipts
		v.over = true
	case txn.Aborted, txn.Unknown:
		v.over = !i.Overtaken()
	}
}

// release publishes the messages of a producer that wait no longer.
func (x *Transactions) release(p *Producer) {
	u := p.unverified
	var read time.Time
	accepting, ready := x.termination.accepting(), x.admitted[:0]
	for u.messages.Len() > 0 {
		held := u.messages.Peek()
		if held.of != nil && !held.of.answered {
			break
		}
		u.messages.Pop()
		accepting = accepting && (held.of == nil || !held.of.dropped)
		x.settle(&held.Message, held.of)
		ready, read = append(ready, held.Message), held.read
	}
	if u.messages.Len() == 0 {
		p.unverified = nil
		x.unverified--
	}
	x.publisher.publish(ready, read, accepting)
	for i := range ready {
		ready[i].Payload.Release()
		x.publisher.countAnswered(p)
	}
	clear(ready)
	x.admitted = ready[:0]
	x.publisher.flush()
}

// settle applies a verification, if there is one, to a message that was held back. Its transaction may have ended meanwhile.
func (x *Transactions) settle(m *Message, v *verification) {
	if v != nil && v.refused == 0 {
		m.Txn.ID = v.id
	}
	switch {
	case !m.Txn.InTxn:
	case v != nil && v.over && m.Txn.MayBeStale:
		m.Producer.staleTxn, m.Txn = m.Txn.ID, Claim{}
	case v != nil && v.refused != 0:
		m.refuse(v.refused)
	case x.buffer == nil || !x.buffer.MayWrite(m.Txn.ID):
		m.refuse(refusal.NotInTransaction)
	}
}

// concerns reports that a batch has to go through admit.
func (x *Transactions) concerns(batch []Message) bool {
	for i := range batch {
		if batch[i].Txn.InTxn {
			return true
		}
	}
	return x.unverified > 0
}
