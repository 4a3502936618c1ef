package ingress

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
)

// limiter is a FrameMemory without a broker. use is what all roots take.
type limiter struct {
	FrameMemory
	use     atomic.Int64
	changes atomic.Int64
}

func newLimiter(mode FrameMemoryMode, limit, budget int64) *limiter {
	l := &limiter{}
	l.init(&Admission{FrameMemory: mode, MaxPublishBuffer: limit, MaxDirectMemory: budget}, l.use.Load, func() { l.changes.Add(1) })
	return l
}

// The thresholds of every mode, one step after the other: what is kept, what all roots take, whether reads are held.
func TestFrameMemoryThresholds(t *testing.T) {
	const mb = 1 << 20
	type step struct {
		kept, use int64
		held      bool
	}
	for what, test := range map[string]struct {
		mode  FrameMemoryMode
		limit int64
		steps []step
	}{
		"enabled": {FrameMemoryEnabled, 256 * mb, []step{
			{256 * mb, 0, false}, {256*mb + 1, 0, true}, {256 * mb, 0, true}, {128*mb + 1, 0, true}, {128 * mb, 0, false},
			{256 * mb, 0, false}, {300 * mb, 0, true}, {0, 0, false},
		}},
		"tracking": {FrameMemoryTracking, 256 * mb, []step{{1000 * mb, 1000 * mb, false}}},
		"disabled": {FrameMemoryDisabled, 256 * mb, []step{{1000 * mb, 1000 * mb, false}}},
		"no limit": {FrameMemoryEnabled, 0, []step{{1000 * mb, 1000 * mb, false}}},
		"negative": {FrameMemoryAuto, -1, []step{{1000 * mb, 1000 * mb, false}}},
		"auto": {FrameMemoryAuto, 256 * mb, []step{
			{384 * mb, 900 * mb, false},                // not beyond 1.5 L
			{385 * mb, 849 * mb, false},                // use below 85 %
			{386 * mb, 850 * mb, true},                 // active
			{129 * mb, 650 * mb, true},                 // use not below 65 %, more than L/2
			{128 * mb, 650 * mb, false},                // free, still active
			{256 * mb, 650 * mb, false},                //
			{257 * mb, 650 * mb, true},                 // active: L counts
			{256 * mb, 649 * mb, false},                // inactive
			{384 * mb, 900 * mb, false},                //
			{385 * mb, 1000 * mb, true}, {0, 0, false}, // all at once
			{300 * mb, 900 * mb, false},
		}},
	} {
		t.Run(what, func(t *testing.T) {
			l := newLimiter(test.mode, test.limit, 1000*mb)
			changes := int64(0)
			for i, s := range test.steps {
				was := l.Throttled.Load()
				l.use.Store(s.use)
				l.changed(s.kept - l.Used.Load())
				if l.Throttled.Load() != s.held {
					t.Fatalf("step %d: held %t", i, !s.held)
				}
				if s.held != was {
					changes++
				}
			}
			if n := l.changes.Load(); n != changes {
				t.Errorf("%d notifications of %d changes", n, changes)
			}
		})
	}
}

// Mode and limit change at run time, and what they say holds at once.
func TestFrameMemoryReconfigured(t *testing.T) {
	l := newLimiter(FrameMemoryTracking, 100, 1000)
	l.use.Store(900)
	l.changed(120)
	held := func(what string, want bool) {
		t.Helper()
		if l.Throttled.Load() != want {
			t.Errorf("%s: held %t", what, !want)
		}
	}
	mode := func(m FrameMemoryMode) { l.configure(func(p *FrameMemoryMode, _ *int64) { *p = m }) }
	limit := func(n int64) { l.configure(func(_ *FrameMemoryMode, p *int64) { *p = n }) }
	held("tracking", false)
	mode(FrameMemoryEnabled)
	held("enabled", true)
	mode(FrameMemoryAuto)
	held("auto, 1.2 L", false)
	limit(79)
	held("auto, more than 1.5 L", true)
	limit(100)
	held("auto stays active, between L/2 and L", true)
	limit(130)
	held("auto, below L after it was held", true)
	limit(240)
	held("auto, L/2", false)
	limit(119)
	held("auto is still active", true)
	mode(FrameMemoryDisabled)
	held("disabled", false)
	mode(FrameMemoryEnabled)
	held("enabled", true)
	limit(0)
	held("no limit", false)
	limit(1)
	held("limit", true)
	l.changed(-120)
	held("nothing kept", false)
}

// The last release comes between the decision to hold reads and the new thresholds: whoever decides sees it.
func TestFrameMemoryReleaseMeetsDecision(t *testing.T) {
	l := &limiter{}
	calls := 0
	use := func() int64 {
		calls++
		if calls == 2 { // 1: is a look at the state worth it; 2: in the decision
			l.changed(-200)
		}
		return 900
	}
	l.init(&Admission{MaxPublishBuffer: 100, MaxDirectMemory: 1000}, use, func() { l.changes.Add(1) })
	l.changed(200)
	if calls < 2 || l.Throttled.Load() || l.Used.Load() != 0 {
		t.Errorf("held %t with %d kept after %d calls", l.Throttled.Load(), l.Used.Load(), calls)
	}
}

// Charges and releases on many goroutines: in the end the state fits what is counted, however they met the changes.
func TestFrameMemoryRaces(t *testing.T) {
	for seed := range uint64(30) {
		l := newLimiter(FrameMemoryEnabled, 1000, 10_000)
		var wg sync.WaitGroup
		for g := range uint64(4) {
			wg.Go(func() {
				r := rand.New(rand.NewPCG(seed, g))
				var mine []int64
				for range 500 {
					if len(mine) > 0 && r.IntN(2) == 0 {
						l.use.Add(-mine[0])
						l.changed(-mine[0])
						mine = mine[1:]
						continue
					}
					n := 1 + r.Int64N(200)
					l.use.Add(n)
					l.changed(n)
					mine = append(mine, n)
				}
				for _, n := range mine {
					l.use.Add(-n)
					l.changed(-n)
				}
			})
		}
		wg.Go(func() {
			for i := range 100 {
				l.configure(func(m *FrameMemoryMode, limit *int64) {
					*m, *limit = []FrameMemoryMode{FrameMemoryEnabled, FrameMemoryAuto, FrameMemoryTracking}[i%3], int64(500+i)
				})
			}
			l.configure(func(m *FrameMemoryMode, _ *int64) { *m = FrameMemoryEnabled })
		})
		wg.Wait()
		if l.Throttled.Load() || l.Used.Load() != 0 {
			t.Fatalf("seed %d: held %t by %d bytes", seed, l.Throttled.Load(), l.Used.Load())
		}
	}
}
