package bookieclient

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
)

// Ids that are asked for while a draw is under way come in the next one, each once and above all that there were.
func TestLedgerIDsAreDrawnTogether(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 1, 1)
		c := f.client(t, func(o *Options) { o.CallTimeout, o.TryTimeout = time.Minute, time.Minute })
		ready(t, c, 1)
		before, err := c.ids.next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var draws atomic.Int64
		goOn := make(chan struct{})
		f.setHooks(hooks{commit: func(*fakeBookie) act {
			if draws.Add(1) == 1 {
				<-goOn
			}
			return doIt
		}})

		const callers = 100
		var (
			all sync.WaitGroup
			ids = make([]ledger.ID, callers)
		)
		ask := func(i int) {
			all.Go(func() {
				id, err := c.ids.next(t.Context())
				if err != nil {
					t.Error(err)
				}
				ids[i] = id
			})
		}
		until := func(what string, done func() bool) {
			t.Helper()
			for deadline := time.Now().Add(time.Minute); !done(); <-time.After(time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatal("not within a minute: " + what)
				}
			}
		}
		ask(0)
		until("the first draw", func() bool { return draws.Load() == 1 })
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := c.ids.next(ended); err == nil {
			t.Error("a call that is over got an id")
		}
		for i := 1; i < callers; i++ {
			ask(i)
		}
		until("all wait", func() bool {
			c.ids.mu.Lock()
			defer c.ids.mu.Unlock()
			return len(c.ids.waiting) == callers
		})
		close(goOn)
		all.Wait()

		seen := map[ledger.ID]bool{}
		for _, id := range ids {
			if id <= before || seen[id] {
				t.Errorf("id %d after %d, or for the second time", id, before)
			}
			seen[id] = true
		}
		if n := draws.Load(); n != 2 {
			t.Errorf("%d draws for %d ids", n, callers)
		}
		if id, err := c.ids.next(t.Context()); err != nil || seen[id] {
			t.Errorf("id %d, %v", id, err)
		}
	})
}
