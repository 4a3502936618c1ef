package restore

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/topics/topic"
)

// wholeTopic is what a backup has under the name of a topic without a partition's suffix. It may be only policies or a schema.
type wholeTopic struct {
	from, to   naming.TopicName
	partitions []naming.TopicName // that have a list; the topic itself if it is not partitioned
}

func partitionedKey(n naming.TopicName) string {
	return metadata.PartitionedKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Local)
}

func policiesKey(n naming.TopicName) string {
	return metadata.TopicPoliciesKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Local)
}

func scalableKey(n naming.TopicName) string {
	return metadata.ScalableKey(n.Tenant, n.NamespaceName().Local(), n.Local)
}

// scalableRecord returns the backup's record of a scalable topic, or nil.
func (p *planner) scalableRecord(n naming.TopicName) []byte {
	if !n.IsPersistent() {
		return nil
	}
	return p.Manifest.Records[scalableKey(n)]
}

// nameIn returns the topic that a key of a list, of partitions, of segments, of policies or of a schema is about.
func nameIn(key string) (naming.TopicName, bool) {
	for _, prefix := range []string{metadata.SchemasPrefix, metadata.ScalablePrefix} {
		if parts, ok := partsOf(key, prefix, 3); ok {
			name, err := topicOf(path{parts[0], parts[1], naming.Persistent, parts[2]})
			return name, err == nil
		}
	}
	for _, prefix := range []string{metadata.TopicsPrefix, metadata.PartitionedPrefix, metadata.TopicPoliciesPrefix} {
		if parts, ok := partsOf(key, prefix, 4); ok {
			name, err := topicOf(parts)
			return name, err == nil
		}
	}
	return naming.TopicName{}, false
}

func (p *planner) topicsInScope() ([]*wholeTopic, error) {
	var all []*wholeTopic
	byName := map[naming.TopicName]*wholeTopic{}
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(p.Manifest.Lists)), p.keys) {
		name, ok := nameIn(key)
		if !ok {
			continue
		}
		whole := name.Partitioned()
		to, inScope := p.scope.renameTopic(whole)
		if !inScope {
			continue
		}
		if byName[whole] == nil {
			byName[whole] = &wholeTopic{from: whole, to: to}
			all = append(all, byName[whole])
			p.namespaces[metadata.NamespaceKey(whole.Tenant, whole.NamespaceName().Local())] = true
		}
		if p.Manifest.Lists[key] != nil {
			byName[whole].partitions = append(byName[whole].partitions, name)
		}
	}
	for _, from := range p.packagesInScope() {
		p.namespaces[metadata.NamespaceKey(from[0], from[1])] = true
	}
	if !p.scope.whole() && !p.hasScope(all) {
		return nil, fmt.Errorf("%w: %s", ErrNothing, p.Only)
	}
	return all, nil
}

func (p *planner) hasScope(topics []*wholeTopic) bool {
	stored := len(p.packagesInScope()) > 0 || slices.ContainsFunc(topics, func(t *wholeTopic) bool {
		return len(t.partitions) > 0 || p.Manifest.Records[partitionedKey(t.from)] != nil || p.scalableRecord(t.from) != nil
	})
	switch from := p.scope.from; len(from) {
	case 1:
		return stored || tenantExists(p.Manifest.Records[metadata.TenantKey(from[0])]) ||
			len(p.below(metadata.NamespacePrefix(from[0]))) > 0
	case 2:
		return stored || namespaceExists(fieldsOf(p.Manifest.Records[metadata.NamespaceKey(from[0], from[1])]))
	}
	return stored
}

// state is how far the cluster has a topic.
type state int

const (
	absent   state = iota
	restored       // some of its partitions have come from this backup
	occupied       // it has another topic of that name
)

func (p *planner) statesOfTopics() map[naming.TopicName]state {
	states := map[naming.TopicName]state{}
	for key := range p.Cluster {
		if name, ok := nameIn(key); ok && strings.HasPrefix(key, metadata.TopicsPrefix) {
			found := occupied
			if p.isRestored(key) {
				found = restored
			}
			states[name.Partitioned()] = max(states[name.Partitioned()], found)
		}
	}
	return states
}

func (p *planner) addTopics(topics []*wholeTopic) error {
	var skipped []string
	for _, t := range topics {
		switch {
		case !p.isOccupied(t, p.states[t.to]):
			if err := p.addTopic(t, p.states[t.to]); err != nil {
				return fmt.Errorf("%s: %w", t.from, err)
			}
		case p.SkipExisting:
			skipped = append(skipped, t.to.String())
		case !p.scope.whole() || t.to.Tenant != systemTenant:
			p.inTheWay = append(p.inTheWay, t.to.String())
		}
	}
	if len(skipped) > 0 {
		p.Notes = append(p.Notes, "These topics exist, and were left as they are: "+some(skipped)+".")
	}
	return nil
}

