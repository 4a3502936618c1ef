package catalog

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// TopicWatches follows the topics of the namespaces in which clients have watchers, once for each namespace.
//
//	watches of the metadata ─▶ topicSet ─wake─▶ namespaceWatch.run: what came and went ─▶ each TopicWatcher ─▶ its loop
type TopicWatches struct {
	life  context.Context
	watch metastore.Watch
	mu    struct {
		sync.Mutex
		byNamespace map[naming.NamespaceName]*namespaceWatch
	}
}

type namespaceWatch struct {
	stop     context.CancelFunc
	woken    chan struct{}
	watchers map[*TopicWatcher]struct{} // guarded by TopicWatches.mu
	mu       struct {
		sync.Mutex
		set    *topicSet
		synced map[string]bool // by prefix
	}
}

// TopicWatcher is a client's interest in the topics that match a pattern. Its functions are called on the goroutine of its
// namespace, begin first and once.
type TopicWatcher struct {
	Namespace naming.NamespaceName
	Pattern   TopicPattern
	Begin     func(names []string)
	Update    func(names, added, removed []string)

	begun bool
	names []string
}

// updatePause gathers changes, so that thousands of new topics cost a few updates a second.
const updatePause = 100 * time.Millisecond

func newTopicWatches(life context.Context, watch metastore.Watch) *TopicWatches {
	ws := &TopicWatches{life: life, watch: watch}
	ws.mu.byNamespace = map[naming.NamespaceName]*namespaceWatch{}
	return ws
}

// Add starts a watcher.
func (ws *TopicWatches) Add(w *TopicWatcher) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	n := ws.mu.byNamespace[w.Namespace]
	if n == nil {
		ctx, stop := context.WithCancel(ws.life)
		n = &namespaceWatch{stop: stop, woken: make(chan struct{}, 1), watchers: map[*TopicWatcher]struct{}{}}
		n.mu.set, n.mu.synced = newTopicSet(w.Namespace), map[string]bool{}
		ws.mu.byNamespace[w.Namespace] = n
		go n.run(ctx, ws)
	}
	n.watchers[w] = struct{}{}
	n.wake()
}

// Remove ends a watcher that add has started.
func (ws *TopicWatches) Remove(w *TopicWatcher) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	n := ws.mu.byNamespace[w.Namespace]
	delete(n.watchers, w)
	if len(n.watchers) == 0 {
		n.stop()
		delete(ws.mu.byNamespace, w.Namespace)
	}
}

func (ws *TopicWatches) watchersOf(n *namespaceWatch) []*TopicWatcher {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return slices.Collect(maps.Keys(n.watchers))
}

func (n *namespaceWatch) wake() {
	select {
	case n.woken <- struct{}{}:
	default:
	}
}

func (n *namespaceWatch) changed(prefix string, items []metadata.Item, synced bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if changed := n.mu.set.apply(items); setOrDelete(n.mu.synced, prefix, synced) || changed {
		n.wake()
	}
}

// names returns the topics, once the watches have delivered all.
func (n *namespaceWatch) names() (_ []string, complete bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.mu.synced) < len(n.mu.set.prefixes()) {
		return nil, false
	}
	return n.mu.set.names(), true
}

func (n *namespaceWatch) run(ctx context.Context, ws *TopicWatches) {
	for _, prefix := range n.mu.set.prefixes() {
		ws.watch(ctx, prefix, func(items []metadata.Item, synced bool) { n.changed(prefix, items, synced) })
	}
	var before []string
	for jobs.Receive(ctx, n.woken) {
		names, complete := n.names()
		if !complete {
			continue
		}
		added, removed := without(names, before), without(before, names)
		for _, w := range ws.watchersOf(n) {
			w.deliver(names, added, removed)
		}
		before = names
		jobs.Receive(ctx, time.After(updatePause))
	}
}

// deliver passes on what matches.
func (w *TopicWatcher) deliver(names, added, removed []string) {
	if !w.begun {
		w.begun, w.names = true, w.Pattern.Filter(names)
		w.Begin(w.names)
		return
	}
	if added, removed = w.Pattern.Filter(added), w.Pattern.Filter(removed); len(added)+len(removed) > 0 {
		w.names = append(without(w.names, removed), added...)
		slices.Sort(w.names)
		w.Update(w.names, added, removed)
	}
}

// without returns the names that are not among the sorted others.
func without(names, others []string) (rest []string) {
	for _, name := range names {
		if _, found := slices.BinarySearch(others, name); !found {
			rest = append(rest, name)
		}
	}
	return rest
}
