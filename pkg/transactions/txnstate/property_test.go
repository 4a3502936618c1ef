package txnstate

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// world is a coordinator with its log, clients that do anything, and a record of what they and the participants have been told.
type world struct {
	t   *testing.T
	rnd *rand.Rand
	now time.Time
	c   *Coordinator
	log [][]byte

	begun     map[uint64]*promise
	serials   []uint64
	ending    map[uint64]bool      // decided, and its participants are being told
	producers map[string][]Session // all that Init or an end has given out, oldest first
	counts    map[string]int
}

// promise is what has been said of a transaction.
type promise struct {
	Transaction
	members []Participant
	outcome Status // Empty: not decided
}

var testOptions = Options{MaxOpen: 12, MaxProducers: 3, ProducerExpiry: 20 * time.Minute}

func pick[T any](w *world, from ...T) T { return from[w.rnd.IntN(len(from))] }

func (w *world) caller() Caller { return Caller{Role: pick(w, "a", "a", "a", "b"), Connected: w.now} }

func (w *world) member() Member {
	return Member{Participant: Participant{Kind: pick(w, Partition, Subscription, Group), Topic: pick(w, "t", "u")}}
}

func (w *world) serial() uint64 {
	if len(w.serials) == 0 {
		return 1
	}
	return w.serials[max(0, len(w.serials)-1-w.rnd.IntN(6))]
}

// session is mostly that of the newest client of a transactional id, and sometimes a zombie's.
func (w *world) session() (s Session, newest bool) {
	name := pick(w, "x", "y", "z")
	all := w.producers[name]
	if len(all) == 0 {
		return Session{Caller: w.caller(), TransactionalID: name, Producer: NoProducer()}, false
	}
	i := max(0, len(all)-1-pick(w, 0, 0, 0, 0, 1, 2))
	s = all[i]
	s.Connected = w.now
	return s, s.Producer == all[len(all)-1].Producer
}

func (w *world) gave(s Session, p Producer) {
	all := w.producers[s.TransactionalID]
	if n := len(all); n > 0 && all[n-1].Producer.ID == p.ID && all[n-1].Producer.Epoch > p.Epoch {
		w.t.Fatalf("the epoch has gone back from %v to %v", all[n-1].Producer, p)
	}
	if p.Coordinator() != 5 {
		w.t.Fatalf("the id %d does not name its coordinator", p.ID)
	}
	s.Producer = p
	w.producers[s.TransactionalID] = append(all, s)
}

func (w *world) count(what string, err error) bool {
	if err == nil {
		w.counts[what]++
	}
	return err == nil
}

func (w *world) pulsarStep() {
	who, serial := w.caller(), w.serial()
	p := w.begun[serial]
	mayUse := p != nil && !p.IsKafka() && p.Owner == who.Role
	switch w.rnd.IntN(4) {
	case 0:
		n, err := w.c.Begin(w.now, who, time.Duration(1+w.rnd.IntN(60))*time.Second)
		if w.count("begin", err) && w.begun[n] != nil {
			w.t.Fatalf("the serial number %d is given twice", n)
		}
	case 1:
		m := w.member()
		if ok := w.count("add", w.c.Add(who, serial, []Member{m})); ok != (mayUse && p.outcome == Empty) {
			w.t.Fatalf("add to %+v by %s: %t", p, who.Role, ok)
		} else if ok {
			p.members = append(p.members, m.Participant)
		}
	default:
		commit := pick(w, true, true, false)
		if ok := w.count("end", w.c.End(who, serial, commit)); ok != (mayUse && (p.outcome == Empty || p.outcome == outcome(commit))) {
			w.t.Fatalf("end of %+v by %s with %t: %t", p, who.Role, commit, ok)
		} else if ok {
			p.outcome = outcome(commit)
		}
	}
}

func (w *world) kafkaStep() {
	s, newest := w.session()
	before := w.c.byProducer[s.Producer.ID]
	open := before != nil && before.Status == Open && before.Producer == s.Producer
	switch commit := pick(w, true, true, false); w.rnd.IntN(8) {
	case 0:
		s.Producer = pick(w, s.Producer, NoProducer())
		if p, err := w.c.Init(w.now, s, 30*time.Second); w.count("init", err) {
			if w.c.producers[s.TransactionalID].transaction != nil {
				w.t.Fatal("a producer begins while its predecessor's transaction has not finished")
			}
			w.gave(s, p)
		}
	case 1, 2, 3, 4:
		w.extend(s, newest)
	case 5:
		if w.count("end in epoch", w.c.EndInEpoch(w.now, s, commit)) && open {
			w.begun[before.Serial].outcome = outcome(commit)
		}
	default:
		if p, err := w.c.EndEpoch(w.now, s, commit); w.count("end epoch", err) {
			w.gave(s, p)
			if open {
				w.begun[before.Serial].outcome = outcome(commit)
			}
		}
	}
	if before != nil && !open && w.begun[before.Serial].outcome == Empty && before.Status.Commits() {
		w.t.Fatalf("%v has committed the transaction of %v", s.Producer, before.Producer)
	}
}

func (w *world) extend(s Session, newest bool) {
	m := w.member()
	var err error
	if pick(w, true, false) {
		err = w.c.Extend(w.now, s, []Member{m})
	} else {
		_, err = w.c.Verify(w.now, Question{Participant: m.Participant, Producer: s.Producer, Add: true, Writer: s.Caller})
	}
	if !w.count("extend", err) {
		return
	}
	if !newest {
		w.t.Fatalf("the zombie %v has extended a transaction", s.Producer)
	}
	w.noteBegun()
	p := w.begun[w.c.byProducer[s.Producer.ID].Serial]
	p.members = append(p.members, m.Participant)
	if p.outcome != Empty {
		w.t.Fatalf("%+v has a participant that came after its decision", p)
	}
}

