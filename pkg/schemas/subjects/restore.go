package subjects

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// AddNewer adds to the records of a backup what was registered while the ends of its topics were taken.
func AddNewer(ctx context.Context, meta *metastore.Store, records map[string][]byte) error {
	items, err := meta.List(ctx, Prefix)
	count, _ := strconv.Atoi(string(records[countKey])) // it is absent at first
	for _, item := range items {                        // schemas come before versions
		if item.Key == countKey || records[item.Key] != nil {
			continue
		}
		if v, ok := decode(item.Key, item.Value).(*Version); ok && records[(&Schema{ID: v.ID}).key()] == nil {
			continue
		}
		count++
		records[item.Key], records[countKey] = item.Value, []byte(strconv.Itoa(count))
	}
	return err
}

// Restore is the part of a restore's plan that adds a backup's registry to a cluster's.
type Restore struct {
	Txns     []metadata.Txn // each leaves the registry whole
	InTheWay []string

	backup, cluster *State
	items           map[string]metadata.Item
	planned         map[string]bool
	pending         changes
	pendingBytes    int
}

// PlanRestore takes all records of the backup and of the cluster. rename returns the new name of each topic that is restored,
// whose subjects come with all that they refer to. If it is nil, everything is restored.
func PlanRestore(
	backup map[string][]byte, cluster map[string]metadata.Item, rename func(naming.TopicName) (naming.TopicName, bool),
) (*Restore, error) {
	p := &Restore{items: cluster, planned: map[string]bool{}, pending: changes{}}
	p.backup = stateOf(backup, func(value []byte) []byte { return value })
	p.cluster = stateOf(cluster, func(item metadata.Item) []byte { return item.Value })
	if err := p.backup.checkReadable(); err != nil {
		return nil, err
	}
	for v := range p.backup.Below("") {
		if rename == nil {
			p.addVersion(*v, true)
		} else if topic, err := naming.ParseTopicName(v.Topic); err == nil {
			p.addRenamed(*v, topic, rename)
		}
	}
	if rename == nil {
		for own := range from[*Settings](p.backup, place{text: settingsPrefix}, strings.HasPrefix) {
			p.addSettings(*own)
		}
	}
	p.flush()
	return p, p.cluster.checkReadable()
}

func stateOf[V any](records map[string]V, value func(V) []byte) *State {
	s := newState()
	for key, v := range records {
		if strings.HasPrefix(key, Prefix) && key != countKey {
			s.set(key, decode(key, value(v)))
		}
	}
	return s
}

func (p *Restore) addRenamed(v Version, topic naming.TopicName, rename func(naming.TopicName) (naming.TopicName, bool)) {
	to, restored := rename(topic)
	if !restored {
		return
	}
	own := p.backup.Own(v.Subject)
	if name := renamed(v.Subject, topic, to); name != v.Subject {
		v.Subject, v.Topic, own.Subject = name, to.String(), name
	}
	p.addVersion(v, false)
	if len(p.cluster.Versions(v.Subject, true)) == 0 {
		p.addSettings(own)
	}
}

// addVersion needs the version's number to be free only if exact, or if the cluster lacks its schema.
func (p *Restore) addVersion(v Version, exact bool) {
	wanted, have := p.backup.SchemaOf(&v), p.cluster.SchemaOf(&v)
	old := at[*Version](p.cluster, place{text: v.key()})
	switch {
	case wanted == nil || p.planned[v.key()]:
	case have != nil && have.Normal != wanted.Normal:
		p.InTheWay = append(p.InTheWay, fmt.Sprint("another schema with ", schemaid.OfID(v.ID)))
	case old != nil && old.ID != v.ID:
		if exact || have == nil {
			p.InTheWay = append(p.InTheWay, fmt.Sprint("another ", old))
		}
	case old == nil || old.FromTopic && old.Deleted && !v.Deleted:
		p.planned[v.key()] = true
		p.addSchema(wanted)
		p.add(&v)
		p.flushIfFull()
	}
}

func (p *Restore) addSchema(s *Schema) {
	for _, r := range s.References {
		if v, err := p.backup.Version(r.Subject, r.Version, true); err == nil {
			p.addVersion(*v, true)
		}
	}
	if !p.planned[s.key()] { // also one that the cluster has, so that the transaction fails if that has gone
		p.add(s)
		p.pendingBytes += s.size()
	}
}

func (p *Restore) addSettings(own Settings) {
	if own != (Settings{Subject: own.Subject}) && !p.planned[own.key()] && p.items[own.key()].Version == 0 {
		p.add(&own)
		p.flushIfFull()
	}
}

func (p *Restore) add(r record) {
	p.planned[r.key()] = true
	p.pending.put(r)
}

func (p *Restore) flushIfFull() {
	if len(p.pending) >= 200 || p.pendingBytes >= 256<<10 {
		p.flush()
	}
}

func (p *Restore) flush() {
	if len(p.pending) == 0 {
		return
	}
	txn := p.pending.txn(p.cluster)
	for key := range p.pending {
		txn = txn.If(key, p.items[key].Version)
	}
	p.Txns, p.pending, p.pendingBytes = append(p.Txns, txn), changes{}, 0
}
