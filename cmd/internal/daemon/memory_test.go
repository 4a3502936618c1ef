package daemon

import (
	"math"
	"testing"
)

func TestHeapFollowsTheLowerLimit(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ container, goLimit, heap int64 }{
		{0, 0, 0},
		{1000 * mib, 0, 850 * mib},
		{256 * mib, 0, 192 * mib},
		{64 * mib, 0, 32 * mib},
		{1000 * mib, 500 * mib, 500 * mib},
		{1000 * mib, 5000 * mib, 850 * mib},
		{1000 * mib, math.MaxInt64, 850 * mib},
		{0, 500 * mib, 500 * mib},
		{0, math.MaxInt64, 0},
	} {
		if m := NewMemory(c.container, c.goLimit); m.Heap != c.heap || m.given != (c.goLimit > 0) {
			t.Errorf("%+v: %+v", c, m)
		}
	}
}
