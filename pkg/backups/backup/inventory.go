package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// seriesAt names a series in one store.
type seriesAt struct {
	store string
	archive.Series
}

func seriesOf(l *ledgerlist.Ledger) seriesAt { return seriesAt{l.Copy.Store, archive.SeriesOf(l)} }

// String sorts the series of one store and folder together.
func (s seriesAt) String() string { return s.store + "/" + s.Prefix() }

// need is a series that some lists or backups name.
type need struct {
	// ledger is the longest that any of them has, with the Copy where it is now. listed is that ledger as its list has it.
	ledger, listed ledgerlist.Ledger
	users          []user
}

// user is a list that names a series, in the metadata or in some backups.
type user struct {
	list    string // its key
	entries int64
	backups int    // 0: it is in the metadata
	newest  string // of those backups
}

// needs has them by their series.
type needs map[seriesAt]*need

// add notes that a list has a ledger. backup is empty for a list in the metadata.
func (all needs) add(l, listed ledgerlist.Ledger, list, backup string) {
	n := all[seriesOf(&l)]
	if n == nil {
		n = &need{ledger: l, listed: listed}
		all[seriesOf(&l)] = n
	}
	if l.Entries > n.ledger.Entries {
		n.ledger, n.listed = l, listed
	}
	i := slices.IndexFunc(n.users, func(u user) bool {
		return u.list == list && u.entries == l.Entries && (u.backups > 0) == (backup != "")
	})
	if i < 0 {
		i = len(n.users)
		n.users = append(n.users, user{list: list, entries: l.Entries})
	}
	if backup != "" {
		n.users[i].backups++
		n.users[i].newest = max(n.users[i].newest, backup)
	}
}

// addBackup notes the ledgers of a backup that is in a store.
func (all needs) addBackup(store, id string, m *manifest.Manifest) {
	for key, list := range m.Lists {
		for l := range manifest.LedgersOf(list) {
			l.Copy.Store = store
			all.add(l, l, key, id)
		}
	}
}

func (all needs) sorted() []*need {
	return slices.SortedFunc(maps.Values(all), func(a, b *need) int {
		x, y := &a.ledger, &b.ledger
		return cmp.Or(cmp.Compare(x.Copy.Store, y.Copy.Store), cmp.Compare(x.Copy.Cluster, y.Copy.Cluster), cmp.Compare(x.ID, y.ID),
			cmp.Compare(x.Copy.Series, y.Copy.Series))
	})
}

// live reports that a list in the metadata names the series.
func (n *need) live() bool {
	return slices.ContainsFunc(n.users, func(u user) bool { return u.backups == 0 })
}

// inventory is all that the cluster needs in its stores.
type inventory struct {
	state *tiering.State
	needs needs
	// onBookies are the ledgers that the bookies have, with the Copy that their list has.
	onBookies map[ledger.ID]ledgerlist.Ledger
	// unread says which backups are missing from it.
	unread error
	// damaged are those of them whose manifests are damaged or missing.
	damaged []Ref
	// partial says that it lacks the older backups.
	partial bool
}

// readLists returns the inventory without the backups.
func (s *Service) readLists(ctx context.Context) (*inventory, error) {
	state, err := s.env.Stores.State(ctx)
	if err != nil {
		return nil, err
	}
	now, err := cut.ReadMetadata(ctx, s.env.Metadata)
	if err != nil {
		return nil, err
	}
	lists, err := now.AllLists(s.env.State)
	inv := &inventory{state: state, needs: needs{}, onBookies: map[ledger.ID]ledgerlist.Ledger{}}
	for key, list := range lists {
		for listed := range manifest.LedgersOf(list) {
			if listed.OnBookies() {
				inv.onBookies[listed.ID] = listed
			}
			if listed.Copied() {
				l := listed
				l.Copy = state.Resolve(l.Copy)
				inv.needs.add(l, listed, key, "")
			}
		}
	}
	return inv, err
}

// readInventory fails only without the metadata.
func (s *Service) readInventory(ctx context.Context) (*inventory, error) {
	return s.readNewest(ctx, math.MaxInt)
}

// readNewest is readInventory with only so many of the newest backups of each store.
func (s *Service) readNewest(ctx context.Context, backups int) (*inventory, error) {
	inv, err := s.readLists(ctx)
	if err != nil {
		return nil, err
	}
	names, err := s.env.Stores.InUse(ctx)
	for _, name := range names {
		if err := s.addBackups(ctx, inv, name, backups); err != nil {
			inv.unread = errors.Join(inv.unread, fmt.Errorf("the backups in the store %q: %w", name, err))
		}
	}
	return inv, err
}

func (s *Service) addBackups(ctx context.Context, inv *inventory, store string, newest int) error {
	p, err := s.env.Stores.Recognize(ctx, store)
	if err != nil {
		return err
	}
	owned, err := listOwned(ctx, p)
	if err != nil {
		return err
	}
	var errs []error
	for i := max(0, len(owned.Backups)-newest); i < len(owned.Backups); i++ {
		b := &owned.Backups[i]
		switch m, err := readBackup(ctx, p, b); {
		case err == nil:
			inv.needs.addBackup(p.Name, b.ID, m)
		case !isPruned(ctx, p, b):
			errs = append(errs, fmt.Errorf("backup %s: %w", b.ID, err))
			if archive.IsDamage(err) {
				inv.damaged = append(inv.damaged, Ref{p.Name, b.ID})
			}
		}
	}
	return errors.Join(errs...)
}

func isPruned(ctx context.Context, p *tiering.Place, b *manifest.Summary) bool {
	return errors.Is(manifest.ReadSummary(ctx, p, b), manifest.ErrNoBackup)
}

// owned is the backups that a cluster may delete in one store.
type owned struct {
	manifest.Folder
	tiering.Adoptions
	// clusters are those whose folders it owns, itself first.
	clusters []string
}

func listOwned(ctx context.Context, p *tiering.Place) (o owned, err error) {
	o.Adoptions, err = tiering.AdoptionsIn(ctx, p)
	if err != nil {
		return o, err
	}
	o.clusters = append([]string{p.Cluster}, o.Adopted...)
	for _, cluster := range o.clusters {
		folder, err := manifest.List(ctx, p, cluster)
		if err != nil {
			return o, err
		}
		o.Backups = append(o.Backups, folder.Backups...)
		o.Strays = append(o.Strays, folder.Strays...)
	}
	slices.SortStableFunc(o.Backups, func(a, b manifest.Summary) int { return cmp.Compare(a.ID, b.ID) })
	return o, nil
}
