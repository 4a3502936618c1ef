package cut

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/kafkalog/groupoffsets"
	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// ErrChanged says that the cluster has changed in a way that spoils the cut. Another may succeed.
var ErrChanged = errors.New("the cluster has changed during the cut")

// Cutter makes cuts. Its methods block.
type Cutter struct {
	Metadata *metastore.Store
	// LastEntry is that of bookieclient.Client.
	LastEntry func(ledger.Ref, func(ledger.EntryID, error))
	// Source reads a ledger, wherever it is.
	Source func(ledgerlist.Ledger) archive.Source
}

// Cut is what the first four steps have found.
type Cut struct {
	Time                         time.Time
	coordinators, groups, topics map[string]*ledgerlist.Info
	before, after                Metadata
	cursors                      []*cursor.Capture
}

// Take is the part during which transactions must not be decided. It reads no entry.
func (c *Cutter) Take(ctx context.Context) (_ *Cut, err error) {
	k := &Cut{Time: time.Now()}
	steps := []func(){
		func() { k.coordinators, err = c.coordinatorLogs(ctx) },
		func() { err = c.checkUndecided(ctx, k.coordinators) }, // spares the rest while a pause has not reached all brokers
		func() { k.before, err = ReadMetadata(ctx, c.Metadata) },
		func() { k.groups, err = c.closedLists(ctx, k.before, metadata.GroupLogsPrefix) },
		func() { k.cursors, err = c.cursorEnds(ctx, k.before) },
		func() { k.after, err = ReadMetadata(ctx, c.Metadata) },
		func() { k.topics, err = c.closedLists(ctx, k.after, metadata.TopicsPrefix, metadata.PackagesPrefix) },
		func() { err = c.checkUndecided(ctx, k.coordinators) },
		func() { err = checkUntrimmed(k.before, k.topics, k.after) },
	}
	for _, step := range steps {
		step()
		if err != nil {
			return nil, err
		}
	}
	return k, nil
}

func (c *Cutter) cursorEnds(ctx context.Context, m Metadata) ([]*cursor.Capture, error) {
	var all []*cursor.Capture
	for key, item := range m {
		if strings.HasPrefix(key, metadata.CursorsPrefix) {
			all = append(all, &cursor.Capture{Record: item})
		}
	}
	return all, each(ctx, all, func(ctx context.Context, capture *cursor.Capture) (err error) {
		if ref, has := cursor.LedgerOf(capture.Record); has {
			capture.Last, err = c.lastEntry(ctx, ref)
		}
		return err
	})
}

// Describe reads what the cut has found, and returns it as a manifest whose ledgers are still where the cluster has them.
func (c *Cutter) Describe(ctx context.Context, k *Cut) (_ *manifest.Manifest, warnings []string, _ error) {
	m := &manifest.Manifest{LastLedger: k.after.LastLedger(), Lists: maps.Clone(k.topics), Records: map[string][]byte{}}
	maps.Copy(m.Lists, k.groups)
	maps.Copy(m.Lists, k.coordinators)
	for key, item := range k.after {
		if isRecord(key) {
			m.Records[key] = item.Value
		}
	}
	for key, item := range k.before { // they lag behind the groups' logs, and so keep at least what the groups need
		if strings.HasPrefix(key, groupoffsets.Prefix) {
			m.Records[key] = item.Value
		}
	}
	if err := cmp.Or(c.addNewSchemas(ctx, m), subjects.AddNewer(ctx, c.Metadata, m.Records)); err != nil {
		return nil, nil, err
	}
	outcomes, err := c.outcomes(ctx, k.coordinators, m)
	if err != nil {
		return nil, nil, ChangedIfGone(err)
	}
	for key, list := range k.topics {
		markOutcomes(list, outcomes[key])
	}
	warnings, err = c.addCursors(ctx, k, outcomes, m)
	return m, warnings, ChangedIfGone(err)
}

// markOutcomes keeps the outcomes of an earlier restore if the topic has stored nothing since.
func markOutcomes(list *ledgerlist.Info, outcomes ledgerlist.Outcomes) {
	if r := list.Restored; r != nil && list.LastID() <= r.Through {
		outcomes.Committed = slices.Concat(r.Outcomes.Committed, outcomes.Committed)
	}
	list.Restored = nil
	if len(outcomes.Committed) > 0 {
		list.Restored = &ledgerlist.Restored{Outcomes: outcomes}
	}
}

// addNewSchemas adds the versions that were registered while the ends of the topics were taken. A head is written with its
// version, and so is read first.
func (c *Cutter) addNewSchemas(ctx context.Context, m *manifest.Manifest) error {
	heads, err := c.Metadata.List(ctx, metadata.SchemasPrefix)
	for _, head := range heads {
		was, now := schema.HeadOf(m.Records[head.Key]), schema.HeadOf(head.Value)
		if err != nil || now == was || !now.Live() || was.Live() && now.Series != was.Series {
			continue
		}
		m.Records[head.Key] = head.Value
		for _, prefix := range now.Prefixes() {
			items, failed := c.Metadata.List(ctx, prefix)
			err = cmp.Or(err, failed)
			for _, item := range items {
				m.Records[item.Key] = item.Value
			}
		}
	}
	return err
}

func (c *Cutter) addCursors(
	ctx context.Context, k *Cut, outcomes map[string]ledgerlist.Outcomes, m *manifest.Manifest,
) (warnings []string, _ error) {
	var mu sync.Mutex
	err := each(ctx, k.cursors, func(ctx context.Context, capture *cursor.Capture) error {
		key := capture.Record.Key
		topicKey := metadata.TopicsPrefix + path.Dir(strings.TrimPrefix(key, metadata.CursorsPrefix))
		list := k.topics[topicKey]
		if list == nil || k.after[key].Version == 0 { // deleted meanwhile
			return nil
		}
		ref, _ := cursor.LedgerOf(capture.Record)
		read := c.Source(ledgerlist.Ledger{ID: ref.ID, Group: ref.Group, Entries: int64(capture.Last) + 1})
		capture.Read = func(first ledger.EntryID) ([]ledger.Entry, error) {
			return read(ctx, first, ledger.Limits{Entries: int(capture.Last-first) + 1, Bytes: 1 << 20})
		}
		capture.Ledgers, capture.Outcomes = list.Ledgers, outcomes[topicKey]
		value, complete, err := capture.Value()
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		mu.Lock()
		defer mu.Unlock()
		m.Records[key] = value
		if !complete {
			warnings = append(warnings, key+" has more gaps between its acknowledgements than a backup holds. "+
				"After a restore, the last of the acknowledged messages are delivered again.")
		}
		return nil
	})
	return warnings, err
}
