package keyspace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Table holds the declarations of all features. It is filled while a broker is assembled, and is only read afterwards.
type Table struct {
	features []Feature
	kinds    []*Kind
	byPrefix map[string]*Kind
}

// Declare adds features. Restores and deletions call the features in the order in which they were declared.
func (t *Table) Declare(features ...Feature) (err error) {
	if t.byPrefix == nil {
		t.byPrefix = map[string]*Kind{}
	}
	for _, f := range features {
		t.features = append(t.features, f)
		for i := range f.Kinds {
			k := &f.Kinds[i]
			if other := t.byPrefix[k.Prefix()]; other != nil {
				err = errors.Join(err, fmt.Errorf("%s and %s have the same prefix %s", other.Name, k.Name, k.Prefix()))
			}
			err = errors.Join(err, k.check(&f))
			t.kinds = append(t.kinds, k)
			t.byPrefix[k.Prefix()] = k
		}
	}
	return err
}

// Features returns all features in their order.
func (t *Table) Features() []Feature { return t.features }

// Kinds returns all kinds in their order.
func (t *Table) Kinds() []*Kind { return t.kinds }

// Of returns the kind with the longest prefix of a key, or nil if no feature has declared the key.
func (t *Table) Of(key string) *Kind {
	for {
		if k := t.byPrefix[key]; k != nil || len(key) <= 1 {
			return k
		}
		key = key[:strings.LastIndexByte(key[:len(key)-1], '/')+1]
	}
}

// CheckKey returns an error unless a key has the layout of a declared kind.
func (t *Table) CheckKey(key string) error {
	k := t.Of(key)
	if k == nil {
		return fmt.Errorf("no feature declares the key %s; see package keyspace", key)
	}
	if _, ok := k.Names(key); !ok {
		return fmt.Errorf("the key %s does not have the layout %s of %s", key, k.Key, k.Name)
	}
	return nil
}

// Prefixes returns those of the kinds that match.
func (t *Table) Prefixes(match func(*Kind) bool) (prefixes []string) {
	for _, k := range t.kinds {
		if match(k) {
			prefixes = append(prefixes, k.Prefix())
		}
	}
	return prefixes
}

// ValueOf returns what the value of a key is.
func (t *Table) ValueOf(key string) Value {
	if k := t.Of(key); k != nil {
		return k.Value
	}
	return Record
}

// Describe returns the name of a key for messages.
func (t *Table) Describe(key string) string {
	if k := t.Of(key); k != nil && k.Describe != nil {
		if names, ok := k.Names(key); ok {
			return k.Describe(names)
		}
	}
	return key
}

// TopicOf returns the topic that a key belongs to, or the partition whose log it is. Other keys of a partition do not count,
// because they mean nothing without that log.
func (t *Table) TopicOf(key string) (naming.TopicName, bool) {
	k := t.Of(key)
	if k == nil || k.Owner != Topic && k.Value != Messages {
		return naming.TopicName{}, false
	}
	return k.TopicOf(key)
}

// FormatOf returns the format that a cluster must have before the operations are committed.
func (t *Table) FormatOf(ops []metadata.Operation) int {
	format := metadata.FirstFormat
	for _, op := range ops {
		if k := t.Of(op.Key); k != nil && op.Kind == metadata.OpPut && k.needsFormat(metadata.Item{Key: op.Key, Value: op.Value}) {
			format = max(format, k.Format)
		}
	}
	return format
}

// FormatInUse returns the format that the stored keys need. It leaves out the kind with one prefix, which the caller is changing.
func (t *Table) FormatInUse(ctx context.Context, meta *metastore.Store, except string) (int, error) {
	format := metadata.FirstFormat
	for _, k := range t.kinds {
		if k.Format <= format || k.Prefix() == except {
			continue
		}
		items, err := meta.List(ctx, k.Prefix())
		if err != nil {
			return 0, err
		}
		if slices.ContainsFunc(items, k.needsFormat) {
			format = k.Format
		}
	}
	return format, nil
}

func (k *Kind) needsFormat(item metadata.Item) bool {
	return k.NeedsFormat == nil || k.NeedsFormat(item)
}
