package catalog

import (
	"context"
	"maps"
	"strings"
	"sync"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/layout"
)

// scalableWatch knows which topics are scalable, and wakes those who wait for a record to change. They then read it themselves,
// so they never act on an older one than they have seen.
type scalableWatch struct {
	life        context.Context
	watch       metastore.Watch
	partitioned sync.Once
	mu          struct {
		sync.Mutex
		topics  map[naming.TopicName]ScalableState
		synced  bool
		waiting map[string]map[chan struct{}]struct{} // by the key or the prefix that they wait for
	}
}

// ScalableState is what a broker keeps in memory of each scalable topic.
type ScalableState struct {
	Active, Sealed int // segments
	Unfinished     bool
}

func newScalableWatch(life context.Context, watch metastore.Watch) *scalableWatch {
	w := &scalableWatch{life: life, watch: watch}
	w.mu.topics, w.mu.waiting = map[naming.TopicName]ScalableState{}, map[string]map[chan struct{}]struct{}{}
	return w
}

// scalableAt is the inverse of scalableKey.
func scalableAt(key string) (naming.TopicName, bool) {
	rest := strings.TrimPrefix(key, metadata.ScalablePrefix)
	cut := max(0, strings.LastIndexByte(rest, '/'))
	return topicAt(metadata.TopicsPrefix + rest[:cut] + "/" + naming.Persistent + rest[cut:])
}

// follow calls changed as Catalog.Follow does, since some policies do not apply to a topic that has become scalable.
func (w *scalableWatch) follow(changed func(keys []string)) {
	w.watch(w.life, metadata.ScalablePrefix, func(items []metadata.Item, synced bool) {
		switch keys, all := w.apply(items, synced); {
		case all:
			changed(nil)
		case len(keys) > 0:
			changed(keys)
		}
	})
}

func (w *scalableWatch) apply(items []metadata.Item, synced bool) (policyKeys []string, all bool) {
	states := make([]ScalableState, len(items))
	for i, item := range items {
		if r, err := layout.Decode(item.Value); err == nil {
			active := len(r.Active())
			states[i] = ScalableState{Active: active, Sealed: len(r.Segments) - active, Unfinished: r.Unfinished()}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, item := range items {
		name, ok := scalableAt(item.Key)
		if !ok {
			continue
		}
		_, known := w.mu.topics[name]
		w.mu.topics[name] = states[i]
		if item.Version == 0 {
			delete(w.mu.topics, name)
		}
		if !known || item.Version == 0 {
			policyKeys = append(policyKeys, policiesKey(name))
			w.wakeLocked(metadata.ScalableTopicPrefix(name.Tenant, name.NamespaceName().Local()))
		}
		w.wakeLocked(item.Key)
		w.wakeLocked(metadata.ScalablePrefix)
	}
	all = synced && !w.mu.synced
	w.mu.synced = w.mu.synced || synced
	return policyKeys, all
}

func (w *scalableWatch) wakeLocked(key string) {
	for woken := range w.mu.waiting[key] {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
}

func (w *scalableWatch) complete() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.synced
}

// Covers reports that a name is that of a scalable topic or of a part of one, as far as the watch has told. It does not block.
func (w *scalableWatch) Covers(name naming.TopicName) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, known := w.mu.topics[name.Partitioned()]
	return known || name.IsSegment()
}

// All returns the scalable topics of the cluster, as far as the watch has told.
func (w *scalableWatch) All() map[naming.TopicName]ScalableState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.mu.topics)
}

// ChangesOfTopic returns a channel that gets a value after a topic's record or its number of partitions has changed, until ctx
// ends.
func (w *scalableWatch) ChangesOfTopic(ctx context.Context, name naming.TopicName) <-chan struct{} {
	woken := w.changesOf(ctx, scalableKey(name), partitionedKey(name))
	w.partitioned.Do(func() {
		w.watch(w.life, metadata.PartitionedPrefix, func(items []metadata.Item, _ bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			for _, item := range items {
				w.wakeLocked(item.Key)
			}
		})
	})
	return woken
}

// ChangesOfList is ChangesOfTopic for the creation and deletion of a namespace's scalable topics.
func (w *scalableWatch) ChangesOfList(ctx context.Context, ns naming.NamespaceName) <-chan struct{} {
	return w.changesOf(ctx, metadata.ScalableTopicPrefix(ns.Tenant, ns.Local()))
}

// ChangesOfAll is ChangesOfTopic for all records.
func (w *scalableWatch) ChangesOfAll(ctx context.Context) <-chan struct{} {
	return w.changesOf(ctx, metadata.ScalablePrefix)
}

func (w *scalableWatch) changesOf(ctx context.Context, keys ...string) <-chan struct{} {
	woken := make(chan struct{}, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range keys {
		if w.mu.waiting[key] == nil {
			w.mu.waiting[key] = map[chan struct{}]struct{}{}
		}
		w.mu.waiting[key][woken] = struct{}{}
	}
	context.AfterFunc(ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, key := range keys {
			delete(w.mu.waiting[key], woken)
			if len(w.mu.waiting[key]) == 0 {
				delete(w.mu.waiting, key)
			}
		}
	})
	return woken
}
