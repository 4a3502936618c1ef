package txnstate

import "time"

// Question is what a participant asks before it stores the first write of a transaction, and again if no end comes.
type Question struct {
	Participant Participant
	Serial      uint64 // 0: the present transaction of Producer
	Producer    Producer
	// Add makes the one who asks a participant of a Kafka producer's transaction, if Writer owns that (KIP-890).
	Add    bool
	Writer Caller
	// Repeats says that a subscription is only to acknowledge what is acknowledged already. See ErrDuplicate.
	Repeats bool
}

// Verify returns the transaction, without its members, if it is open and has the participant. With ErrCommitted and ErrAborted it
// returns it too. Any refusal but ErrCommitted and ErrEnding means that nothing which the participant holds of it will commit.
func (c *Coordinator) Verify(now time.Time, q Question) (Transaction, error) {
	t, err := c.asked(now, q)
	switch {
	case err != nil:
	case t.Status != Open:
		err = endedError(t)
	case !c.transactions[t.Serial].has[q.Participant]:
		err = ErrNotParticipant
	case q.Participant.Kind == Subscription:
		c.transactions[t.Serial].noteAck(q.Participant.Name, q.Repeats)
	}
	t.Members = nil
	return t, err
}

func (c *Coordinator) asked(now time.Time, q Question) (Transaction, error) {
	if q.Serial != 0 {
		t, ok := c.Describe(q.Serial)
		if !ok {
			return t, ErrUnknown
		}
		return t, nil
	}
	p := c.producerIDs[q.Producer.ID]
	if q.Add {
		if err := c.extend(now, p, Session{Caller: q.Writer, Producer: q.Producer},
			[]Member{{Participant: q.Participant}}); err != nil {
			return Transaction{}, err
		}
	}
	if t := c.byProducer[q.Producer.ID]; t != nil && t.Producer == q.Producer {
		return t.Transaction, nil
	}
	if err := p.check(Caller{Superuser: true}, q.Producer); err != nil {
		return Transaction{}, err
	}
	return Transaction{}, ErrNotOpen
}

// noteAck records whether an acknowledgement in one of a subscription's topics is new.
func (t *transaction) noteAck(subscription string, repeats bool) {
	if t.acksNew == nil {
		t.acksNew = map[string]bool{}
	}
	t.acksNew[subscription] = t.acksNew[subscription] || !repeats
}

// onlyRepeats reports that all acknowledgements for some subscription have repeated earlier ones.
func (t *transaction) onlyRepeats() bool {
	for _, isNew := range t.acksNew {
		if !isNew {
			return true
		}
	}
	return false
}
