package kafka

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
)

// leaders are the owners of the bundles that one request is about.
type leaders struct {
	bundles map[naming.NamespaceName]catalog.Boundaries
	owners  map[bundleKey]*node // nil: not known
}

type bundleKey struct {
	namespace naming.NamespaceName
	hashes    catalog.Range
}

func (l leaders) bundleOf(name naming.TopicName) (bundleKey, bool) {
	ns := name.NamespaceName()
	if all := l.bundles[ns]; all != nil {
		return bundleKey{ns, all.Of(name.String())}, true
	}
	return bundleKey{}, false
}

func (l leaders) of(name naming.TopicName) (node, bool) {
	if key, _ := l.bundleOf(name); l.owners[key] != nil {
		return *l.owners[key], true
	}
	return node{}, false
}

// leadersOf looks up each bundle once, however many partitions it has.
func (f *Frontend) leadersOf(ctx context.Context, topics []namedTopic, live map[string]node) leaders {
	l := leaders{map[naming.NamespaceName]catalog.Boundaries{}, map[bundleKey]*node{}}
	for _, t := range topics {
		if t.err != nil {
			continue
		}
		if ns := t.info.Name.NamespaceName(); l.bundles[ns] == nil {
			l.bundles[ns], _ = f.core.Catalog.Namespaces.StoredBundles(ctx, ns) // without them no leader is known
		}
		for i := range int32(partitionCount(t.info)) {
			name, _ := partitionName(t.info, i)
			if key, ok := l.bundleOf(name); ok {
				l.owners[key] = nil
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	keys := slices.Collect(maps.Keys(l.owners))
	found := make([]*node, len(keys))
	jobs.All(len(keys), func(i int) {
		at, err := f.core.Owners.Lookups.LocateBundle(ctx, keys[i].namespace, keys[i].hashes, false)
		if n, ok := live[at.Service().Any()]; ok && err == nil {
			found[i] = &n
		}
	})
	for i, key := range keys {
		l.owners[key] = found[i]
	}
	return l
}

// leaderRacksFor is how long the racks of a topic's leaders are used before they are looked up again.
const leaderRacksFor = 30 * time.Second

// leaderRacks keeps each heartbeat from looking up the leaders of its partitions. Any goroutine.
type leaderRacks struct {
	mu      sync.Mutex
	byTopic group.LeaderRacks
	since   time.Time
}

// known returns the racks of those topics that were looked up lately, and the other topics.
func (l *leaderRacks) known(topics []group.Topic) (racks group.LeaderRacks, missing []group.Topic) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) > leaderRacksFor {
		l.byTopic, l.since = group.LeaderRacks{}, time.Now()
	}
	racks = group.LeaderRacks{}
	for _, t := range topics {
		if found := l.byTopic[t.ID]; len(found) == int(t.Partitions) {
			racks[t.ID] = found
		} else {
			missing = append(missing, t)
		}
	}
	return racks, missing
}

func (l *leaderRacks) add(id group.TopicID, racks []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byTopic[id] = racks
}

// leaderRacksOf returns nil if this broker has no rack.
func (c *client) leaderRacksOf(ctx context.Context, topics []group.Topic) group.LeaderRacks {
	f := c.front
	if f.core.Options.Rack == "" {
		return nil
	}
	racks, missing := f.leaderRacks.known(topics)
	if len(missing) == 0 {
		return racks
	}
	ctx, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	named := make([]namedTopic, len(missing))
	jobs.All(len(missing), func(i int) {
		name, _ := naming.ParseTopicName(missing[i].Name) // a bad one is not found
		named[i].info, named[i].err = f.core.Catalog.Describe(ctx, name)
	})
	leaders := f.leadersOf(ctx, named, f.nodes.live(ctx, c.listener))
	for i, t := range missing {
		racks[t.ID] = make([]string, t.Partitions)
		for index := range t.Partitions {
			name, _ := partitionName(named[i].info, index)
			leader, _ := leaders.of(name)
			racks[t.ID][index] = leader.rack
		}
		f.leaderRacks.add(t.ID, racks[t.ID])
	}
	return racks
}
