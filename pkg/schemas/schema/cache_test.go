package schema

import (
	"runtime"
	"sync"
	"testing"
)

func TestCacheLoadsOnceAndDropsTheOldest(t *testing.T) {
	c, loaded := NewCache[rune, rune](2*entryOverhead), ""
	for _, key := range "abacab" {
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				got, err := c.Get(t.Context(), key, func() (rune, int, error) {
					runtime.Gosched()
					loaded += string(key)
					return key, 0, nil
				})
				if got != key || err != nil {
					t.Error(got, err)
				}
			})
		}
		wg.Wait()
	}
	if loaded != "abcb" || len(c.loading.queues) != 0 {
		t.Errorf("loaded %s, %d locks are left", loaded, len(c.loading.queues))
	}
}
