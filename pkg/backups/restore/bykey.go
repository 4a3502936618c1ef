package restore

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// This file restores the kinds that are declared as keyspace.ByKey.

// kindsOf yields the kinds of some owners that are restored by their keys.
func (p *planner) kindsOf(owners ...keyspace.Owner) iter.Seq[*keyspace.Kind] {
	return func(yield func(*keyspace.Kind) bool) {
		for _, k := range p.Table.Kinds() {
			if k.Restore == keyspace.ByKey && slices.Contains(owners, k.Owner) && !yield(k) {
				return
			}
		}
	}
}

// renameOwned returns the new key of a tenant's or a namespace's key, or false if its owner is not restored. The key of a namespace
// does not come with a single topic.
func (p *planner) renameOwned(k *keyspace.Kind, key string) (string, bool) {
	names, ok := k.Names(key)
	depth := int(k.Owner-keyspace.Tenant) + 1
	if !ok || len(p.From) > depth {
		return "", false
	}
	from := keyspace.Path(names[:depth])
	to, ok := p.Rename(from)
	if !ok {
		return "", false
	}
	return k.KeyOf(to, "") + key[len(k.KeyOf(from, "")):], true
}

// findOwned notes the namespaces from which keys are restored, and reports whether any tenant's or namespace's key is.
func (p *planner) findOwned() (found bool) {
	lists := slices.Collect(maps.Keys(p.Source.Lists))
	for k := range p.kindsOf(keyspace.Tenant, keyspace.Namespace) {
		for _, key := range slices.Concat(p.Below(k.Prefix()), lists) {
			if _, restored := p.renameOwned(k, key); !restored {
				continue
			}
			found = true
			if names, _ := k.Names(key); k.Owner == keyspace.Namespace {
				p.Namespaces[metadata.NamespaceKey(names[0], names[1])] = true
			}
		}
	}
	return found
}

// addRecords adds those of the cluster, of tenants and of namespaces. A record that the cluster has already stays.
func (p *planner) addRecords() error {
	for _, key := range p.Below("/") {
		if to, restored := p.newKeyOf(key); restored && p.Target.Items[to].Version == 0 {
			p.Put(to, p.Source.Records[key])
		}
	}
	return nil
}

func (p *planner) newKeyOf(key string) (string, bool) {
	switch k := p.Table.Of(key); {
	case k == nil:
		return key, p.Whole()
	case k.Restore != keyspace.ByKey || k.Owner >= keyspace.Topic:
		return "", false
	case k.Owner >= keyspace.Tenant:
		return p.renameOwned(k, key)
	default:
		skip := p.skip[k]
		return key, p.Whole() && (p.Target.Items[key].Version != 0 || skip == nil || !skip(key))
	}
}

// listsOf returns the sorted keys of the backup's lists of one kind.
func (p *planner) listsOf(k *keyspace.Kind) []string {
	if !k.IsList() {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Source.Lists)), func(key string) bool { return p.Table.Of(key) != k })
}

// addOwnedLists adds the lists of ledgers that belong to tenants and namespaces.
func (p *planner) addOwnedLists() error {
	for k := range p.kindsOf(keyspace.Tenant, keyspace.Namespace) {
		for _, key := range p.listsOf(k) {
			switch to, restored := p.renameOwned(k, key); {
			case !restored:
			case p.Target.Items[to].Version == 0:
				if err := p.addList(to, p.Source.Lists[key]); err != nil {
					return err
				}
			case !p.in.SkipExisting && !p.isRestored(to):
				p.InTheWay = append(p.InTheWay, p.Table.Describe(to))
			}
		}
	}
	return nil
}

// addClusterLogs comes after the topics, since the coordinators that own these logs act on topics as soon as they are loaded.
func (p *planner) addClusterLogs() error {
	for k := range p.kindsOf(keyspace.Cluster) {
		for _, key := range p.listsOf(k) {
			if !p.Whole() || p.isRestored(key) {
				continue
			}
			if err := p.addList(key, p.Source.Lists[key]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *planner) addList(key string, list *ledgerlist.Info) error {
	ops, err := p.listOps(key, list)
	if err == nil {
		p.Write(key, ops...)
	}
	return err
}

// recordsOf returns the backup's records of a topic or a partition, by their new keys.
func (p *planner) recordsOf(owner keyspace.Owner, from, to naming.TopicName) (ops []metadata.Operation) {
	for k := range p.kindsOf(owner) {
		if !k.AppliesTo(from) {
			continue
		}
		old, renamed := k.KeyOf(keyspace.PathOf(from), from.Domain), k.KeyOf(keyspace.PathOf(to), to.Domain)
		for _, key := range p.Below(old) {
			if key == old || strings.HasSuffix(old, "/") {
				ops = append(ops, metadata.Put(renamed+key[len(old):], p.Source.Records[key]))
			}
		}
	}
	return ops
}

// addTopicRecords refuses a record that the cluster has with another value, since the topic would go on with a mixture of both.
func (p *planner) addTopicRecords(t *wholeTopic) {
	for _, op := range p.recordsOf(keyspace.Topic, t.from, t.to) {
		if have := p.Target.Items[op.Key]; have.Version != 0 && !bytes.Equal(have.Value, op.Value) {
			p.InTheWay = append(p.InTheWay, p.Table.Describe(op.Key))
			continue
		}
		p.Put(op.Key, op.Value)
	}
}
