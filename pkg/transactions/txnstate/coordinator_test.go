package txnstate

import (
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	start = time.UnixMilli(1e12)
	alice = Caller{Role: "alice"}
	bob   = Caller{Role: "bob"}
	topic = []Member{{Participant: Participant{Topic: "t"}}}
)

func want(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%v instead of %v", got, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func finishAll(c *Coordinator) (all []Transaction) {
	all = c.Decided()
	for _, t := range all {
		c.Finish(start, t.Serial)
	}
	return all
}

func initProducer(t *testing.T, c *Coordinator, who Caller) Session {
	t.Helper()
	s := Session{Caller: who, TransactionalID: "id", Producer: NoProducer()}
	p, err := c.Init(start, s, time.Minute)
	want(t, err, nil)
	s.Producer = p
	return s
}

func TestADelayedEndDoesNotEndTheNextTransaction(t *testing.T) {
	c := New(0, Options{}, rand.Uint64)
	first := initProducer(t, c, alice)
	want(t, c.Extend(start, first, topic), nil)
	next := first
	next.Producer, _ = c.EndEpoch(start, first, true)
	if again, err := c.EndEpoch(start, first, true); err != nil || again != next.Producer {
		t.Fatal("a repeated commit gets", again, err)
	}
	want(t, c.Extend(start, next, topic), ErrEnding)
	finishAll(c)
	next.Connected = start
	want(t, c.Extend(start, next, topic), nil)
	want(t, errorOf(c.EndEpoch(start, first, true)), ErrFenced)

	next.Connected = start.Add(-time.Second) // a client from before KIP-890 has one epoch for all its transactions
	want(t, c.EndInEpoch(start, next, true), ErrOldConnection)
	if ended := c.Decided(); len(ended) > 0 {
		t.Fatal(ended)
	}
}

func TestAProducerComesBackAfterItsTimeoutUnlessAnotherHasCome(t *testing.T) {
	c := New(0, Options{}, rand.Uint64)
	s := initProducer(t, c, alice)
	want(t, c.Extend(start, s, topic), nil)
	c.Tick(start.Add(time.Minute))
	if ended := finishAll(c); len(ended) != 1 || ended[0].MarkerEpoch != s.Producer.Epoch+1 {
		t.Fatal(ended)
	}
	want(t, c.EndInEpoch(start, s, true), ErrFenced)
	want(t, errorOf(c.EndEpoch(start, s, true)), ErrFenced)
	want(t, errorOf(c.Init(start, s, time.Minute)), nil)
	initProducer(t, c, alice)
	want(t, errorOf(c.Init(start, s, time.Minute)), ErrFenced)
}

func TestTheLastEpochBringsANewID(t *testing.T) {
	c := New(3, Options{}, rand.Uint64)
	s := initProducer(t, c, alice)
	first := s.Producer.ID
	for s.Producer.ID == first {
		want(t, c.Extend(start, s, topic), nil)
		next, err := c.EndEpoch(start, s, true)
		want(t, err, nil)
		want(t, errorOf(c.Verify(start, Question{Producer: s.Producer})), ErrCommitted)
		if ended := finishAll(c)[0]; ended.Producer != s.Producer || int(ended.MarkerEpoch) != int(s.Producer.Epoch)+1 {
			t.Fatal(ended)
		}
		again, _ := c.EndEpoch(start, s, true)
		if again != next || next.ID != first && (s.Producer.Epoch != math.MaxInt16-1 || next.Epoch != 0) {
			t.Fatal(s.Producer, next, again)
		}
		s.Producer = next
	}
}

