package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"geminga/pkg/broker/backup/cut"
	"geminga/pkg/broker/backup/manifest"
	"geminga/pkg/messaging/archive"
	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/objectstore"
)

// Collected is what a collection has deleted.
type Collected struct {
	Backups []string `json:"backups"` // their ids
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
}

var errNoHolds = errors.New("that cluster holds none of this cluster's objects")

// prune deletes a backup or releases holds, if the request names any, and then collects.
func (s *Service) prune(ctx context.Context, l *lease, r *Request) (*Collected, error) {
	_, store, err := s.store(r.Store)
	uuid, noUUID := s.env.Stores.UUID(ctx)
	switch err = cmp.Or(err, noUUID); {
	case err != nil:
	case r.Kind == Release:
		err = release(ctx, store, uuid, r.Holder)
	case r.Backup != "":
		err = s.deleteBackup(ctx, store, uuid, r.Backup)
	}
	if err != nil {
		return nil, err
	}
	collected, err := s.collectAll(ctx, l, cmp.Or(time.Duration(r.OlderThanSeconds)*time.Second, s.opts.Retention))
	if r.Backup != "" {
		collected.Backups = append(collected.Backups, r.Backup)
	}
	return collected, err
}

func (s *Service) deleteBackup(ctx context.Context, store objectstore.Store, uuid, id string) error {
	folder, err := manifest.List(ctx, store, "")
	at := slices.IndexFunc(folder.Backups, func(b manifest.Summary) bool { return b.ID == id })
	switch {
	case err != nil:
		return err
	case at < 0:
		return fmt.Errorf("%w: %.100q", manifest.ErrNoBackup, id)
	case folder.Backups[at].Cluster != uuid:
		return fmt.Errorf("%w: only the cluster that has taken a backup deletes it", ErrBadRequest)
	}
	if err := manifest.Delete(ctx, store, &folder.Backups[at]); err != nil {
		return err
	}
	var newest *manifest.Summary // the age of the last backup must not be that of one which is gone
	for i := range folder.Backups {
		if b := &folder.Backups[i]; i != at && b.Cluster == uuid {
			newest = b
		}
	}
	if newest != nil && manifest.ReadSummary(ctx, store, newest) != nil {
		newest = nil
	}
	return s.editStatus(ctx, func(st *Status) {
		if st.Last != nil && st.Last.ID == id {
			st.Last = newest
		}
	})
}

func release(ctx context.Context, store objectstore.Store, uuid, holder string) error {
	holds, err := manifest.ListHolds(ctx, store)
	var keys []string
	for _, h := range holds {
		if h.Source == uuid && h.Holder == holder {
			keys = append(keys, h.Key)
		}
	}
	if err != nil || len(keys) == 0 {
		return cmp.Or(err, errNoHolds)
	}
	return store.Delete(ctx, keys...)
}

// collectAll collects in every store, and notes how that went.
func (s *Service) collectAll(ctx context.Context, l *lease, retention time.Duration) (*Collected, error) {
	collected := &Collected{Backups: []string{}}
	var errs []error
	for _, name := range s.env.Stores.Names() {
		c := &collector{service: s, lease: l, retention: retention, collected: collected, needed: map[archive.Series]bool{}}
		if err := c.run(ctx, name); err != nil {
			errs = append(errs, fmt.Errorf("collect in the store %q: %w", name, err))
		}
	}
	err := errors.Join(errs...)
	if collected.Objects+len(collected.Backups) > 0 {
		s.env.Logger.Info("objects collected", "backups", len(collected.Backups), "objects", collected.Objects,
			"bytes", collected.Bytes)
	}
	return collected, errors.Join(err, s.editStatus(ctx, func(st *Status) {
		st.Collected, st.CollectError = time.Now(), textOf(err)
	}))
}

// collector deletes what nothing needs in one store. The order of its steps is what makes that safe:
//
//   - Objects are listed before the lists of ledgers are read. So the ledger of a listed upload is in its list, or has left it.
//   - Backups are pruned before holds are read, and a restore writes its hold before it looks for its backup a last time.
//   - The lease is renewed before anything is deleted, so no backup or restore of this cluster has run meanwhile.
type collector struct {
	service   *Service
	lease     *lease
	retention time.Duration
	collected *Collected

	store   objectstore.Store
	cluster string
	strays  []string
	listing archive.Listing
	needed  map[archive.Series]bool // whatever the name of their store, since two names may lead to one place
	// uncopied are the ledgers that may be being offloaded.
	uncopied map[ledger.ID]bool
}

func (c *collector) run(ctx context.Context, name string) error {
	stores := c.service.env.Stores
	used, err := stores.Used(ctx, name)
	if err != nil || !used {
		return err
	}
	c.store, err = stores.Recognize(ctx, name)
	if err != nil {
		return err
	}
	c.cluster, err = stores.UUID(ctx)
	if err != nil {
		return err
	}
	c.listing = archive.Listing{}
	list := func(ctx context.Context) error { return c.listing.List(ctx, c.store, archive.ClusterPrefix(c.cluster)) }
	if err := inOrder(ctx, c.pruneAndMarkBackups, list, c.markLists); err != nil {
		return err
	}
	// Neither needs the other, so trouble with a hold does not spread along a chain of restored clusters.
	return errors.Join(inOrder(ctx, c.markHeld, c.lease.renew, c.sweep), c.shrinkOwnHolds(ctx))
}

func inOrder(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *collector) mark(ledgers iter.Seq[ledgerlist.Ledger]) {
	for l := range ledgers {
		if l.Copied() {
			c.needed[archive.SeriesOf(&l)] = true
		}
	}
}

