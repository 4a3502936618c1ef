package cut

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Metadata is all keys at one moment.
type Metadata map[string]metadata.Item

// ReadMetadata takes the first state of a watch, which a bookie copies at one revision.
func ReadMetadata(ctx context.Context, meta *metastore.Store) (Metadata, error) {
	const patience = time.Minute
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	all, result := Metadata{}, make(chan Metadata, 1)
	meta.Watch(ctx, "/", func(items []metadata.Item, synced bool) {
		if all == nil {
			return
		}
		for _, item := range items {
			all[item.Key] = item
			if item.Version == 0 {
				delete(all, item.Key)
			}
		}
		if synced {
			result <- all
			all = nil
		}
	})
	select {
	case m := <-result:
		return m, nil
	case <-ctx.Done():
		return nil, metastore.Unreachable(context.Cause(ctx))
	}
}

// AllLists decodes all lists of ledgers.
func (m Metadata) AllLists(table *keyspace.Table) (map[string]*ledgerlist.Info, error) {
	return m.Lists(table.Prefixes((*keyspace.Kind).IsList)...)
}

// Lists decodes the lists of ledgers below some prefixes, with their pages.
func (m Metadata) Lists(prefixes ...string) (map[string]*ledgerlist.Info, error) {
	lists := map[string]*ledgerlist.Info{}
	for key, item := range m {
		if !hasPrefix(key, prefixes...) {
			continue
		}
		list, err := ledgerlist.Decode(item.Value)
		if err == nil {
			err = list.AddPages(key, func(page string) []byte { return m[page].Value })
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		lists[key] = &list
	}
	return lists, nil
}

// LastLedger returns the highest ledger id that has been given out.
func (m Metadata) LastLedger() ledger.ID {
	n, _ := strconv.ParseUint(string(m[metadata.LedgerCounterKey].Value), 10, 63) // it is absent at first
	return ledger.ID(n)
}

func hasPrefix(key string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// addRecords adds the keys that go into a backup as they are, and that are read in one stage. Those of a newer build count as data.
func (m Metadata) addRecords(table *keyspace.Table, stage keyspace.Stage, records map[string][]byte) {
	for key, item := range m {
		k := table.Of(key)
		if k == nil && stage == keyspace.Data || k != nil && k.Owner != keyspace.Installation && k.Value == keyspace.Record && k.Stage == stage {
			records[key] = item.Value
		}
	}
}
