package series

import "time"

// Period is the time that Distribution.Recent covers. Pulsar's dashboards divide such counts by 60.
const Period = time.Minute

const maxBuckets = 10

// The bounds of Pulsar's buckets, in nanoseconds and bytes.
var (
	latencyTable = []int64{5e5, 1e6, 5e6, 1e7, 2e7, 5e7, 1e8, 2e8, 1e9}
	sizeTable    = []int64{128, 512, 1 << 10, 2 << 10, 4 << 10, 16 << 10, 100 << 10, 1 << 20}
)

// LatencyBounds returns the bounds of Buckets.AddLatency in seconds.
func LatencyBounds() []float64 { return scaled(latencyTable, 1e9) }

// SizeBounds returns the bounds of Buckets.AddSize in bytes.
func SizeBounds() []float64 { return scaled(sizeTable, 1) }

func scaled(bounds []int64, unit float64) (out []float64) {
	for _, b := range bounds {
		out = append(out, float64(b)/unit)
	}
	return out
}

// Buckets count latencies or sizes.
type Buckets struct {
	Counts [maxBuckets]int64
	Sum    float64 // seconds or bytes
}

// AddLatency counts n things that took d.
func (b *Buckets) AddLatency(d time.Duration, n int64) {
	b.Counts[bucket(latencyTable, int64(d))] += n
	b.Sum += float64(d) * float64(n) * 1e-9
}

// AddSize counts one thing.
func (b *Buckets) AddSize(bytes int) {
	b.Counts[bucket(sizeTable, int64(bytes))]++
	b.Sum += float64(bytes)
}

func bucket(bounds []int64, v int64) int {
	for i, bound := range bounds {
		if v <= bound {
			return i
		}
	}
	return len(bounds)
}

// Count returns the count of all buckets.
func (b *Buckets) Count() (n int64) {
	for _, c := range b.Counts {
		n += c
	}
	return n
}

// Fill writes the buckets as Point.Values.
func (b *Buckets) Fill(values []float64) {
	values[0] = b.Sum
	for i := range values[1:] {
		values[i+1] = float64(b.Counts[i])
	}
}

func (b Buckets) minus(o *Buckets) Buckets {
	for i := range b.Counts {
		b.Counts[i] -= o.Counts[i]
	}
	b.Sum -= o.Sum
	return b
}

// Histogram is Buckets that also know their last Period. The zero value is ready.
type Histogram struct {
	window            window
	total, base, last Buckets // base: total when the running period began
}

// Distribution is what a Histogram has counted: ever, and in the last full Period or, during the first, so far.
type Distribution struct{ Total, Recent Buckets }

// At returns the buckets in which to count what happens now.
func (h *Histogram) At(now time.Time) *Buckets {
	if ended := h.window.advance(now, Period); ended > 0 {
		running := h.total.minus(&h.base)
		roll(ended, &running, &h.last)
		h.base = h.total
	}
	return &h.total
}

// Read returns the counts.
func (h Histogram) Read(now time.Time) Distribution {
	h.At(now)
	if !h.window.rolled {
		return Distribution{h.total, h.total}
	}
	return Distribution{h.total, h.last}
}
