package sweep

import (
	"context"

	"geminga/pkg/messaging/topic"
)

// describeForGroups finds out what the closed topics with Kafka's groups belong to, since offsets are kept by the identity of the
// whole topic. After an error the next round asks again.
func (w *Sweeper) describeForGroups(ctx context.Context) {
	for _, t := range w.Closed() {
		if t.whole.Load() != nil || !w.topics.HasGroups(t.Name) {
			continue
		}
		if whole, err := w.catalog.Describe(ctx, t.Name.Partitioned()); err == nil {
			t.whole.Store(&whole)
		}
	}
}

// AddGroups adds Kafka's groups with their lag to the stats of a closed topic. Any goroutine.
func (w *Sweeper) AddGroups(st *topic.Stats, t *ClosedTopic) {
	if whole := t.whole.Load(); whole != nil && t.Summary != nil {
		st.EndOffset = t.Summary.EndOffset
		w.topics.AddGroups(st, t.Name, whole)
	}
}
