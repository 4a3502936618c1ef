package ingress

import (
	"testing"
	"time"
)

func TestPaceFollowsTheLoad(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		second     sendLoad
		most, want time.Duration
	}{
		"idle":               {sendLoad{}, 4 * ms, 0},
		"too few to share":   {sendLoad{sends: 1999, work: 1999}, 4 * ms, 0},
		"steady":             {sendLoad{sends: 5000, work: 5000}, 4 * ms, ms},
		"busier":             {sendLoad{sends: 12_000, work: 12_000}, 4 * ms, 3 * ms},
		"flood":              {sendLoad{sends: 1e6, work: 1e6}, 4 * ms, 4 * ms},
		"batches":            {sendLoad{sends: 600, work: 300_000}, 4 * ms, 4 * ms},
		"a few huge batches": {sendLoad{sends: 300, work: 300_000}, 4 * ms, 0},
		"switched off":       {sendLoad{sends: 1e6, work: 1e6}, 0, 0},
	} {
		m := sendMeter{epoch: time.Now()}
		if _, over := m.add(tc.second, m.epoch.Add(paceWindow/2)); over != 0 {
			t.Fatal("the window ended early")
		}
		load, over := m.add(sendLoad{}, m.epoch.Add(time.Second))
		if got := load.pace(over, 0, tc.most); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestPaceFollowsTheCommit(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		sends              int64
		trip, commit, want time.Duration
	}{
		"one fast disk":           {5000, 50 * ms, ms / 3, ms},
		"three replicas":          {2000, 50 * ms, ms, 4 * ms},
		"a slow disk":             {2000, 50 * ms, 20 * ms, 4 * ms},
		"too few to share":        {499, 50 * ms, ms, 0},
		"clients that allow less": {2000, 20 * ms, ms, 2 * ms},
	} {
		load := sendLoad{sends: tc.sends, work: tc.sends, trips: tc.trip * time.Duration(tc.sends)}
		if got := load.pace(time.Second, tc.commit, 4*ms); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// A client fills its window, waits for the receipts, and thinks. Whatever these take, the pace costs it little of its rate.
func TestPaceSparesClientsThatWait(t *testing.T) {
	const pace = 4 * time.Millisecond
	for _, window := range []int{1, 16, 1000} {
		for cycle := 100 * time.Microsecond; cycle < 10*time.Second; cycle = cycle * 3 / 2 {
			began := time.Now()
			r, now, rounds := roundTrip{since: began, estimate: time.Hour}, began, 0 // it was idle before
			for ; now.Sub(began) < 20*time.Second; rounds++ {
				now = now.Add(cycle)
				if r.allows(pace) {
					now = now.Add(pace)
				}
				r.frames, r.inFlight = r.frames+window, window
				r.update(now)
			}
			if kept := float64(rounds) * float64(cycle) / float64(now.Sub(began)); kept < 0.875 {
				t.Errorf("window %d, cycle %v: %.2f of the rate is left", window, cycle, kept)
			}
			if cycle >= paceSlack*pace && !r.allows(pace) {
				t.Errorf("window %d, cycle %v: not paced", window, cycle)
			}
		}
	}
}

func TestLockStepFindsProducersThatWait(t *testing.T) {
	const pace = 4 * time.Millisecond
	for _, tc := range []struct {
		window int
		pause  time.Duration
		waits  bool
	}{{1, 0, true}, {1, pace, true}, {1, 3 * pace, false}, {2, 0, false}} {
		var s lockStep
		now, found := time.Now(), false
		for range lockSteps + 1 {
			for range tc.window {
				found = s.sent(now, pace) || found
			}
			now = now.Add(time.Second) // however slow the bookies are
			for range tc.window {
				s.answered(now)
			}
			now = now.Add(tc.pause)
		}
		if found != tc.waits {
			t.Errorf("%+v: %t", tc, found)
		}
	}
}
