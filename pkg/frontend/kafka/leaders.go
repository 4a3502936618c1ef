package kafka

import (
	"context"
	"maps"
	"slices"

	"geminga/pkg/broker/catalog"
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