func (c *collector) pruneAndMarkBackups(ctx context.Context) error {
	folder, err := manifest.List(ctx, c.store, c.cluster)
	c.strays = folder.Strays
	for i := 0; err == nil && i < len(folder.Backups); i++ {
		b := &folder.Backups[i]
		if err = c.pruneOrMark(ctx, b, i == len(folder.Backups)-1); err != nil {
			err = fmt.Errorf("backup %s: %w", b.ID, err)
		}
	}
	if err != nil {
		return err
	}
	unfinished, err := manifest.ReadUnfinished(ctx, c.store, c.cluster)
	c.mark(slices.Values(unfinished))
	return err
}

func (c *collector) pruneOrMark(ctx context.Context, b *manifest.Summary, newest bool) error {
	if err := manifest.ReadSummary(ctx, c.store, b); err != nil {
		return err
	}
	if !newest && c.retention > 0 && time.Since(b.Time) > c.retention {
		err := manifest.Delete(ctx, c.store, b)
		if err == nil {
			c.collected.Backups = append(c.collected.Backups, b.ID)
		}
		return err
	}
	m, err := manifest.Read(ctx, c.store, b)
	if err == nil {
		c.mark(slices.Values(m.Ledgers()))
	}
	return err
}

func (c *collector) markLists(ctx context.Context) error {
	now, err := cut.ReadMetadata(ctx, c.service.env.Metadata)
	if err != nil {
		return err
	}
	for series := range c.listing {
		if series.Ledger > now.LastLedger() {
			return fmt.Errorf("%s is of a ledger that this cluster has not made; another with the same UUID writes here, "+
				"or the metadata has gone back in time", series.Prefix())
		}
	}
	lists, err := now.Lists(cut.ListPrefixes()...)
	c.uncopied = map[ledger.ID]bool{}
	for _, list := range lists {
		c.mark(manifest.LedgersOf(list))
		for i := range list.Ledgers {
			if l := &list.Ledgers[i]; !l.Copied() {
				c.uncopied[l.ID] = true
			}
		}
	}
	return err
}

// markHeld fails on a damaged hold, since only its holder knows what that needs.
func (c *collector) markHeld(ctx context.Context) error {
	holds, err := manifest.ListHolds(ctx, c.store)
	if err != nil {
		return err
	}
	for _, h := range holds {
		if h.Source != c.cluster {
			continue
		}
		held, err := h.Read(ctx, c.store)
		if errors.Is(err, archive.ErrDamaged) {
			return fmt.Errorf("%w; the next collection of its holder replaces it. If that cluster is gone, run: geminga backup release %s",
				err, h.Holder)
		}
		if err != nil {
			return err
		}
		for _, series := range held {
			c.needed[series] = true
		}
	}
	return nil
}

func (c *collector) sweep(ctx context.Context) error {
	keys, bytes := c.strays, int64(0)
	for series, objects := range c.listing {
		if c.needed[series] || series.Purpose() == archive.ForOffload && c.uncopied[series.Ledger] {
			continue
		}
		for _, o := range objects {
			keys = append(keys, o.Key)
			bytes += o.Size
		}
	}
	if err := c.store.Delete(ctx, keys...); err != nil {
		return err
	}
	c.collected.Objects += len(keys)
	c.collected.Bytes += bytes
	return nil
}

// shrinkOwnHolds lets other clusters delete the objects that this one has restored and no longer needs.
func (c *collector) shrinkOwnHolds(ctx context.Context) error {
	holds, err := manifest.ListHolds(ctx, c.store)
	if err != nil {
		return err
	}
	bySource := map[string][]manifest.Hold{}
	for _, h := range holds {
		if h.Holder == c.cluster {
			bySource[h.Source] = append(bySource[h.Source], h)
		}
	}
	var errs []error
	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		errs = append(errs, c.shrink(ctx, source, bySource[source]))
	}
	return errors.Join(errs...)
}

// shrink leaves one hold on a source, with what is still needed. A damaged hold may have named any of the source's series.
func (c *collector) shrink(ctx context.Context, source string, holds []manifest.Hold) error {
	held, damaged := map[archive.Series]bool{}, false
	for _, h := range holds {
		all, err := h.Read(ctx, c.store)
		switch {
		case errors.Is(err, archive.ErrDamaged):
			damaged = true
		case err != nil:
			return err
		default:
			for _, series := range all {
				held[series] = true
			}
		}
	}
	var kept []archive.Series
	for series := range c.needed {
		if held[series] || damaged && series.Cluster == source {
			kept = append(kept, series)
		}
	}
	if len(holds) == 1 && !damaged && len(kept) == len(held) {
		return nil
	}
	return c.replace(ctx, holds, kept)
}

// replace writes a new hold even if an old one has the same series, because a deletion that seemed to fail may yet take that one.
func (c *collector) replace(ctx context.Context, old []manifest.Hold, kept []archive.Series) error {
	if len(old) > 1 { // a store that refuses deletions must not get another hold with each attempt
		if err := c.store.Delete(ctx, manifest.NewHoldKey(old[0].Source, c.cluster)); err != nil {
			return err
		}
	}
	if err := manifest.WriteHolds(ctx, c.store, c.cluster, kept); err != nil {
		return err
	}
	if err := c.lease.renew(ctx); err != nil {
		return err
	}
	keys := make([]string, len(old))
	for i, h := range old {
		keys[i] = h.Key
	}
	if err := c.store.Delete(ctx, keys...); err != nil {
		return err
	}
	c.collected.Objects += len(keys)
	return nil
}
