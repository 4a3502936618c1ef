package txncoordinator_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/transactions/txn"
	"geminga/pkg/transactions/txnstate"
)

var (
	anybody = txnstate.Caller{}
	group   = txnstate.Participant{Kind: txnstate.Group, Topic: "persistent://pulsar/system/groups", Name: "g"}
)

// world is bookies in memory and a participant that can be made to fail.
type world struct {
	t       *testing.T
	bookies *bookietest.Cluster
	failing atomic.Bool
	ends    chan txn.End
}

func inWorld(t *testing.T, run func(*testing.T, *world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{t: t, bookies: bookietest.New(bookietest.Options{}), ends: make(chan txn.End, 10)}
		t.Cleanup(w.bookies.Close)
		run(t, w)
	})
}

// broker starts one that takes every bundle that it is asked for. An earlier one is not told.
func (w *world) broker() *brokertest.Broker {
	b := brokertest.StartOn(w.t, w.bookies, brokertest.InBubble, func(o *brokertest.Options) {
		o.Transactions.Enabled, o.Watch = true, nil
	})
	b.Transactions.ServeGroups(func(_ context.Context, _ string, e txn.End) error {
		if w.failing.Load() {
			return errors.New("not available")
		}
		w.ends <- e
		return nil
	})
	return b
}

func (w *world) begin(b *brokertest.Broker, timeout time.Duration) txn.ID {
	id, err := b.Transactions.Begin(w.t.Context(), anybody, 7, timeout)
	brokertest.Steps(w.t, err, nil, b.Transactions.Add(w.t.Context(), anybody, id, []txnstate.Member{{Participant: group}}), nil)
	return id
}

func TestATransactionTimesOutOnABrokerThatNoClientHasAsked(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first, began := w.broker(), time.Now()
		id := w.begin(first, 3*time.Hour)
		brokertest.Steps(t, first.Close(t.Context()), nil)
		next := w.broker()
		if e := <-w.ends; e != (txn.End{ID: id}) || time.Since(began).Round(time.Second) != 3*time.Hour {
			t.Fatal(e, time.Since(began))
		}
		brokertest.Steps(t, next.Transactions.End(t.Context(), anybody, id, true), txnstate.ErrAborted)
	})
}

func TestACommitOutlastsItsCoordinator(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first := w.broker()
		id := w.begin(first, time.Second)
		w.failing.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		brokertest.Steps(t, first.Transactions.End(ctx, anybody, id, true), context.DeadlineExceeded, first.Close(t.Context()), nil)
		synctest.Wait()
		w.failing.Store(false)
		next := w.broker()
		if e := <-w.ends; e != (txn.End{ID: id, Commit: true}) {
			t.Fatal(e)
		}
		brokertest.Steps(t, next.Transactions.End(t.Context(), anybody, id, true), nil, next.Transactions.Abort(t.Context(), id),
			txnstate.ErrCommitted)
	})
}

func TestAReplacedCoordinatorDisownsNoTransaction(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		replaced := w.broker()
		w.begin(replaced, time.Hour)
		id := w.begin(w.broker(), time.Hour)
		a, err := replaced.Transactions.VerifyFor(t.Context(), group, txn.Question{ID: id})
		if !errors.Is(err, statelog.ErrNotCoordinator) {
			t.Fatal(a, err)
		}
	})
}

func TestAProducersNextTransactionWaitsForTheLastOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		s, ctx := w.broker().Transactions, t.Context()
		from := txnstate.Session{TransactionalID: "id", Producer: txnstate.NoProducer()}
		var err error
		from.Producer, err = s.Init(ctx, from, time.Minute)
		brokertest.Steps(t, err, nil, s.Extend(ctx, from, []txnstate.Member{{Participant: group}}), nil)
		w.failing.Store(true)
		next, err := s.EndProducer(ctx, from, true, true)
		brokertest.Steps(t, err, nil)
		time.AfterFunc(5*time.Second, func() { w.failing.Store(false) })
		a, err := s.VerifyFor(ctx, group, txn.Question{Producer: txn.Producer{Kafka: true, ID: next.ID, Epoch: next.Epoch}, Add: true})
		want := txn.ID{Most: uint64(txncoordinator.CoordinatorOf("id")), Least: 2}
		if err != nil || a.State != txn.Open || a.ID != want || len(w.ends) != 1 {
			t.Fatal(a, err, len(w.ends))
		}
	})
}
