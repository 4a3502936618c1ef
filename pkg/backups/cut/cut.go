package cut

import (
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
	"geminga/pkg/keyspace"
	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// ErrChanged says that the cluster has changed in a way that spoils the cut. Another may succeed.
var ErrChanged = errors.New("the cluster has changed during the cut")

// Cutter makes cuts. Its methods block.
type Cutter struct {
	Metadata *metastore.Store
	Table    *keyspace.Table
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
		func() { k.groups, err = c.closedLists(ctx, k.before, c.listsOf(keyspace.Positions)...) },
		func() { k.cursors, err = c.cursorEnds(ctx, k.before) },
		func() { k.after, err = ReadMetadata(ctx, c.Metadata) },
		func() { k.topics, err = c.closedLists(ctx, k.after, c.listsOf(keyspace.Data)...) },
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
		if c.Table.ValueOf(key) == keyspace.Cursor {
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
	k.after.addRecords(c.Table, keyspace.Data, m.Records)
	k.before.addRecords(c.Table, keyspace.Positions, m.Records)
	b := &keyspace.Backup{
		Metadata: c.Metadata, Records: m.Records, Lists: m.Lists, Outcomes: map[string]ledgerlist.Outcomes{},
		Entries: func(ctx context.Context, list *ledgerlist.Info) keyspace.Entries { return Entries(ctx, list, c.Source) },
	}
	for _, f := range c.Table.Features() {
		if f.CompleteBackup == nil {
			continue
		}
		if err := f.CompleteBackup(ctx, b); err != nil {
			return nil, nil, ChangedIfGone(err)
		}
	}
	m.Committing = b.Committing
	for key, list := range k.topics {
		markOutcomes(list, b.Outcomes[key])
	}
	warnings, err := c.addCursors(ctx, k, b.Outcomes, m)
	return m, warnings, ChangedIfGone(err)
}

// listsOf returns the prefixes of the lists that are read in one stage.
func (c *Cutter) listsOf(stage keyspace.Stage) []string {
	return c.Table.Prefixes(func(k *keyspace.Kind) bool { return k.IsList() && k.Stage == stage })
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
