package keyspace

import (
	"context"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

const deletionsPerTxn = 1000

// Deleter removes what the features keep for an owner that is being deleted. Its methods block, and may be repeated after a failure.
// They leave the keys that are WithTopic, which go with the log of their topic.
type Deleter struct {
	Table    *Table
	Metadata *metastore.Store
}

// Delete takes a tenant or a namespace that has no topics. Keys are deleted only while the conditions hold.
func (d Deleter) Delete(ctx context.Context, owner Path, conditions ...metadata.Condition) error {
	if err := d.callFeatures(ctx, owner); err != nil {
		return err
	}
	narrowest := Tenant + Owner(len(owner)-1)
	return d.deleteKeys(ctx, owner, "", conditions, func(k *Kind) bool { return k.Owner >= narrowest })
}

// DeleteTopic takes a whole topic. The persistent and the non-persistent topic of one name share the keys that have no domain, and
// what the features delete themselves. Those go with the persistent name.
func (d Deleter) DeleteTopic(ctx context.Context, name naming.TopicName) error {
	if name.IsPersistent() {
		if err := d.callFeatures(ctx, PathOf(name)); err != nil {
			return err
		}
	}
	return d.deleteKeys(ctx, PathOf(name), name.Domain, nil, func(k *Kind) bool {
		return k.Owner == Topic && k.AppliesTo(name)
	})
}

// DeletePartition takes a partition, or a topic without partitions, whose log has been deleted.
func (d Deleter) DeletePartition(ctx context.Context, name naming.TopicName) error {
	return d.deleteKeys(ctx, PathOf(name), name.Domain, nil, func(k *Kind) bool { return k.Owner == Partition })
}

func (d Deleter) callFeatures(ctx context.Context, owner Path) error {
	for _, f := range d.Table.features {
		if f.Delete == nil {
			continue
		}
		if err := f.Delete(ctx, owner); err != nil {
			return err
		}
	}
	return nil
}

func (d Deleter) deleteKeys(ctx context.Context, owner Path, domain string, conditions []metadata.Condition, match func(*Kind) bool) error {
	for _, k := range d.Table.kinds {
		if k.Delete != ByKey || !match(k) {
			continue
		}
		items, err := d.read(ctx, k.KeyOf(owner, domain))
		if err != nil {
			return err
		}
		for some := range slices.Chunk(items, deletionsPerTxn) {
			txn := metadata.Txn{Conditions: conditions}
			for _, item := range some {
				txn.Ops = append(txn.Ops, metadata.Delete(item.Key))
			}
			if _, err := d.Metadata.Commit(ctx, txn); err != nil {
				return err
			}
		}
	}
	return nil
}

// read takes a result of Kind.KeyOf.
func (d Deleter) read(ctx context.Context, key string) ([]metadata.Item, error) {
	if strings.HasSuffix(key, "/") {
		return d.Metadata.List(ctx, key)
	}
	item, err := d.Metadata.Get(ctx, key)
	if item.Version == 0 {
		return nil, err
	}
	return []metadata.Item{{Key: key}}, err
}
