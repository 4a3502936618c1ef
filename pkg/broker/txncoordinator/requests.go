package txncoordinator

import (
	"context"
	"errors"
	"hash/crc32"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

// The methods in this file are those of txnstate.Coordinator. Whether a caller may use the participants that it adds is for the
// front end to check. A request may still take effect after its context has ended.

// ErrNoCoordinator refuses the number of a coordinator that does not exist.
var ErrNoCoordinator = errors.New("transaction coordinators have the numbers 0 to 15")

// Caller returns who a client is to a coordinator. Behind a proxy that is the proxy's client.
func (s *Service) Caller(id auth.Identity) txnstate.Caller {
	a := s.env.Catalog.Authorizer
	who := txnstate.Caller{
		Role: id.Role, Superuser: !a.Authorizes() || a.AuthorizeByWatch(id, authz.Request{Need: authz.Superuser}) == nil,
	}
	if id.Original != "" {
		who.Role = id.Original
	}
	return who
}

// CoordinatorOf returns the coordinator of a transactional id.
func CoordinatorOf(transactionalID string) int {
	return int(crc32.ChecksumIEEE([]byte(transactionalID)) % txnstate.Coordinators)
}

type result[T any] struct {
	value T
	err   error
}

// request is one step of a coordinator.
type request[T any] struct {
	coordinator uint64
	do          func(m *machine, now time.Time) (T, error)
	// waitFor returns a transaction after whose finish do is repeated, or 0. It may be nil.
	waitFor func(m *machine, err error) uint64
	// alreadyStored says that a success tells only of what was stored before, so that it need not wait for other requests' changes.
	alreadyStored bool
}

func (r request[T]) run(ctx context.Context, s *Service) (zero T, _ error) {
	if r.coordinator >= txnstate.Coordinators {
		return zero, ErrNoCoordinator
	}
	p, err := s.logs.Partition(ctx, int(r.coordinator))
	if err != nil {
		return zero, err
	}
	out, err := statelog.Peek(ctx, p, func(now time.Time, answer func(result[T])) { r.try(ctx, p, now, answer) })
	if err != nil {
		return zero, err
	}
	return out.value, out.err
}

func (r request[T]) try(ctx context.Context, p *partition, now time.Time, answer func(result[T])) {
	v, err := r.do(p.Machine, now)
	if r.waitFor != nil {
		if serial := r.waitFor(p.Machine, err); serial != 0 {
			r.alreadyStored = r.alreadyStored || err == nil // the decision was stored before the participants were told
			p.Machine.afterFinish(ctx, serial, func(now time.Time) { r.try(ctx, p, now, answer) })
			return
		}
	}
	if err != nil {
		p.Confirm()
	} else if r.alreadyStored {
		answer(result[T]{value: v})
		return
	}
	p.WhenStored(func() { answer(result[T]{v, err}) })
}

// Connect loads a coordinator, and fails if it is another broker's.
func (s *Service) Connect(ctx context.Context, coordinator uint64) error {
	_, err := s.Stats(ctx, coordinator)
	return err
}

// Begin opens a transaction of Pulsar's protocol.
func (s *Service) Begin(ctx context.Context, who txnstate.Caller, coordinator uint64, timeout time.Duration) (txn.ID, error) {
	serial, err := request[uint64]{coordinator: coordinator, do: func(m *machine, now time.Time) (uint64, error) {
		return m.Begin(now, who, timeout)
	}}.run(ctx, s)
	return txn.ID{Most: coordinator, Least: serial}, err
}

type nothing struct{}

// Add gives a transaction of Pulsar's protocol further participants.
func (s *Service) Add(ctx context.Context, who txnstate.Caller, id txn.ID, members []txnstate.Member) error {
	_, err := request[nothing]{coordinator: id.Most, do: func(m *machine, _ time.Time) (nothing, error) {
		return nothing{}, m.Add(who, id.Least, members)
	}}.run(ctx, s)
	return err
}

// End decides a transaction of Pulsar's protocol, and waits until all its participants have ended it.
func (s *Service) End(ctx context.Context, who txnstate.Caller, id txn.ID, commit bool) error {
	return s.untilFinished(ctx, id, func(m *machine, _ time.Time) error { return m.End(who, id.Least, commit) })
}

// Abort is End for an administrator, and for transactions of both protocols.
func (s *Service) Abort(ctx context.Context, id txn.ID) error {
	return s.untilFinished(ctx, id, func(m *machine, now time.Time) error { return m.Abort(now, id.Least) })
}

func (s *Service) untilFinished(ctx context.Context, id txn.ID, decide func(*machine, time.Time) error) error {
	decided := false
	_, err := request[nothing]{
		coordinator: id.Most,
		do: func(m *machine, now time.Time) (_ nothing, err error) {
			if !decided {
				err, decided = decide(m, now), true
			}
			return nothing{}, err
		},
		waitFor: func(m *machine, err error) uint64 {
			if t, _ := m.Describe(id.Least); err == nil && (t.Status == txnstate.Committing || t.Status == txnstate.Aborting) {
				return id.Least
			}
			return 0
		},
	}.run(ctx, s)
	return err
}

// ofProducer runs a request of Kafka's. One that meets the end of the last transaction waits for it, which spares the client a
// backoff.
func ofProducer[T any](
	ctx context.Context, s *Service, transactionalID string, do func(*machine, time.Time) (T, error),
) (T, error) {
	return request[T]{coordinator: uint64(CoordinatorOf(transactionalID)), do: do, waitFor: lastOf(transactionalID, 0)}.run(ctx, s)
}

func lastOf(transactionalID string, producerID int64) func(*machine, error) uint64 {
	return func(m *machine, err error) uint64 {
		if errors.Is(err, txnstate.ErrEnding) {
			return m.Ending(transactionalID, producerID)
		}
		return 0
	}
}

// Init gives a Kafka producer its id and epoch, once its predecessor's transaction has finished.
func (s *Service) Init(ctx context.Context, from txnstate.Session, timeout time.Duration) (txnstate.Producer, error) {
	return ofProducer(ctx, s, from.TransactionalID, func(m *machine, now time.Time) (txnstate.Producer, error) {
		return m.Init(now, from, timeout)
	})
}

// Extend gives a Kafka producer's transaction further participants.
func (s *Service) Extend(ctx context.Context, from txnstate.Session, members []txnstate.Member) error {
	_, err := ofProducer(ctx, s, from.TransactionalID, func(m *machine, now time.Time) (nothing, error) {
		return nothing{}, m.Extend(now, from, members)
	})
	return err
}

// EndProducer decides a Kafka producer's transaction, and returns the producer of the next one. It does not wait for the
// participants.
func (s *Service) EndProducer(ctx context.Context, from txnstate.Session, commit, newEpoch bool) (txnstate.Producer, error) {
	return ofProducer(ctx, s, from.TransactionalID, func(m *machine, now time.Time) (txnstate.Producer, error) {
		if newEpoch {
			return m.EndEpoch(now, from, commit)
		}
		return from.Producer, m.EndInEpoch(now, from, commit)
	})
}

// AbortProducer aborts a Kafka producer's open transaction for an administrator, on whatever broker its coordinator is.
func (s *Service) AbortProducer(ctx context.Context, p txnstate.Producer) error {
	a, err := s.route(ctx, TopicOf(p.Coordinator()), &call{
		kind: abortCall, producer: txn.Producer{Kafka: true, ID: p.ID, Epoch: p.Epoch},
	})
	switch {
	case err != nil || a.State == txn.Expired:
		return err
	case a.State == txn.Fenced:
		return txnstate.ErrFenced
	}
	return txnstate.ErrNotOpen
}

func (s *Service) abortHere(ctx context.Context, c *call) (txn.Answer, error) {
	_, err := request[nothing]{coordinator: c.coordinator(), do: func(m *machine, now time.Time) (nothing, error) {
		return nothing{}, m.AbortProducer(now, c.kafkaProducer())
	}}.run(ctx, s)
	if err != nil {
		return refusalOf(err)
	}
	return txn.Answer{State: txn.Expired}, nil
}

// Producer describes a transactional id.
func (s *Service) Producer(ctx context.Context, who txnstate.Caller, transactionalID string) (txnstate.ProducerInfo, error) {
	return ofProducer(ctx, s, transactionalID, func(m *machine, _ time.Time) (txnstate.ProducerInfo, error) {
		return m.Producer(who, transactionalID)
	})
}

// Producers returns those transactional ids of this broker's coordinators that a caller may use.
func (s *Service) Producers(ctx context.Context, who txnstate.Caller) (all []txnstate.ProducerInfo, _ error) {
	own, err := s.own(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range own {
		some, err := statelog.Ask(ctx, p, func(_ time.Time, answer func([]txnstate.ProducerInfo)) { answer(p.Machine.Producers(who)) })
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// Describe returns a transaction of either protocol.
func (s *Service) Describe(ctx context.Context, id txn.ID) (txnstate.Transaction, error) {
	return request[txnstate.Transaction]{coordinator: id.Most, do: func(m *machine, _ time.Time) (txnstate.Transaction, error) {
		t, ok := m.Describe(id.Least)
		if !ok {
			return t, txnstate.ErrUnknown
		}
		return t, nil
	}}.run(ctx, s)
}

// Unfinished returns the transactions of a coordinator that are open or ending, oldest first.
func (s *Service) Unfinished(ctx context.Context, coordinator uint64) ([]txnstate.Transaction, error) {
	return request[[]txnstate.Transaction]{coordinator: coordinator,
		do: func(m *machine, _ time.Time) ([]txnstate.Transaction, error) {
			return m.Unfinished(), nil
		}}.run(ctx, s)
}

// Stats returns the figures of a coordinator.
func (s *Service) Stats(ctx context.Context, coordinator uint64) (txnstate.Stats, error) {
	return request[txnstate.Stats]{coordinator: coordinator, alreadyStored: true,
		do: func(m *machine, _ time.Time) (txnstate.Stats, error) {
			return m.Stats(), nil
		}}.run(ctx, s)
}

// Used returns the coordinators that have a log. The others have never had a client.
func (s *Service) Used(ctx context.Context) ([]int, error) { return s.logs.Stored(ctx) }
