//go:build linux

package main

import (
	"io"
	"testing"
	"time"
)

// tenRecords returns a stream whose record 7 is aborted, and whose record 8 has an unknown outcome.
func tenRecords(topic string) (*history, *stream) {
	h := &history{streams: map[string]*stream{}, found: &violations{}}
	s := h.newStream(topic, 0, nil)
	for n := range 10 {
		if s.next(n == 7 && topic != compactedTopic); n != 7 && n != 8 {
			s.acknowledged(n)
		}
	}
	return h, s
}

func TestReaderChecksWhatIsPromised(t *testing.T) {
	for name, c := range map[string]struct {
		promise promise
		read    []int
		want    kind
	}{
		"all":                {onceInOrder, []int{0, 1, 2, 3, 4, 5, 6, 8, 9}, ""},
		"without an unknown": {onceInOrder, []int{0, 1, 2, 3, 4, 5, 6, 9}, ""},
		"redelivered":        {inOrder, []int{0, 1, 2, 1, 2, 3, 4, 5, 6, 9}, ""},
		"shuffled":           {anyOrder, []int{9, 0, 1, 2, 3, 4, 5, 6}, ""},
		"a gap":              {anyOrder, []int{0, 1, 3, 4, 5, 6, 9}, lost},
		"twice":              {onceInOrder, []int{0, 1, 1, 2, 3, 4, 5, 6, 9}, duplicated},
		"swapped":            {inOrder, []int{0, 2, 1, 3, 4, 5, 6, 9}, reordered},
		"aborted":            {anyOrder, []int{0, 1, 2, 3, 4, 5, 6, 7, 9}, uncommitted},
		"invented":           {anyOrder, []int{0, 1, 2, 3, 4, 5, 6, 9, 10}, unsent},
	} {
		h, s := tenRecords(kafkaTopic)
		r := h.newReader(name, c.promise, []*stream{s})
		for _, n := range c.read {
			r.receive(s.id(n), s.value(n), n)
		}
		h.found.check(lost, name, r.missing(time.Time{}, time.Now().Add(time.Second)))
		if c.want == "" && h.found.count() > 0 || c.want != "" && (h.found.count() != 1 || !h.found.has(c.want)) {
			t.Errorf("%s: want %q, got %v", name, c.want, h.found.verdict())
		}
	}
}

// Records 0 and 8 have the same key, and 3 and 8 are tombstones.
func TestCompactedView(t *testing.T) {
	for name, c := range map[string]struct {
		read  []int
		wrong bool
	}{
		"not compacted":        {[]int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, false},
		"without tombstones":   {[]int{1, 2, 4, 5, 6, 7, 9}, false},
		"compacted ahead":      {[]int{1, 2}, false},
		"a deleted key is set": {[]int{0, 1, 2, 4, 5, 6, 7, 9}, true},
		"a key is gone":        {[]int{1, 2, 4, 6, 7, 9}, true},
	} {
		h, s := tenRecords(compactedTopic)
		r := h.newReader(name, onceInOrder, []*stream{s})
		for _, n := range c.read {
			r.receive(s.id(n), s.value(n), n)
		}
		if err := r.wrongView(time.Now().Add(time.Second)); (err != nil) != c.wrong {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPausesLeaveOutTheLostZone(t *testing.T) {
	a, b := &zone{name: "a"}, &zone{name: "b"}
	p, fromA, fromB := &pauses{longest: map[[2]string][]time.Duration{}}, &stream{zone: a}, &stream{zone: b}
	inA, inB := p.newMeter("w", a, []*stream{fromB}), p.newMeter("w", b, []*stream{fromA, fromB})
	inA.streams[fromB].longest, inB.streams[fromA].longest, inB.streams[fromB].longest = 9*time.Hour, 8*time.Hour, time.Hour
	p.record("cut off", a)
	if got := p.longest[[2]string{"w", "cut off"}]; len(got) != 1 || got[0] != time.Hour {
		t.Errorf("the pauses are %v", got)
	}
}

func TestLevelsIgnoreAPeakAndFindGrowth(t *testing.T) {
	for grows, samples := range map[bool][]float64{
		false: {100, 90, 110, 100, 100, 100, 105, 400, 95},
		true:  {100, 110, 120, 130, 140, 150, 160, 170, 180},
	} {
		v, found := &levels{}, &violations{}
		for _, sample := range samples {
			v.add("keys", sample, 10, true)
		}
		if v.judge(io.Discard, true, found); found.has(notLevel) != grows {
			t.Errorf("%v: %v", samples, found.verdict())
		}
	}
}
