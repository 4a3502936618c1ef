package idempotence

import (
	"math"
	"testing"
)

func TestVerdicts(t *testing.T) {
	const top = math.MaxInt32
	var s State
	for i, c := range []struct {
		epoch             int16
		sequence, records int32
		want              Verdict
		original          int64
	}{
		{1, top - 4, 3, Append, 0}, // an unknown producer
		{1, top - 4, 3, Duplicate, 0},
		{1, top - 4, 2, OutOfSequence, 0},
		{1, top, 1, OutOfSequence, 0},
		{1, top - 1, 3, Append, 0},
		{1, 1, 1, Append, 0},
		{1, 2, 1, Append, 0},
		{1, 3, 1, Append, 0},
		{1, top - 4, 3, Duplicate, 0},
		{1, 4, 1, Append, 0},
		{1, top - 4, 3, OutOfSequence, 0},
		{1, top - 1, 3, Duplicate, 4},
		{0, 5, 1, StaleEpoch, 0},
		{2, 5, 1, OutOfSequence, 0},
		{2, 0, 1, Append, 0},
		{2, 3, 1, OutOfSequence, 0},
		{1, 4, 1, StaleEpoch, 0},
		{2, 0, 1, Duplicate, 14},
	} {
		b := Batch{Producer: 9, Epoch: c.epoch, Sequence: c.sequence, Records: c.records, Offset: int64(i)}
		next, err := Decode(s.Encode())
		for _, s := range []*State{&s, &next} {
			if got, original := s.Admit(b); got != c.want || original.Offset != c.original || err != nil {
				t.Fatalf("step %d: verdict %d, original %d, %v", i, got, original.Offset, err)
			}
		}
		if c.want == Append {
			s.Stored(b)
		}
	}
}

func TestSnapshotLeavesOutWhatIsInFlight(t *testing.T) {
	var s State
	first, second := Batch{Producer: 1, Records: 1}, Batch{Producer: 1, Sequence: 1, Records: 1, Offset: 1}
	s.Admit(first)
	s.Admit(second)
	s.Stored(first)
	next, _ := Decode(s.Encode())
	here, _ := s.Admit(second)
	there, _ := next.Admit(second)
	if here != Duplicate || there != Append {
		t.Errorf("verdicts %d and %d", here, there)
	}
	if _, err := Decode(s.Encode()[1:]); err == nil {
		t.Error("a cut snapshot was accepted")
	}
}

func TestExpiry(t *testing.T) {
	var s State
	for id := range int64(MaxProducers + 1) {
		s.Stored(Batch{Producer: id, Records: 1, Offset: id, Time: id})
	}
	s.Admit(Batch{Producer: 0, Sequence: 1, Records: 1})
	s.Expire(0)
	if s.Len() != MaxProducers || s.producers[1] != nil {
		t.Errorf("%d producers, or the quietest is among them", s.Len())
	}
	s.Expire(Expiry.Milliseconds() + MaxProducers - 1)
	if s.Len() != 2 || s.producers[0] == nil {
		t.Errorf("%d producers, want the newest and the one in flight", s.Len())
	}
}
