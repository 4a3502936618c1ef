package kafka

import (
	"context"
	"sync"

	"geminga/pkg/sys/jobs"
)

// trimWatchers ends the waits of nearby brokers at a partition whose records have been deleted. Such a wait lasts for many Fetch
// requests, which would all report the old start. librdkafka seeks to the beginning by that, and skips to the end if it is out of
// range. Any goroutine.
type trimWatchers struct {
	mu          sync.Mutex
	byPartition map[string]map[chan struct{}]bool
}

// watch has trimmed signalled after each deletion until ctx ends.
func (w *trimWatchers) watch(ctx context.Context, partition string, trimmed chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byPartition == nil {
		w.byPartition = map[string]map[chan struct{}]bool{}
	}
	if w.byPartition[partition] == nil {
		w.byPartition[partition] = map[chan struct{}]bool{}
	}
	w.byPartition[partition][trimmed] = true
	context.AfterFunc(ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.byPartition[partition], trimmed)
		if len(w.byPartition[partition]) == 0 {
			delete(w.byPartition, partition)
		}
	})
}

func (w *trimWatchers) tell(partition string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for trimmed := range w.byPartition[partition] {
		jobs.Signal(trimmed)
	}
}
