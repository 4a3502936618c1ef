package roster

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Records is a copy of the records of all brokers. The zero value is empty. Any goroutine may use it.
type Records struct {
	mu struct {
		sync.Mutex
		byKey  map[string]record
		synced bool
	}
}

// Follow keeps the copy current until ctx ends. It does not block.
func (r *Records) Follow(ctx context.Context, meta *metastore.Store) {
	meta.Watch(ctx, metadata.RosterPrefix, r.changed)
}

func (r *Records) changed(items []metadata.Item, synced bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.byKey == nil {
		r.mu.byKey = map[string]record{}
	}
	r.mu.synced = r.mu.synced || synced
	for _, item := range items {
		delete(r.mu.byKey, item.Key)
		if rec, ok := decode(item); ok {
			r.mu.byKey[item.Key] = rec
		}
	}
}

func (r *Records) all() (_ map[string]record, synced bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.mu.byKey), r.mu.synced
}

// Synced reports that the copy has had all records.
func (r *Records) Synced() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.synced
}

// Absences returns, by the id of each remembered broker, how long ago it has left or was first missed. That is 0 for one that is
// alive, or has gone just now.
func (r *Records) Absences() map[string]time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	byID := make(map[string]time.Duration, len(r.mu.byKey))
	for _, rec := range r.mu.byKey {
		byID[rec.ID] = 0
		if since := cmp.Or(rec.LeftAt, rec.MissedAt); since != 0 {
			byID[rec.ID] = time.Since(time.UnixMilli(since))
		}
	}
	return byID
}
