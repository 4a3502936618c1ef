package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math/bits"
	"regexp"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// topicSet is the persistent topics of a namespace, put together from the records below its two prefixes.
type topicSet struct {
	template                        naming.TopicName // any topic of the namespace
	storedPrefix, partitionedPrefix string

	stored     map[string]bool // by local name
	partitions map[string]int
}

func newTopicSet(ns naming.NamespaceName) *topicSet {
	return &topicSet{
		template:          naming.TopicName{Domain: naming.Persistent, Tenant: ns.Tenant, Cluster: ns.Cluster, Namespace: ns.Namespace},
		storedPrefix:      metadata.TopicPrefix(ns.Tenant, ns.Local(), naming.Persistent),
		partitionedPrefix: metadata.PartitionedTopicPrefix(ns.Tenant, ns.Local(), naming.Persistent),
		stored:            map[string]bool{}, partitions: map[string]int{},
	}
}

func (s *topicSet) prefixes() []string { return []string{s.storedPrefix, s.partitionedPrefix} }

// apply takes changed and deleted records, and reports whether the names may have changed.
func (s *topicSet) apply(items []metadata.Item) (changed bool) {
	for _, item := range items {
		local, ok := metadata.Unescape(item.Key[strings.LastIndexByte(item.Key, '/')+1:])
		switch {
		case !ok:
		case strings.HasPrefix(item.Key, s.storedPrefix):
			changed = setOrDelete(s.stored, local, item.Version != 0) || changed
		default:
			var p partitioned
			_ = json.Unmarshal(item.Value, &p) // a record that is deleted or damaged names no partitions
			changed = setOrDelete(s.partitions, local, int(p.Partitions)) || changed
		}
	}
	return changed
}

// setOrDelete keeps zero values out of a map, and reports whether the value is another than before.
func setOrDelete[V comparable](m map[string]V, key string, value V) bool {
	var zero V
	before := m[key]
	m[key] = value
	if value == zero {
		delete(m, key)
	}
	return before != value
}

// names returns the full names, sorted; partitions one by one, used or not.
func (s *topicSet) names() []string {
	names := make([]string, 0, len(s.stored))
	for local := range s.stored {
		names = append(names, s.template.WithLocal(local).String())
	}
	for local, n := range s.partitions {
		for i := range n {
			names = append(names, s.template.WithLocal(local).WithPartition(i).String())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TopicLists lists the topics of a namespace.
type TopicLists struct {
	meta       *metastore.Store
	opts       *Options
	namespaces *Namespaces
}

// NamespaceTopics returns the full names of the persistent topics of a namespace, served here or not; partitions one by
// one. ErrNoNamespace says that nobody has made or used the namespace.
func (tl *TopicLists) NamespaceTopics(ctx context.Context, ns naming.NamespaceName) ([]string, error) {
	names, err := tl.namespaces.PersistentTopics(ctx, ns)
	if err == nil && len(names) == 0 {
		_, err = tl.namespaces.existingNamespace(ctx, ns)
	}
	return names, err
}

// PartitionedTopics returns the full names of the partitioned topics of a namespace: the persistent ones, sorted, then the
// others.
func (tl *TopicLists) PartitionedTopics(ctx context.Context, ns naming.NamespaceName) (names []string, err error) {
	set := newTopicSet(ns)
	items, err := tl.meta.List(ctx, set.partitionedPrefix)
	if err == nil && len(items) == 0 {
		_, err = tl.namespaces.existingNamespace(ctx, ns)
	}
	set.apply(items)
	for _, local := range slices.Sorted(maps.Keys(set.partitions)) {
		names = append(names, set.template.WithLocal(local).String())
	}
	if err != nil {
		return nil, err
	}
	others, err := tl.namespaces.nonPersistentPartitioned(ctx, ns)
	return append(names, others...), err
}

// NonPersistentTopics returns those of a namespace that have policies or are open on any broker, sorted.
func (tl *TopicLists) NonPersistentTopics(ctx context.Context, ns naming.NamespaceName) []string {
	return sortedSet(slices.Concat(tl.NonPersistentTopicsHere(ns), tl.opts.LoadedElsewhere(ctx, ns),
		tl.nonPersistentWithPolicies(ctx, ns)))
}

// StoredTopics calls visit for the persistent topics and the segments of a namespace that have a list of ledgers, with that list.
func (tl *TopicLists) StoredTopics(ctx context.Context, ns naming.NamespaceName, visit func(naming.TopicName, []byte)) error {
	items, err := tl.meta.List(ctx, metadata.NamespaceTopicsPrefix(ns.Tenant, ns.Local()))
	for _, item := range items {
		if name, ok := topicAt(item.Key); ok {
			visit(name, item.Value)
		}
	}
	return err
}

func (tl *TopicLists) nonPersistentWithPolicies(ctx context.Context, ns naming.NamespaceName) (names []string) {
	prefix := metadata.NamespaceTopicPoliciesPrefix(ns.Tenant, ns.Local()) + metadata.Escape(naming.NonPersistent) + "/"
	items, err := tl.meta.List(ctx, prefix)
	if len(items) == 0 {
		return nil
	}
	partitioned, unlisted := tl.namespaces.nonPersistentPartitioned(ctx, ns)
	if cmp.Or(err, unlisted) != nil {
		return nil
	}
	for _, item := range items {
		names = append(names, naming.NonPersistent+"://"+ns.String()+"/"+nameBelow(prefix, item))
	}
	return without(names, sortedSet(partitioned))
}

// NonPersistentTopicsHere returns those of a namespace that are open on this broker, sorted.
func (tl *TopicLists) NonPersistentTopicsHere(ns naming.NamespaceName) []string {
	prefix := naming.NonPersistent + "://" + ns.String() + "/"
	return slices.DeleteFunc(tl.opts.Loaded(), func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

const maxPattern = 4096 // bytes

// ErrBadPattern says that a pattern is too long, or no regular expression of Go.
var ErrBadPattern = errors.New("the broker cannot apply this pattern of topics")

// TopicPattern matches all of tenant/namespace/topic, without the domain and without a partition's suffix.
type TopicPattern struct{ re *regexp.Regexp }

// CompilePattern reads a pattern as Pulsar's clients send it.
func CompilePattern(pattern string) (TopicPattern, error) {
	if len(pattern) > maxPattern {
		return TopicPattern{}, fmt.Errorf("%w: it is longer than %d bytes", ErrBadPattern, maxPattern)
	}
	if domain, rest, ok := strings.Cut(pattern, "://"); ok {
		pattern = rest
		if strings.HasPrefix(domain, `\Q`) { // Java's Pattern.quote of a full name
			pattern = `\Q` + rest
		}
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return TopicPattern{}, fmt.Errorf("%w: %w", ErrBadPattern, err)
	}
	re.Longest()
	return TopicPattern{re}, nil
}

// Filter returns the full names that match.
func (p TopicPattern) Filter(names []string) (matching []string) {
	for _, name := range names {
		_, path, _ := strings.Cut(name, "://")
		path = naming.TopicName{}.WithLocal(path).Partitioned().Local
		if at := p.re.FindStringIndex(path); at != nil && at[1]-at[0] == len(path) {
			matching = append(matching, name)
		}
	}
	return matching
}

// ListHash is what clients compute of the sorted names to tell whether a list has changed.
func ListHash(names []string) string {
	sum := crc32.Checksum([]byte(strings.Join(names, ",")), crc32.MakeTable(crc32.Castagnoli))
	return fmt.Sprintf("%08x", bits.ReverseBytes32(sum))
}