// isOccupied takes a partitioned topic that has no partition stored for the backup's, if that has none either.
func (p *planner) isOccupied(t *wholeTopic, s state) bool {
	have := p.Cluster[partitionedKey(t.to)]
	if scalable := p.Cluster[scalableKey(t.to)]; scalable.Version != 0 && t.to.IsPersistent() && s == absent {
		return len(t.partitions) > 0 || !bytes.Equal(scalable.Value, p.scalableRecord(t.from))
	}
	if s == absent && have.Version != 0 && p.scalableRecord(t.from) != nil {
		return true
	}
	if s != absent || have.Version == 0 {
		return s == occupied
	}
	want := fieldsOf(p.Manifest.Records[partitionedKey(t.from)])
	return len(t.partitions) > 0 || !bytes.Equal(fieldsOf(have.Value)["partitions"], want["partitions"])
}

// addTopic writes the schema and the policies before any partition can be opened.
func (p *planner) addTopic(t *wholeTopic, s state) error {
	scalable := p.scalableRecord(t.from)
	if scalable != nil {
		if err := t.to.CheckScalable(); err != nil {
			return fmt.Errorf("%w: %w", ErrBadScope, err)
		}
		if p.Cluster[scalableKey(t.to)].Version != 0 { // it is written last, and segments may have been pruned since
			p.before = append(p.before, t.to.AsScalable())
			return nil
		}
	}
	if s == absent {
		p.noteRestored(t)
		p.addSchema(t)
		if record := p.Manifest.Records[policiesKey(t.from)]; record != nil {
			p.put(policiesKey(t.to), p.adaptRecord(p.limitTopic(fieldsOf(record), t)))
		} else if p.Cluster[policiesKey(t.to)].Version != 0 {
			p.write(policiesKey(t.to), metadata.Delete(policiesKey(t.to)))
		}
	}
	record := fieldsOf(p.Manifest.Records[partitionedKey(t.from)])
	id := catalog.TopicInfo{Name: t.from}
	for _, partition := range t.partitions {
		if to, _ := p.scope.renameTopic(partition); s == restored && !p.isRestored(topic.Key(to)) {
			p.noteRestored(t) // it may have been denied to somebody since the restore was cut short
		}
		if partition.Partition < 0 {
			id.CreatedAt = p.Manifest.Lists[topic.Key(partition)].CreatedAt
		}
		if err := p.addPartition(partition); err != nil {
			return err
		}
	}
	if err := p.addUnusedPartitions(t, int(record.number("partitions"))); err != nil {
		return err
	}
	if len(record) > 0 {
		id.CreatedAt = record.number("createdAt")
		p.addPartitioned(t.to, record)
	}
	if scalable != nil { // last, because a segment that the record has is created empty if it is not stored
		p.put(scalableKey(t.to), scalable)
	}
	p.Topics[id.ID()] = t.to
	return nil
}

// addUnusedPartitions stores those that the backup has no list of, since they may have got records afterwards.
func (p *planner) addUnusedPartitions(t *wholeTopic, partitions int) error {
	for i := 0; i < partitions && t.from.IsPersistent(); i++ {
		key := topic.Key(t.to.WithPartition(i))
		if p.Manifest.Lists[topic.Key(t.from.WithPartition(i))] != nil || p.Cluster[key].Version != 0 {
			continue
		}
		ops, err := p.partitionOps(key, &ledgerlist.Info{CreatedAt: p.Now.UnixMilli()}, t.from != t.to)
		if err != nil {
			return err
		}
		p.write(key, ops...)
	}
	return nil
}

// partitionOps is listOps for the list of a topic.
func (p *planner) partitionOps(key string, list *ledgerlist.Info, renamed bool) ([]metadata.Operation, error) {
	list.Restored = cmp.Or(list.Restored, &ledgerlist.Restored{})
	list.Restored.Renamed = renamed
	p.leaveGap(key, list)
	return p.listOps(key, list)
}

// addPartitioned gives a topic that comes back alone a new id. The groups of a running cluster may still have offsets under the
// old one that are ahead of the backup.
func (p *planner) addPartitioned(to naming.TopicName, record fields) {
	delete(record, "deletingUntil")
	if !p.scope.whole() {
		record.set("createdAt", p.Now.UnixMilli())
	}
	if key := partitionedKey(to); p.Cluster[key].Version == 0 {
		p.put(key, record.encode())
	}
}

func (p *planner) addPartition(from naming.TopicName) error {
	to, _ := p.scope.renameTopic(from)
	fromKey, toKey := topic.Key(from), topic.Key(to)
	if p.isRestored(toKey) {
		p.before = append(p.before, to.String())
		return nil
	}
	var ops []metadata.Operation
	for _, key := range p.below(metadata.CursorPrefix(fromKey)) {
		item := metadata.Item{Key: key, Value: p.Manifest.Records[key]}
		if cursor.IsReplicators(item) && !p.WithReplication {
			p.replicated = true
			continue
		}
		p.addShareConfigs(item)
		name, _ := metadata.CursorName(key)
		p.rights.subscriptions[name] = true
		ops = append(ops, metadata.Put(metadata.CursorKey(toKey, name), item.Value))
	}
	if snapshot := p.Manifest.Records[metadata.DedupKey(fromKey)]; snapshot != nil {
		ops = append(ops, metadata.Put(metadata.DedupKey(toKey), snapshot))
	}
	list := p.Manifest.Lists[fromKey]
	if !p.scope.whole() {
		list.CreatedAt = p.Now.UnixMilli()
	}
	listOps, err := p.partitionOps(toKey, list, from != to)
	p.Partitions = append(p.Partitions, to)
	p.write(toKey, append(ops, listOps...)...)
	return err
}
