package daemon

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// switches returns when a process with a load, in cores by time, changes its processors. The first change is to one.
func switches(t *testing.T, during time.Duration, crowded bool, load func(time.Duration) float64) (at []time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), during)
		defer cancel()
		began, used := time.Now(), time.Duration(0)
		followLoad(ctx, func() time.Duration {
			used += time.Duration(load(time.Since(began)) * float64(loadWindow))
			return used
		}, func() bool { return crowded }, func(one bool) {
			if at = append(at, time.Since(began)); one != (len(at)%2 == 1) {
				t.Errorf("change %d: one processor: %t", len(at), one)
			}
		})
	})
	return at
}

// bursts is a full core for the last second of each period, and little else.
func bursts(period time.Duration) func(time.Duration) float64 {
	return func(at time.Duration) float64 {
		if at%period > period-time.Second {
			return 1
		}
		return 0.3
	}
}

func TestProcessorsFollowTheLoad(t *testing.T) {
	if at := switches(t, time.Minute, false, func(time.Duration) float64 { return 3 }); len(at) != 0 {
		t.Errorf("a busy process changes at %v", at)
	}
	if at := switches(t, 2*leastCalm, true, bursts(time.Hour)); !slices.Equal(at, []time.Duration{
		leastCalm, leastCalm + mostCrowded*loadWindow,
	}) {
		t.Errorf("a process that gets less CPU time than it needs changes at %v", at)
	}
	const rare = 10 * time.Minute
	want := []time.Duration{leastCalm, rare - time.Second + loadWindow, rare - loadWindow + leastCalm}
	if at := switches(t, rare+time.Minute, false, bursts(rare)); !slices.Equal(at, want) {
		t.Errorf("one burst: changes at %v, want %v", at, want)
	}
	if at := switches(t, time.Hour, false, bursts(time.Minute)); len(at)%2 != 0 || at[len(at)-1] > rare {
		t.Errorf("a burst each minute must end with all processors for good: %v", at)
	}
}

func TestProcessorsAreGivenBack(t *testing.T) {
	runtime.SetDefaultGOMAXPROCS()
	all := runtime.GOMAXPROCS(0)
	if runtime.GOOS != "linux" {
		t.Skip("the load may be unknown")
	}
	for _, tc := range []struct {
		adaptive bool
		variable string
		want     int
	}{{true, "", 1}, {false, "", all}, {true, "7", all}} {
		t.Setenv("GOMAXPROCS", tc.variable)
		synctest.Test(t, func(t *testing.T) {
			stop := Processors{tc.adaptive}.Adapt()
			<-time.After(time.Minute)
			idle := runtime.GOMAXPROCS(0)
			stop()
			if idle != tc.want || runtime.GOMAXPROCS(0) != all {
				t.Errorf("%+v: %d processors when idle, %d of %d afterwards", tc, idle, runtime.GOMAXPROCS(0), all)
			}
		})
	}
}