func TestWhatARoleHasBegunIsItsOwn(t *testing.T) {
	c := New(0, Options{}, rand.Uint64)
	s := initProducer(t, c, alice)
	want(t, c.Extend(start, s, topic), nil)
	want(t, c.End(alice, 1, true), ErrUnknown) // Pulsar's commands do not reach Kafka's transactions
	s.Caller = bob
	want(t, errorOf(c.Init(start, s, time.Minute)), ErrOtherRole)
	want(t, c.Extend(start, s, topic), ErrOtherRole)
	want(t, c.EndInEpoch(start, s, true), ErrOtherRole)
	want(t, errorOf(c.EndEpoch(start, s, true)), ErrOtherRole)
	want(t, errorOf(c.Verify(start, Question{Participant: topic[0].Participant, Producer: s.Producer, Add: true, Writer: bob})),
		ErrOtherRole)
	want(t, errorOf(c.Producer(bob, "id")), ErrOtherRole)
	if len(c.Producers(bob)) != 0 || len(c.Producers(Caller{Superuser: true})) != 1 {
		t.Fatal("the lists are wrong")
	}
}

func TestLimitsAreForEachRole(t *testing.T) {
	c := New(0, Options{MaxOpen: 1, MaxProducers: 1}, rand.Uint64)
	s := initProducer(t, c, alice)
	want(t, errorOf(c.Begin(start, alice, time.Hour)), nil)
	want(t, errorOf(c.Begin(start, alice, time.Hour)), ErrLimit)
	want(t, c.Extend(start, s, topic), ErrLimit)
	want(t, errorOf(c.Begin(start, bob, time.Hour)), nil)
	s.TransactionalID = "other"
	want(t, errorOf(c.Init(start, s, time.Minute)), ErrLimit)
	want(t, errorOf(c.Init(start, s, time.Hour)), ErrBadTimeout)
	s.Caller = bob
	want(t, errorOf(c.Init(start, s, time.Minute)), nil)
	s.TransactionalID = strings.Repeat("x", MaxName+1)
	want(t, errorOf(c.Init(start, s, time.Minute)), ErrBadName)

	var many []Member
	for i := range MaxParticipants {
		many = append(many, Member{Participant: Participant{Topic: strconv.Itoa(i)}})
	}
	want(t, c.Add(alice, 1, many), nil)
	want(t, c.Add(alice, 1, many), nil)
	want(t, c.Add(alice, 1, topic), ErrLimit)
}

func TestOutcomesAreKeptUntilTheirDeadline(t *testing.T) {
	c := New(0, Options{}, rand.Uint64)
	commit := func(now time.Time, timeout time.Duration) uint64 {
		serial, _ := c.Begin(now, alice, timeout)
		want(t, c.End(alice, serial, true), nil)
		c.Finish(now, c.Decided()[0].Serial)
		c.Changes()
		return serial
	}
	brief := commit(start, time.Second)
	c.serial += pageSize
	long := commit(start, 3*time.Hour)
	c.serial += pageSize * keptPages
	recent := commit(start, time.Second)
	for range pruneEvery {
		commit(start.Add(time.Hour), time.Second)
	}
	want(t, c.End(alice, brief, true), ErrUnknown)
	want(t, c.End(alice, long, true), nil)
	want(t, c.End(alice, recent, true), nil)
	if n := len(c.Snapshot()); n > pruneEvery {
		t.Errorf("%d outcomes take %d bytes", pruneEvery, n)
	}
}

func FuzzApply(f *testing.F) {
	c := New(0, Options{}, rand.Uint64)
	s := Session{TransactionalID: "id", Producer: NoProducer()}
	s.Producer, _ = c.Init(start, s, time.Minute)
	_ = c.Extend(start, s, topic)
	serial, _ := c.Begin(start, alice, time.Minute)
	_ = c.End(alice, serial, true)
	f.Add(c.Changes())
	finishAll(c)
	f.Add(c.Snapshot())
	f.Fuzz(func(t *testing.T, records []byte) {
		c := New(0, Options{}, rand.Uint64)
		if c.Apply(records) == nil {
			c.Resume(start.Add(time.Hour))
			finishAll(c)
			want(t, New(0, Options{}, rand.Uint64).Apply(c.Snapshot()), nil)
		}
	})
}
