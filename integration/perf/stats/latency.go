package stats

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latency is pairs of a percentile and its milliseconds. The last, 100, is the maximum.
type Latency [][2]float64

// At returns the milliseconds of a percentile, or of the next higher one that is known.
func (l Latency) At(percentile float64) float64 {
	for _, pair := range l {
		if pair[0] >= percentile {
			return pair[1]
		}
	}
	return 0
}

// Recorder counts times from a microsecond to an hour, to 1 %. It is safe for concurrent use.
type Recorder struct {
	shards [16]struct {
		mu sync.Mutex
		h  *hdrhistogram.Histogram
		_  [48]byte // a cache line each
	}
}

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, time.Hour.Microseconds(), 2) }

// Record counts d. Callers with different numbers seldom wait for each other.
func (r *Recorder) Record(caller int, d time.Duration) {
	s := &r.shards[caller%len(r.shards)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.h == nil {
		s.h = newHistogram()
	}
	_ = s.h.RecordValue(min(max(d, time.Microsecond), time.Hour).Microseconds())
}

// Take returns what was counted, and starts anew. It leaves out the percentiles for which there are too few values.
func (r *Recorder) Take() (l Latency) {
	sum := newHistogram()
	for i := range r.shards {
		s := &r.shards[i]
		s.mu.Lock()
		if s.h != nil {
			sum.Merge(s.h)
			s.h.Reset()
		}
		s.mu.Unlock()
	}
	for _, p := range []float64{10, 25, 50, 75, 90, 95, 98, 99, 99.5, 99.8, 99.9, 99.95, 99.99, 100} {
		if n := float64(sum.TotalCount()); n*(100-p) > 99 || p == 100 && n > 0 {
			l = append(l, [2]float64{p, float64(sum.ValueAtPercentile(p)) / 1000})
		}
	}
	return l
}
