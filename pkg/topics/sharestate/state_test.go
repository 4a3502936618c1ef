package sharestate

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"geminga/pkg/testkit/seeds"
)

// record is the model of one offset.
type record struct {
	finished   bool
	holder     Holder
	until      int64
	deliveries int16
	last       bool
	cause      Cause
}

const limit, maxLocks, batchSize = 4, 20, 7

type trial struct {
	*testing.T
	*rand.Rand
	state   State
	records []record // up to the end
	now     int64

	deadLetters bool
}

func TestStateAgreesWithAModelOfSingleRecords(t *testing.T) {
	for seed := range seeds.Each(200) {
		tr := &trial{T: t, Rand: rand.New(rand.NewPCG(uint64(seed), 1))}
		tr.deadLetters = seed%2 == 0
		for range 300 {
			tr.state.UsesDeadLetters = tr.deadLetters
			tr.step(Holder(1 + tr.IntN(3)))
			tr.compare()
		}
	}
}

func (tr *trial) step(h Holder) {
	switch n := tr.IntN(22); {
	case n < 8:
		tr.fetch(h)
	case n < 16:
		tr.acknowledge(h)
	case n < 17:
		tr.now += 5
		tr.released(tr.state.Expire(tr.now, func(Holder) {}), func(r *record) bool { return r.until <= tr.now })
	case n < 18:
		tr.released(tr.state.Leave(h, false), func(r *record) bool { return r.holder == h })
	case n < 19:
		for i := range tr.records {
			if r := &tr.records[i]; r.holder == h && r.last {
				r.deliveries, r.last = r.deliveries-1, false
			}
		}
		tr.released(tr.state.Leave(h, true), func(r *record) bool { return r.holder == h })
	case n < 21:
		tr.sendDeadLetters()
	default:
		tr.reload()
	}
}

func (tr *trial) sendDeadLetters() {
	var offsets []int64
	for _, l := range tr.state.DeadLetters(tr.Int64N(int64(len(tr.records)+1)), 3) {
		r := &tr.records[l.Offset]
		if r.cause != l.Cause || r.deliveries != l.Deliveries {
			tr.Fatalf("%+v is the dead letter of %+v", l, *r)
		}
		offsets = append(offsets, l.Offset)
		*r = record{finished: true, deliveries: r.deliveries}
	}
	if o := tr.state.FinishDeadLetters(offsets, true); o.DeadLettersWritten != int64(len(offsets)) {
		tr.Fatalf("%+v for %v", o, offsets)
	}
}

// endDelivery returns a record after a delivery that has not finished it. Without a cause, another follows.
func (tr *trial) endDelivery(r *record, cause Cause) record {
	if cause == 0 && r.last {
		cause = LimitReached
	}
	if tr.deadLetters {
		return record{deliveries: r.deliveries, cause: cause}
	}
	return record{deliveries: r.deliveries, finished: cause != 0}
}

func (tr *trial) reload() {
	state, rest, err := Decode(append(tr.state.Append(nil), 9), tr.state.Version())
	if err != nil || len(rest) != 1 {
		tr.Fatal(err, rest)
	}
	tr.state = state
	for i := range tr.records {
		if r := &tr.records[i]; r.holder != 0 {
			*r = record{deliveries: r.deliveries - 1}
		}
	}
}

func (tr *trial) fetch(h Holder) {
	c := Claim{
		Holder: h, Until: tr.now + 10, MaxRecords: 1 + tr.Int64N(12), Strict: tr.IntN(2) == 0, MaxLocks: maxLocks, DeliveryLimit: limit,
		Isolated: tr.IntN(2) == 0, Stalled: tr.IntN(10) == 0,
	}
	var got []Acquired
	offset, room := tr.state.Next(0, &c)
	wanted := room
	for ; room && !c.Full(); offset, room = tr.state.Next(offset, &c) {
		first := offset / batchSize * batchSize
		got = tr.state.Acquire(first, first+batchSize, false, &c, got)
		offset = first + batchSize
	}
	var count int64
	for _, a := range got {
		for offset := a.First; offset <= a.Last; offset++ {
			if offset == int64(len(tr.records)) {
				tr.records = append(tr.records, record{})
			}
			r := &tr.records[offset]
			if r.finished || r.holder != 0 || a.Deliveries != r.deliveries+1 || r.cause != 0 || c.Isolated != (a.Deliveries >= limit-1) {
				tr.Fatalf("offset %d is %+v, and is acquired as %+v", offset, *r, a)
			}
			*r = record{holder: h, until: c.Until, deliveries: a.Deliveries, last: a.Deliveries >= limit && !c.Stalled}
			count++
		}
	}
	tooMany := count > c.MaxRecords && c.Strict || count >= c.MaxRecords+batchSize || tr.state.Unfinished() >= maxLocks+batchSize
	if count != c.Records || tooMany || wanted != (count > 0) || c.Isolated && count > 1 {
		tr.Fatalf("the claim %+v has got %v", c, got)
	}
}

