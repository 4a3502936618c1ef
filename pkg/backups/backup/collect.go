package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Collected is what a collection has deleted.
type Collected struct {
	Backups []string `json:"backups"` // their ids
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	// Versioned names the stores that keep versions of what was deleted there. Their bytes are not in Bytes, but in VersionedBytes.
	Versioned      []string `json:"versioned,omitempty"`
	VersionedBytes int64    `json:"versionedBytes,omitempty"`
}

var errNoHolds = errors.New("that cluster holds none of this cluster's objects")

// collection is one round over all stores.
type collection struct {
	Collected
	service   *Service
	lease     *lease
	retention time.Duration
	// request may name a backup to delete or a holder to release, in its store.
	request Request
	taken   history
	seen    map[string]bool // the ids of the backups that stay
	damaged []Ref
}

// collect deletes what a request names, and what nothing needs in any store. It notes how that went.
func (s *Service) collect(ctx context.Context, l *lease, r Request) (*Collected, error) {
	c := &collection{
		Collected: Collected{Backups: []string{}}, service: s, lease: l, request: r, seen: map[string]bool{},
		retention: cmp.Or(time.Duration(r.OlderThanSeconds)*time.Second, s.opts.Retention),
	}
	if err := c.checkRequest(ctx); err != nil {
		return nil, err
	}
	err := c.run(ctx)
	if c.Objects+len(c.Backups) > 0 {
		s.env.Logger.Info("objects collected", "backups", len(c.Backups), "objects", c.Objects, "bytes", c.Bytes+c.VersionedBytes)
	}
	return &c.Collected, errors.Join(err, s.editStatus(ctx, func(st *Status) {
		st.Collected, st.CollectError = time.Now(), textOf(err)
		st.noteDamaged(c.damaged...)
		if errors.Is(err, tiering.ErrForked) {
			st.CollectError = "" // the fork is shown by itself, and for just as long as it lasts
		}
	}))
}

// checkRequest refuses one that names a backup or a holder which is not this cluster's to delete.
func (c *collection) checkRequest(ctx context.Context) error {
	r := &c.request
	if r.Backup == "" && r.Kind != Release {
		return nil
	}
	p, err := c.service.env.Stores.Recognize(ctx, r.Store)
	if err != nil {
		return err
	}
	r.Store = p.Name
	o, err := listOwned(ctx, p)
	if err != nil {
		return err
	}
	if r.Kind == Release {
		holds, err := manifest.ListHolds(ctx, p)
		if err == nil && len(o.holdsBy(holds, r.Holder)) == 0 {
			return errNoHolds
		}
		if err != nil {
			return err
		}
		return c.service.env.Stores.History.CheckNotRunning(ctx, p, r.Holder)
	}
	if slices.ContainsFunc(o.Backups, func(b manifest.Summary) bool { return b.ID == r.Backup }) {
		return nil
	}
	if _, err := manifest.Find(ctx, p, r.Backup, ""); errors.Is(err, manifest.ErrNoBackup) {
		return err
	}
	return fmt.Errorf("%w: only the cluster that has taken a backup deletes it, or one that has adopted that cluster", ErrBadRequest)
}

// holdsBy returns the keys of a holder's holds on these folders.
func (o *owned) holdsBy(holds []manifest.Hold, holder string) (keys []string) {
	for _, h := range holds {
		if h.Holder == holder && slices.Contains(o.clusters, h.Source) && !slices.Contains(o.clusters, holder) {
			keys = append(keys, h.Key)
		}
	}
	return keys
}