func (w *world) noteBegun() {
	for _, t := range w.c.Unfinished() {
		if w.begun[t.Serial] == nil {
			w.begun[t.Serial], w.serials = &promise{Transaction: t}, append(w.serials, t.Serial)
		}
	}
}

func (w *world) step() {
	switch n := w.rnd.IntN(20); {
	case n < 6:
		w.pulsarStep()
	case n < 13:
		w.kafkaStep()
	case n < 17:
		for _, serial := range w.serials {
			if w.ending[serial] && w.rnd.IntN(3) > 0 {
				w.c.Finish(w.now, serial)
				delete(w.ending, serial)
			}
		}
	case n < 18:
		w.count("abort", w.c.Abort(w.now, w.serial()))
	default:
		w.now = w.now.Add(pick(w, time.Millisecond, time.Second, 5*time.Second, 5*time.Second, 20*time.Second, 11*time.Minute))
		if due := w.c.Due(); !due.IsZero() && !w.now.Before(due) {
			w.c.Tick(w.now)
		}
	}
}

// store does what a broker does after each step, and checks the coordinator against all that has been said.
func (w *world) store() {
	w.log = append(w.log, w.c.Changes())
	if w.rnd.IntN(20) == 0 {
		w.log = [][]byte{w.c.Snapshot()}
	}
	w.noteBegun()
	for _, t := range w.c.Decided() {
		p := w.begun[t.Serial]
		if p.outcome == Empty && !t.Status.Commits() {
			p.outcome = Aborted
			w.counts["aborted by "+t.Cause.String()]++
		}
		if p.outcome != outcome(t.Status.Commits()) {
			w.t.Fatalf("the participants are told %v, and the client %v", t.Status, p.outcome)
		}
		for _, m := range p.members {
			if !slices.Contains(t.Members, Member{Participant: m}) {
				w.t.Fatalf("%v is not told of the end of %+v", m, t)
			}
		}
		w.ending[t.Serial] = true
	}
	for _, serial := range w.serials[max(0, len(w.serials)-30):] {
		w.verify(w.begun[serial])
	}
}

func (w *world) verify(p *promise) {
	m := w.member().Participant
	_, err := w.c.Verify(w.now, Question{Participant: m, Serial: p.Serial})
	want := map[Status]error{Empty: ErrNotParticipant, Committed: ErrCommitted, Aborted: ErrAborted}[p.outcome]
	switch {
	case p.outcome == Empty && !w.now.Before(p.Deadline):
		w.t.Fatalf("%+v is open at %v", p, w.now)
	case p.outcome == Empty && slices.Contains(p.members, m):
		want = nil
	case p.IsKafka() && p.outcome != Empty && !w.ending[p.Serial]:
		want = ErrUnknown
	}
	if !errors.Is(err, want) {
		w.t.Fatalf("%+v: a participant is told %v instead of %v", p, err, want)
	}
}

func (w *world) replay() *Coordinator {
	c := New(5, testOptions, w.rnd.Uint64)
	for _, batch := range w.log {
		if err := c.Apply(batch); err != nil {
			w.t.Fatal(err)
		}
	}
	return c
}

// crash replaces the coordinator by one that has only the log.
func (w *world) crash() {
	next := w.replay()
	if len(w.c.changes.B) == 0 && !bytes.Equal(next.Snapshot(), w.c.Snapshot()) {
		w.t.Fatal("the log gives another coordinator")
	}
	w.c, w.ending = next, map[uint64]bool{}
	w.c.Resume(w.now)
	w.store()
}

func TestRandomRequestsWithCrashes(t *testing.T) {
	counts := map[string]int{}
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{
				t: t, rnd: rand.New(rand.NewPCG(seed, 1)), now: time.UnixMilli(1e12), counts: counts,
				begun: map[uint64]*promise{}, ending: map[uint64]bool{}, producers: map[string][]Session{},
			}
			w.c = w.replay()
			for range 500 {
				w.step()
				w.store()
				if seed%2 == 0 || w.rnd.IntN(30) == 0 { // half of the seeds crash after each step
					w.crash()
				}
			}
			w.drain()
		})
	}
	for _, what := range []string{
		"begin", "add", "end", "init", "extend", "end in epoch", "end epoch", "aborted by timeout",
		"aborted by fenced", "aborted by admin",
	} {
		if counts[what] < 20 {
			t.Errorf("%q has happened only %d times", what, counts[what])
		}
	}
}

// drain lets time go by without clients, after which nothing may be left but outcomes.
func (w *world) drain() {
	for i := 0; !w.c.Due().IsZero() || len(w.ending) > 0; i++ {
		for serial := range w.ending {
			w.c.Finish(w.now, serial)
		}
		clear(w.ending)
		w.now = w.now.Add(time.Minute)
		if i > 100 {
			w.t.Fatal("the coordinator does not come to rest")
		}
		w.c.Tick(w.now)
		w.store()
	}
	c := w.replay()
	n := len(c.transactions) + len(c.byProducer) + len(c.producers) + len(c.producerIDs) + len(c.openOf) + len(c.producersOf)
	if n > 0 {
		w.t.Fatalf("%d things are left", n)
	}
}
