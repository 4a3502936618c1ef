package txncoordinator

import (
	"context"
	"errors"
	"time"

	"geminga/pkg/security/auth"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// Verify is the txn.Verifier of this broker's topics.
func (s *Service) Verify(q txn.Question, done func(txn.Answer, error)) {
	of := txnstate.Participant{Kind: txnstate.Partition, Topic: q.Topic, Name: q.Subscription}
	if q.Subscription != "" {
		of.Kind = txnstate.Subscription
	}
	go func() { done(s.VerifyFor(s.env.Life.Context, of, q)) }()
}

// VerifyFor asks a transaction's coordinator, on whatever broker, about a participant. The question's own names are not used.
func (s *Service) VerifyFor(ctx context.Context, of txnstate.Participant, q txn.Question) (txn.Answer, error) {
	c := &call{kind: verifyCall, participant: of, id: q.ID, producer: q.Producer, add: q.Add, role: q.Role, repeats: q.Repeats}
	if c.coordinator() >= txnstate.Coordinators || c.id.Least == 0 && !c.producer.Kafka || c.tooLong() {
		return txn.Answer{State: txn.Unknown}, nil
	}
	return s.route(ctx, TopicOf(int(c.coordinator())), c)
}

func (s *Service) verifyHere(ctx context.Context, c *call) (txn.Answer, error) {
	q := txnstate.Question{Participant: c.participant, Serial: c.id.Least, Producer: c.kafkaProducer(), Repeats: c.repeats}
	q.Add = c.add && q.Serial == 0
	if q.Add {
		q.Writer = s.Caller(auth.Identity{Role: c.role})
	}
	// Without Add, a client writes only after it has been told that the participant is stored.
	t, err := request[txnstate.Transaction]{
		coordinator: c.coordinator(), alreadyStored: !q.Add, waitFor: lastOf("", q.Producer.ID),
		do: func(m *machine, now time.Time) (txnstate.Transaction, error) { return m.Verify(now, q) },
	}.run(ctx, s)
	if err == nil {
		return txn.Answer{
			State: txn.Open, ID: txn.ID{Most: c.coordinator(), Least: t.Serial},
			Details: txn.Details{Role: t.Owner, TransactionalID: t.TransactionalID, Began: t.Opened, Deadline: t.Deadline},
		}, nil
	}
	if errors.Is(err, txnstate.ErrAborted) && t.Cause != txnstate.ByClient {
		return txn.Answer{State: txn.Expired}, nil
	}
	return refusalOf(err)
}

// refusalOf makes an answer of a coordinator's error, unless it is one after which to ask again.
func refusalOf(err error) (txn.Answer, error) {
	for _, refusal := range []struct {
		err   error
		state txn.State
	}{
		{txnstate.ErrCommitted, txn.Committed},
		{txnstate.ErrAborted, txn.Aborted},
		{txnstate.ErrUnknown, txn.Unknown},
		{txnstate.ErrNotOpen, txn.Unknown},
		{txnstate.ErrUnknownProducer, txn.Unknown},
		{txnstate.ErrNotParticipant, txn.NotAdded},
		{txnstate.ErrLimit, txn.NotAdded},
		{txnstate.ErrBadName, txn.NotAdded},
		{txnstate.ErrFenced, txn.Fenced},
		{txnstate.ErrOtherRole, txn.Denied},
	} {
		if errors.Is(err, refusal.err) {
			return txn.Answer{State: refusal.state}, nil
		}
	}
	return txn.Answer{}, err
}