func (c *collection) run(ctx context.Context) error {
	names, err := c.service.env.Stores.InUse(ctx)
	if err != nil {
		return err
	}
	c.taken, err = c.service.readHistory(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range names {
		one := &collector{collection: c, used: map[archive.Series]bool{}, needed: map[seriesName]bool{}}
		err := one.run(ctx, name)
		if errors.Is(err, tiering.ErrForked) {
			return err
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("collect in the store %q: %w", name, err))
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	return c.forgetDeletedBackups(ctx)
}

func (c *collection) forgetDeletedBackups(ctx context.Context) error {
	var txn metadata.Txn
	for id := range c.taken {
		if !c.seen[id] && len(txn.Ops) < metadata.MaxTxnParts {
			txn = txn.Then(metadata.Delete(takenPrefix + id))
		}
	}
	if len(txn.Ops) == 0 {
		return nil
	}
	_, err := c.service.env.Metadata.Commit(ctx, txn)
	return err
}

// seriesName is a series in whichever store and folder. A list needs every copy of its series, since readers fall back on them.
type seriesName struct {
	ledger ledger.ID
	name   string
}

// collector deletes what nothing needs in one store. The order of its steps is what makes that safe:
//
//   - Objects are listed before the lists of ledgers are read. So the ledger of a listed upload is in its list, or has left it.
//   - Everything is read before the cluster proves that it has no other history. So a copy that is made later needs no more.
//   - Backups are pruned before holds and markers are read a last time. A restore writes both before it looks for its backup a last
//     time.
//   - The lease is renewed before anything is deleted, so no backup or restore of this cluster has run meanwhile.
type collector struct {
	*collection
	place  *tiering.Place
	owned  owned
	proven bool

	expired []*manifest.Summary
	listing archive.Listing
	needed  map[seriesName]bool
	used    map[archive.Series]bool // by this cluster's lists and backups, for its holds
	// uncopied are the ledgers that may be being offloaded.
	uncopied map[ledger.ID]bool
}

func (c *collector) run(ctx context.Context, name string) (err error) {
	c.place, err = c.service.env.Stores.Recognize(ctx, name)
	if err != nil {
		return err
	}
	if err := c.service.env.Stores.History.CheckSole(ctx, c.place); err != nil {
		return err
	}
	c.owned, err = listOwned(ctx, c.place)
	if err != nil {
		return err
	}
	if err := inOrder(ctx, c.markBackups, c.list, c.markLists); err != nil {
		// What the operator has named may be the very backup that cannot be read.
		c.expired = slices.DeleteFunc(c.expired, func(b *manifest.Summary) bool { return !c.isNamed(b) })
		return errors.Join(err, c.deleteBackups(ctx))
	}
	if err := inOrder(ctx, c.deleteBackups, c.release); err != nil {
		return err
	}
	// Neither needs the other, so trouble with a hold does not spread along a chain of restored clusters.
	err = errors.Join(c.sweep(ctx), c.shrinkOwnHolds(ctx))
	for _, cluster := range c.owned.Revived {
		err = errors.Join(err, fmt.Errorf("the adopted cluster %s has run again, so its objects stay. If it is gone for good, run "+
			"geminga stores adopt %[1]s again, and otherwise add --undo", cluster))
	}
	return err
}

func inOrder(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// prove comes before each deletion. Only the first call waits for other histories to answer.
func (c *collector) prove(ctx context.Context) error {
	history := &c.service.env.Stores.History
	check := history.CheckSole
	if !c.proven {
		check = history.Prove
	}
	if err := check(ctx, c.place); err != nil {
		return err
	}
	c.proven = true
	now, err := tiering.AdoptionsIn(ctx, c.place)
	for _, cluster := range c.owned.Adopted {
		if err == nil && !slices.Contains(now.Adopted, cluster) {
			err = fmt.Errorf("the adoption of %s has ended during the collection", cluster)
		}
	}
	return cmp.Or(err, c.lease.renew(ctx))
}

func (c *collector) mark(ledgers ...ledgerlist.Ledger) {
	for _, l := range ledgers {
		if l.Copied() {
			c.used[archive.SeriesOf(&l)] = true
			c.needed[seriesName{l.ID, l.Copy.Series}] = true
		}
	}
}

func (c *collector) isNamed(b *manifest.Summary) bool {
	return b.ID == c.request.Backup && c.place.Name == c.request.Store
}

// markBackups sorts the backups into those that expire and those that stay.
func (c *collector) markBackups(ctx context.Context) error {
	var others []*manifest.Summary
	for i := range c.owned.Backups {
		if b := &c.owned.Backups[i]; c.isNamed(b) {
			c.expired = append(c.expired, b)
		} else {
			others = append(others, b)
		}
	}
	for _, b := range others {
		if err := manifest.ReadSummary(ctx, c.place, b); err != nil {
			return c.unreadable(b, err)
		}
	}
	kept := c.alwaysKept(others)
	for _, b := range others {
		if !slices.Contains(kept, b) && c.retention > 0 && time.Since(b.Time) > c.retention {
			c.expired = append(c.expired, b)
			continue
		}
		m, err := manifest.Read(ctx, c.place, b)
		if err != nil {
			return c.unreadable(b, err)
		}
		c.seen[b.ID] = true
		c.mark(m.Ledgers()...)
	}
	unfinished, _, err := manifest.ReadUnfinished(ctx, c.place, c.place.Cluster)
	c.mark(unfinished...)
	return err
}

// unreadable ends the collection, because nothing else says which objects that backup needs.
func (c *collector) unreadable(b *manifest.Summary, err error) error {
	if archive.IsDamage(err) {
		c.damaged = append(c.damaged, Ref{c.place.Name, b.ID})
	}
	return fmt.Errorf("backup %s: %w", b.ID, err)
}

// alwaysKept returns the newest backup, the newest of this history, and the newest from which nothing was missing.
func (c *collector) alwaysKept(all []*manifest.Summary) []*manifest.Summary {
	var newest, own, complete *manifest.Summary
	for _, b := range all {
		newest = b
		if c.taken.isOwn(b, c.place) {
			own = b
		}
		if b.MissingLedgers == 0 {
			complete = b
		}
	}
	return []*manifest.Summary{newest, own, complete}
}

func (c *collector) deleteBackups(ctx context.Context) error {
	if len(c.expired) == 0 {
		return nil
	}
	if err := c.prove(ctx); err != nil {
		return err
	}
	for _, b := range c.expired {
		if err := manifest.Delete(ctx, c.place, b); err != nil {
			return fmt.Errorf("backup %s: %w", b.ID, err)
		}
		c.Backups = append(c.Backups, b.ID)
	}
	return errors.Join(c.updateLast(ctx), c.service.forgetDeleted(ctx, c.place.Name, c.Backups))
}

// updateLast keeps the age of the last backup from being that of one which is gone.
func (c *collector) updateLast(ctx context.Context) error {
	var newest *manifest.Summary
	for i := range c.owned.Backups {
		if b := &c.owned.Backups[i]; c.seen[b.ID] && c.taken.isOwn(b, c.place) {
			newest = b
		}
	}
	return c.service.editStatus(ctx, func(st *Status) {
		if st.Last != nil && slices.Contains(c.Backups, st.Last.ID) {
			st.Last = newest
		}
	})
}

func (c *collector) list(ctx context.Context) error {
	c.listing = archive.Listing{}
	for _, cluster := range c.owned.clusters {
		if err := c.listing.List(ctx, c.place, archive.ClusterPrefix(cluster)); err != nil {
			return err
		}
	}
	return nil
}

func (c *collector) markLists(ctx context.Context) error {
	now, err := cut.ReadMetadata(ctx, c.service.env.Metadata)
	if err != nil {
		return err
	}
	for series := range c.listing { // older builds write no markers
		if series.Cluster == c.place.Cluster && series.Ledger > now.LastLedger() {
			return c.service.env.Stores.History.Suspect(ctx,
				fmt.Sprintf("the store %q has %s, of a ledger that this cluster has not made", c.place.Name, series.Prefix()))
		}
	}
	state, err := c.service.env.Stores.State(ctx)
	if err != nil {
		return err
	}
	lists, err := now.AllLists(c.service.env.State)
	c.uncopied = map[ledger.ID]bool{}
	for _, list := range lists {
		for l := range manifest.LedgersOf(list) {
			l.Copy = state.Resolve(l.Copy)
			c.mark(l)
		}
		for i := range list.Ledgers {
			if l := &list.Ledgers[i]; !l.Copied() {
				c.uncopied[l.ID] = true
			}
		}
	}
	return err
}

// garbage returns the objects that nothing needs, as far as that has been marked.
func (c *collector) garbage() (keys []string, bytes int64) {
	keys = slices.Clone(c.owned.Strays)
	for series, objects := range c.listing {
		offloading := series.Cluster == c.place.Cluster && series.Purpose() == archive.ForOffload && c.uncopied[series.Ledger]
		if offloading || c.needed[seriesName{series.Ledger, series.Name}] {
			continue
		}
		for _, o := range objects {
			keys = append(keys, o.Key)
			bytes += o.Size
		}
	}
	return keys, bytes
}

func (c *collector) sweep(ctx context.Context) error {
	if err := c.markHeld(ctx); err != nil {
		return err
	}
	if keys, _ := c.garbage(); len(keys) == 0 {
		return nil
	}
	// A clone may have separated while this cluster waited for answers. It has then written its holds.
	if err := inOrder(ctx, c.prove, c.markHeld, c.lease.renew); err != nil {
		return err
	}
	keys, bytes := c.garbage()
	if err := c.place.Delete(ctx, keys...); err != nil {
		return err
	}
	c.Objects += len(keys)
	if versioned, _ := objectstore.KeepsVersions(ctx, c.place.Store); versioned { // a store need not let us ask
		c.Versioned = append(c.Versioned, c.place.Name)
		c.VersionedBytes += bytes
	} else {
		c.Bytes += bytes
	}
	return nil
}
