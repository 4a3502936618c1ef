package txncoordinator

import (
	"context"
	"errors"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// An end that fails is repeated after a pause that doubles. It is logged when it has failed for warnAfter, and then as often.
const (
	firstPause = 10 * time.Millisecond
	lastPause  = time.Second
	warnAfter  = time.Minute
)

var errNoGroups = errors.New("the broker of a Kafka group has no kafkaListeners")

// startEnds tells the participants of what a step has decided, once that is stored.
func (s *Service) startEnds(p *partition, _ bool) {
	for _, t := range p.Machine.Decided() {
		p.WhenStored(func() { go s.endAll(p, &t) })
	}
}

func (s *Service) endAll(p *partition, t *txnstate.Transaction) {
	began := time.Now()
	var others sync.WaitGroup
	for i, m := range t.Members {
		if i < len(t.Members)-1 {
			others.Go(func() { s.end(p, t, m.Participant) })
		} else {
			s.end(p, t, m.Participant)
		}
	}
	others.Wait()
	p.Post(func(now time.Time) { // not if the partition has ended, which is the only reason for end to give up
		s.meters.finished(t, now.Sub(began))
		p.Machine.finish(now, t.Serial)
	})
	if t.Cause == txnstate.ByTimeout && len(t.Members) > 0 && p.Context().Err() == nil {
		p.Logger.Info("transaction aborted by its timeout", "transaction", idOf(p, t), "role", t.Owner,
			"transactionalId", t.TransactionalID)
	}
}

func idOf(p *partition, t *txnstate.Transaction) txn.ID {
	return txn.ID{Most: uint64(p.Index), Least: t.Serial}
}

// end returns when a participant has ended a transaction, or the coordinator is no longer this broker's.
func (s *Service) end(p *partition, t *txnstate.Transaction, to txnstate.Participant) {
	c := &call{kind: endCall, participant: to, id: idOf(p, t), commit: t.Status.Commits()}
	if t.IsKafka() {
		c.producer = txn.Producer{Kafka: true, ID: t.Producer.ID, Epoch: t.MarkerEpoch}
	}
	ctx, warned := p.Context(), time.Now()
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		_, err := s.route(ctx, to.Topic, c)
		if err == nil || !jobs.Receive(ctx, time.After(pause)) {
			return
		}
		s.meters.retries.Add(1)
		if time.Since(warned) > warnAfter {
			warned = time.Now()
			p.Logger.Warn("a transaction cannot end yet", "transaction", c.id, "topic", to.Topic, "name", to.Name, "error", err)
		}
	}
}

func (s *Service) endHere(ctx context.Context, c *call) error {
	e := txn.End{ID: c.id, Producer: c.producer, Commit: c.commit}
	if c.participant.Kind == txnstate.Group {
		if end := s.groups.Load(); end != nil {
			return (*end)(ctx, c.participant.Name, e)
		}
		return errNoGroups
	}
	name, err := naming.ParseTopicName(c.participant.Topic)
	if err != nil {
		return err
	}
	return s.env.EndInTopic(ctx, name, c.participant.Name, e)
}