func (tr *trial) acknowledge(h Holder) {
	var acks []Ack
	var foreign bool
	for i, r := range tr.records {
		mistake := r.holder != h && !r.finished && tr.IntN(300) == 0
		if r.holder != h && !mistake || tr.IntN(4) == 0 {
			continue
		}
		foreign = foreign || mistake
		kind := []AckType{Accept, Reject, Release, Release, Release, Renew}[tr.IntN(6)]
		if n := len(acks) - 1; n >= 0 && acks[n].Last == int64(i)-1 {
			acks[n].Last, acks[n].Types = int64(i), append(acks[n].Types, kind)
		} else {
			acks = append(acks, Ack{int64(i), int64(i), []AckType{kind}})
		}
	}
	if _, err := tr.state.Acknowledge(h, acks, tr.now+10); foreign != errors.Is(err, ErrNotHeld) || foreign != (err != nil) {
		tr.Fatalf("%v: %v", acks, err)
	}
	for _, a := range acks {
		for i, kind := range a.Types {
			switch r := &tr.records[a.First+int64(i)]; {
			case foreign:
			case kind == Renew:
				r.until = tr.now + 10
			case kind == Reject:
				*r = tr.endDelivery(r, Rejected)
			case kind == Release:
				*r = tr.endDelivery(r, 0)
			default:
				*r = record{finished: true, deliveries: r.deliveries}
			}
		}
	}
}

func (tr *trial) released(got Outcome, ends func(*record) bool) {
	var want Outcome
	for i := len(tr.records) - 1; i >= 0; i-- {
		r := &tr.records[i]
		if r.holder == 0 || !ends(r) {
			continue
		}
		switch *r = tr.endDelivery(r, 0); {
		case r.finished:
			want.Dropped, want.FirstDropped = want.Dropped+1, int64(i)
		case r.cause != 0:
			want.DeadLetters++
		default:
			want.Released++
		}
	}
	if got != want {
		tr.Fatalf("got %+v, want %+v", got, want)
	}
}

func (tr *trial) compare() {
	var unfinished int64
	for i, want := range tr.records {
		got := record{finished: true, deliveries: want.deliveries}
		if rest := tr.state.from(int64(i)); len(rest) > 0 && rest[0].first <= int64(i) {
			got = record{false, rest[0].holder, rest[0].until, rest[0].deliveries, rest[0].last, rest[0].cause}
			unfinished++
		}
		if got != want {
			tr.Fatalf("offset %d is %+v, want %+v", i, got, want)
		}
	}
	if tr.state.End() != int64(len(tr.records)) || tr.state.Unfinished() != unfinished {
		tr.Fatalf("the state %+v has %d records, of which %d are unfinished", tr.state, len(tr.records), unfinished)
	}
}

func TestBadAcknowledgementsChangeNothing(t *testing.T) {
	var s State
	s.Acquire(0, 10, false, &Claim{Holder: 1, MaxRecords: 10, MaxLocks: 10, DeliveryLimit: 5}, nil)
	accept := []AckType{Accept}
	for _, acks := range [][]Ack{
		{{5, 6, accept}, {6, 7, accept}}, {{3, 2, accept}}, {{-1, 2, accept}}, {{0, 2, nil}}, {{0, 2, []AckType{Accept, Accept}}},
		{{0, 0, []AckType{5}}}, {{0, math.MaxInt64, accept}}, {{0, 10, accept}}, {{0, 1, accept}, {10, 10, []AckType{Gap}}},
	} {
		if _, err := s.Acknowledge(1, acks, 0); err == nil || s.Unfinished() != 10 {
			t.Errorf("%v: %v", acks, err)
		}
	}
}

func TestAHugeBatchIsAcquiredInParts(t *testing.T) {
	var s State
	got := s.Acquire(0, 1<<30, false, &Claim{Holder: 1, MaxRecords: 1, MaxLocks: 100, DeliveryLimit: 5}, nil)
	if len(got) != 1 || got[0].Last >= 100+maxOvershoot {
		t.Fatal(got)
	}
}

func TestDecodeRefusesWhatIsCutShort(t *testing.T) {
	s := At(1000)
	s.Acquire(1000, 1300, false, &Claim{Holder: 1, MaxRecords: 1, MaxLocks: 1, DeliveryLimit: 5}, nil)
	for b := s.Append(nil); len(b) > 0; {
		b = b[:len(b)-1]
		if _, _, err := Decode(b, Plain); err == nil {
			t.Errorf("%x was read", b)
		}
	}
}

func TestDeliveriesDoNotAllocatePerRecord(t *testing.T) {
	var s State
	var got []Acquired
	acks := []Ack{{Types: []AckType{Accept}}}
	perFetch := testing.AllocsPerRun(100, func() {
		c := Claim{Holder: 1, MaxRecords: 1000, MaxLocks: 2000, DeliveryLimit: 5}
		for got = got[:0]; !c.Full(); {
			got = s.Acquire(s.End(), s.End()+1, false, &c, got)
		}
		acks[0].First, acks[0].Last = got[0].First, got[0].Last
		if _, err := s.Acknowledge(1, acks, 0); err != nil {
			t.Fatal(err)
		}
	})
	if perFetch > 3 {
		t.Errorf("%v allocations for 1,000 records", perFetch)
	}
}
