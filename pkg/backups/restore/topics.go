package restore

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// wholeTopic is what a backup has under the name of a topic without a partition's suffix. It may be only policies or a schema.
type wholeTopic struct {
	from, to   naming.TopicName
	partitions []naming.TopicName // that have a list; the topic itself if it is not partitioned
}

func partitionedKey(n naming.TopicName) string {
	return metadata.PartitionedKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Local)
}

func listKey(n naming.TopicName) string {
	return metadata.TopicKey(n.Tenant, n.NamespaceName().Local(), n.Domain, n.Local)
}

func scalableKey(n naming.TopicName) string {
	return metadata.ScalableKey(n.Tenant, n.NamespaceName().Local(), n.Local)
}

// scalableRecord returns the backup's record of a scalable topic, or nil.
func (p *planner) scalableRecord(n naming.TopicName) []byte {
	if !n.IsPersistent() {
		return nil
	}
	return p.Source.Records[scalableKey(n)]
}

// createdNow makes a scalable topic a new one to the brokers and clients that still know it from before its deletion. They then
// forget which segments were drained, and accept its epochs, which begin at this time.
func (p *planner) createdNow(scalable []byte) []byte {
	record := keyspace.FieldsOf(scalable)
	record.Set("createdAt", p.Now.UnixMilli())
	return record.Encode()
}

// findTopics sets topics and Namespaces, and refuses a scope in which the backup has nothing.
func (p *planner) findTopics() error {
	var all []*wholeTopic
	byName := map[naming.TopicName]*wholeTopic{}
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(p.Source.Lists)), p.Below("/")) {
		name, ok := p.Table.TopicOf(key)
		if !ok {
			continue
		}
		whole := name.Partitioned()
		to, inScope := p.RenameTopic(whole)
		if !inScope {
			continue
		}
		if byName[whole] == nil {
			byName[whole] = &wholeTopic{from: whole, to: to}
			all = append(all, byName[whole])
			p.Namespaces[metadata.NamespaceKey(whole.Tenant, whole.NamespaceName().Local())] = true
		}
		if p.Source.Lists[key] != nil {
			byName[whole].partitions = append(byName[whole].partitions, name)
		}
	}
	p.topics, p.hasOwnedKeys = all, p.findOwned()
	if !p.Whole() && !p.hasOwnedKeys && !slices.ContainsFunc(all, p.exists) && !p.ownerExists() {
		return fmt.Errorf("%w: %s", keyspace.ErrNothing, p.in.Only)
	}
	return nil
}

// exists reports whether the backup has the topic itself, and not only such things as its policies.
func (p *planner) exists(t *wholeTopic) bool {
	return len(t.partitions) > 0 || p.Source.Records[partitionedKey(t.from)] != nil || p.scalableRecord(t.from) != nil
}

func (p *planner) ownerExists() bool {
	return slices.ContainsFunc(p.steps, func(s keyspace.RestoreSteps) bool { return s.HasScope != nil && s.HasScope() })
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
	for key := range p.Target.Items {
		if name, ok := p.Table.TopicOf(key); ok && strings.HasPrefix(key, metadata.TopicsPrefix) {
			found := occupied
			if p.isRestored(key) {
				found = restored
			}
			states[name.Partitioned()] = max(states[name.Partitioned()], found)
		}
	}
	return states
}

func (p *planner) addTopics() error {
	var skipped []string
	for _, t := range p.topics {
		switch {
		case !p.isOccupied(t, p.states[t.to]):
			if err := p.addTopic(t, p.states[t.to]); err != nil {
				return fmt.Errorf("%s: %w", t.from, err)
			}
		case p.in.SkipExisting:
			skipped = append(skipped, t.to.String())
		case !p.Whole() || t.to.Tenant != systemTenant:
			p.InTheWay = append(p.InTheWay, t.to.String())
		}
	}
	if len(skipped) > 0 {
		p.Notes = append(p.Notes, "These topics exist, and were left as they are: "+keyspace.Abridge(skipped)+".")
	}
	return nil
}

// isOccupied takes a partitioned topic that has no partition stored for the backup's, if that has none either.
func (p *planner) isOccupied(t *wholeTopic, s state) bool {
	have := p.Target.Items[partitionedKey(t.to)]
	if scalable := p.Target.Items[scalableKey(t.to)]; scalable.Version != 0 && t.to.IsPersistent() && s == absent {
		return len(t.partitions) > 0 || !bytes.Equal(p.createdNow(scalable.Value), p.createdNow(p.scalableRecord(t.from)))
	}
	if s == absent && have.Version != 0 && p.scalableRecord(t.from) != nil {
		return true
	}
	if s != absent || have.Version == 0 {
		return s == occupied
	}
	want := keyspace.FieldsOf(p.Source.Records[partitionedKey(t.from)])
	return len(t.partitions) > 0 || !bytes.Equal(keyspace.FieldsOf(have.Value)["partitions"], want["partitions"])
}

