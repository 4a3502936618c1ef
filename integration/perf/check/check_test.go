package check

import "testing"

func payload(p *Payloads, key uint32, seq uint64) []byte {
	b := make([]byte, p.size)
	p.Fill(b, Stamp{Key: key, Seq: seq})
	return b
}

func TestSequences(t *testing.T) {
	for name, c := range map[string]struct {
		seqs    []uint64
		ordered bool
		want    Tally
		valid   bool
	}{
		"all":                      {[]uint64{0, 1, 2}, true, Tally{Delivered: 3}, true},
		"gap":                      {[]uint64{0, 2}, true, Tally{Delivered: 2, Missing: 1}, false},
		"no end":                   {[]uint64{0, 1}, true, Tally{Delivered: 2, Missing: 1}, false},
		"swapped":                  {[]uint64{1, 0, 2}, true, Tally{Delivered: 3, Reordered: 1}, false},
		"swapped in Shared":        {[]uint64{1, 0, 2}, false, Tally{Delivered: 3}, true},
		"twice in Shared":          {[]uint64{1, 0, 0, 2}, false, Tally{Delivered: 3, Duplicated: 1}, false},
		"a duplicate hides no gap": {[]uint64{0, 0, 2}, true, Tally{Delivered: 2, Missing: 1, Duplicated: 1}, false},
	} {
		p := NewPayloads(HeaderSize)
		s := NewSubscription(p, Rules{Keys: 1, Ordered: c.ordered})
		for _, seq := range c.seqs {
			s.Receive(&Consumer{}, payload(p, 0, seq), seq)
		}
		var got Tally
		s.AddTo(&got, 3)
		if got != c.want || (got.Err() == nil) != c.valid {
			t.Errorf("%s: %+v, %v", name, got, got.Err())
		}
	}
}

func TestEveryBitCounts(t *testing.T) {
	p := NewPayloads(64)
	bad := [][]byte{nil, payload(p, 0, 0)[:63], payload(p, 1, 0), payload(NewPayloads(64), 0, 0)}
	for bit := range 64 * 8 {
		b := payload(p, 0, 0)
		b[bit/8] ^= 1 << (bit % 8)
		bad = append(bad, b)
	}
	s := NewSubscription(p, Rules{Keys: 1})
	for _, b := range bad {
		s.Receive(&Consumer{}, b, 0)
	}
	var got Tally
	s.AddTo(&got, 0)
	if got != (Tally{Corrupt: int64(len(bad))}) || got.Err() == nil {
		t.Errorf("%+v of %d", got, len(bad))
	}
}

func TestARestartExcusesOnlyWhatItMayHaveCaused(t *testing.T) {
	p := NewPayloads(64)
	s := NewSubscription(p, Rules{Keys: 1, Ordered: true, Restarts: true})
	var a, b Consumer
	step := func(what string, to *Consumer, id uint64, redelivered, duplicated int64) {
		s.Receive(to, payload(p, 0, 0), id)
		var got Tally
		s.AddTo(&got, 1)
		if got != (Tally{Delivered: 1, Redelivered: redelivered, Duplicated: duplicated}) {
			t.Fatalf("%s: %+v", what, got)
		}
	}
	step("first", &a, 7, 0, 0)
	a.Interrupt()()
	step("its receiver restarted", &b, 7, 1, 0)
	a.Interrupt()()
	step("another consumer restarted", &b, 7, 1, 1)
	b.Interrupt()()
	step("stored twice", &b, 8, 1, 2)
}
