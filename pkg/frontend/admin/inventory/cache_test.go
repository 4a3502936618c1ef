package inventory

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

func slowCache(takes time.Duration, made *atomic.Int64) *cache {
	return &cache{take: func() *Snapshot {
		s := &Snapshot{AsOf: time.Now().UnixMilli(), items: 7000}
		made.Add(1)
		time.Sleep(takes)
		return s
	}}
}

func TestManyPollersShareFewSnapshots(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var made atomic.Int64
		var pollers sync.WaitGroup
		c := slowCache(100*time.Millisecond, &made)
		for range 20 {
			pollers.Go(func() {
				for range 100 {
					_, _ = c.get(t.Context(), false)
					time.Sleep(time.Second)
				}
			})
		}
		pollers.Wait()
		if made.Load() < 9 || made.Load() > 10 {
			t.Errorf("%d snapshots in 100 seconds", made.Load())
		}
	})
}

func TestAPollTakesTheOldSnapshotAndFreshWaitsForALaterOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := slowCache(5*time.Second, new(atomic.Int64))
		first, _ := c.get(t.Context(), false)
		time.Sleep(time.Minute)
		if polled, _ := c.get(t.Context(), false); polled != first {
			t.Error("a poll has waited for a slow snapshot")
		}
		asked := time.Now().UnixMilli()
		if fresh, _ := c.get(t.Context(), true); fresh.AsOf < asked {
			t.Error("a fresh snapshot was begun before it was asked for")
		}
	})
}