// addTopic writes what the features keep for a topic before any partition can be opened.
func (p *planner) addTopic(t *wholeTopic, s state) error {
	scalable := p.scalableRecord(t.from)
	if scalable != nil {
		if err := t.to.CheckScalable(); err != nil {
			return fmt.Errorf("%w: %w", keyspace.ErrBadScope, err)
		}
		if p.Target.Items[scalableKey(t.to)].Version != 0 { // it is written last, and segments may have been pruned since
			p.before = append(p.before, t.to.AsScalable())
			return nil
		}
	}
	if s == absent {
		p.eachStep(func(s keyspace.RestoreSteps) topicStep { return s.Topic }, t)
		p.addTopicRecords(t)
	}
	record := keyspace.FieldsOf(p.Source.Records[partitionedKey(t.from)])
	var createdAt int64
	for _, partition := range t.partitions {
		if to, _ := p.RenameTopic(partition); s == restored && !p.isRestored(listKey(to)) {
			p.eachStep(func(s keyspace.RestoreSteps) topicStep { return s.ResumedTopic }, t)
		}
		if partition.Partition < 0 {
			createdAt = p.Source.Lists[listKey(partition)].CreatedAt
		}
		if err := p.addPartition(partition); err != nil {
			return err
		}
	}
	if err := p.addUnusedPartitions(t, int(record.Number("partitions"))); err != nil {
		return err
	}
	if len(record) > 0 {
		createdAt = record.Number("createdAt")
		p.addPartitioned(t.to, record)
	}
	if scalable != nil { // last, because a segment that the record has is created empty if it is not stored
		p.Put(scalableKey(t.to), p.createdNow(scalable))
	}
	p.plan.Topics[naming.KafkaTopicID(t.from, createdAt)] = t.to
	return nil
}

type topicStep = func(from, to naming.TopicName)

func (p *planner) eachStep(choose func(keyspace.RestoreSteps) topicStep, t *wholeTopic) {
	for _, steps := range p.steps {
		if step := choose(steps); step != nil {
			step(t.from, t.to)
		}
	}
}

// addUnusedPartitions stores those that the backup has no list of, since they may have got records afterwards.
func (p *planner) addUnusedPartitions(t *wholeTopic, partitions int) error {
	for i := 0; i < partitions && t.from.IsPersistent(); i++ {
		key := listKey(t.to.WithPartition(i))
		if p.Source.Lists[listKey(t.from.WithPartition(i))] != nil || p.Target.Items[key].Version != 0 {
			continue
		}
		ops, err := p.partitionOps(key, &ledgerlist.Info{CreatedAt: p.Now.UnixMilli()}, t.from != t.to)
		if err != nil {
			return err
		}
		p.Write(key, ops...)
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
func (p *planner) addPartitioned(to naming.TopicName, record keyspace.Fields) {
	delete(record, "deletingUntil")
	if !p.Whole() {
		record.Set("createdAt", p.Now.UnixMilli())
	}
	if key := partitionedKey(to); p.Target.Items[key].Version == 0 {
		p.Put(key, record.Encode())
	}
}

func (p *planner) addPartition(from naming.TopicName) error {
	to, _ := p.RenameTopic(from)
	fromKey, toKey := listKey(from), listKey(to)
	if p.isRestored(toKey) {
		p.before = append(p.before, to.String())
		return nil
	}
	var ops []metadata.Operation
	for _, key := range p.Below(metadata.CursorPrefix(fromKey)) {
		item := metadata.Item{Key: key, Value: p.Source.Records[key]}
		if cursor.IsReplicators(item) && !p.WithReplication {
			p.ReplicationOff = true
			continue
		}
		for _, steps := range p.steps {
			if steps.Cursor != nil {
				steps.Cursor(item)
			}
		}
		name, _ := metadata.CursorName(key)
		ops = append(ops, metadata.Put(metadata.CursorKey(toKey, name), item.Value))
	}
	ops = append(ops, p.recordsOf(keyspace.Partition, from, to)...)
	list := p.Source.Lists[fromKey]
	if !p.Whole() {
		list.CreatedAt = p.Now.UnixMilli()
	}
	listOps, err := p.partitionOps(toKey, list, from != to)
	p.plan.Partitions = append(p.plan.Partitions, to)
	p.Write(toKey, append(ops, listOps...)...)
	return err
}
