package jobs

import (
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Goroutines that start while the end comes are either waited for or refused.
func TestLifetimeAwaitsWhatItStarted(t *testing.T) {
	for range 100 {
		var l Group
		var callers sync.WaitGroup
		ran := make(chan struct{}, 8)
		started := make(chan bool, 8)
		for range 8 {
			callers.Go(func() { started <- l.Go(func() { ran <- struct{}{} }) })
		}
		l.Finish()
		done := len(ran)
		callers.Wait()
		want := 0
		for range 8 {
			if <-started {
				want++
			}
		}
		if done != want || len(ran) != done {
			t.Fatalf("%d ran before the end, %d were started", done, want)
		}
		if l.Go(func() {}) {
			t.Fatal("started after the end")
		}
	}
}
