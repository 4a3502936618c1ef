package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// repairer makes series whole, from any other copy of their ledgers. That is also how a series gets into another store, where all
// of it is missing at first. Its methods may be called from any goroutine.
//
// A ledger's id does not prove that a copy has the same entries: after a rollback, and after a restore, one id can name several
// ledgers. So a copy is used only if it has the same series name, was made from that series, or has the same checksum.
type repairer struct {
	stores   *tiering.Stores
	state    *tiering.State
	copies   func() (*copies, error) // read at the first call
	progress func(bytes int64)
	// lost is a store that the operator has given up.
	lost string

	written atomic.Int64
	down    sync.Map // of outage, by the name of the store
}

// outage spares each further ledger the wait for a store that does not answer.
type outage struct {
	err   error
	until time.Time
}

// copies are all that the cluster can find.
type copies struct {
	*inventory
	// byID has the ledgers of its lists and backups.
	byID map[ledger.ID][]ledgerlist.Ledger
	// byName has where the stores have a series, also in the folders of other clusters.
	byName map[seriesName][]archive.Location
	// unlisted says why a store is missing from byName.
	unlisted error
}

func (s *Service) newRepairer(ctx context.Context, state *tiering.State, progress func(int64)) *repairer {
	r := &repairer{stores: s.env.Stores, state: state, progress: progress}
	r.copies = sync.OnceValues(func() (*copies, error) {
		inv, err := s.readInventory(ctx)
		if err != nil {
			return nil, err
		}
		c := &copies{inventory: inv, byID: map[ledger.ID][]ledgerlist.Ledger{}, byName: map[seriesName][]archive.Location{}}
		for _, n := range inv.needs {
			l := n.ledger
			l.Group = ledgerlist.NoGroup
			c.byID[l.ID] = append(c.byID[l.ID], l)
		}
		for _, name := range r.stores.Names() {
			if err := r.listCopies(ctx, name, c); err != nil && !r.isGivenUp(name) {
				c.unlisted = fmt.Errorf("the store %q: %w", name, err)
			}
		}
		return c, nil
	})
	return r
}

func (r *repairer) listCopies(ctx context.Context, name string, c *copies) error {
	if err := r.stores.Probe(ctx, name); err != nil { // the listing of a store that hangs takes long to fail
		return err
	}
	store, _ := r.stores.Named(name)
	listing := archive.Listing{}
	err := listing.List(ctx, store, archive.LedgersPrefix)
	for series := range listing {
		key := seriesName{series.Ledger, series.Name}
		c.byName[key] = append(c.byName[key], archive.Location{Store: name, Cluster: series.Cluster})
	}
	return err
}

// isGivenUp reports that what a store does not return counts as absent.
func (r *repairer) isGivenUp(store string) bool { return store == r.lost || r.state.Left(store) }

// unrepaired is the error for a series that stays damaged.
type unrepaired struct {
	damage error
	first  ledger.EntryID // of the entries that cannot be read
	// doubt is why a copy that may be intact could not be read. If it is nil, no copy has the entries.
	doubt error
}

func (u *unrepaired) Error() string {
	if u.doubt != nil {
		return fmt.Sprintf("%v; another copy could not be read: %v", u.damage, u.doubt)
	}
	return fmt.Sprintf("%v; there is no other copy", u.damage)
}

func (u *unrepaired) Unwrap() error { return u.damage }

// makeWhole reads a series in its store, and writes what is missing or damaged there. It returns what it has found, or nil.
// The error is *unrepaired if no source could be read, and otherwise one of that store.
func (r *repairer) makeWhole(ctx context.Context, store objectstore.Store, n *need) (found *archive.Damage, _ error) {
	err := archive.Verify(ctx, store, &n.ledger, r.progress)
	found, damaged := errors.AsType[*archive.Damage](err)
	if !damaged {
		return nil, err
	}
	if len(found.Ranges) == 0 {
		return found, &unrepaired{damage: found}
	}
	job := &rewrite{repairer: r, store: store, ledger: n.ledger, left: found.Ranges}
	if err := job.fromAll(ctx, r.sameSeries(&n.ledger, n.listed)); err != nil || len(job.left) == 0 {
		return found, err
	}
	known, err := r.copies()
	if err != nil {
		return found, err
	}
	if err := job.fromOthers(ctx, known); err != nil || len(job.left) == 0 {
		return found, err
	}
	if known.unread != nil && !archive.IsDamage(known.unread) && r.lost == "" {
		job.doubt = cmp.Or(job.doubt, known.unread)
	}
	return found, &unrepaired{damage: found, first: job.left[0].First, doubt: cmp.Or(job.doubt, known.unlisted)}
}

// sameSeries returns the copies that need no proof: the bookies' if the list has that, and the series in other locations.
func (r *repairer) sameSeries(target *ledgerlist.Ledger, listed ledgerlist.Ledger) (all []ledgerlist.Ledger) {
	if listed.OnBookies() {
		all = append(all, listed)
	}
	listed.Group = ledgerlist.NoGroup
	for _, at := range r.stores.Locations(r.state, listed.Copy) {
		if located := at.Of(listed); seriesOf(&located) != seriesOf(target) {
			all = append(all, located)
		}
	}
	return all
}

// rewrite is the repair of one series.
type rewrite struct {
	*repairer
	store  objectstore.Store
	ledger ledgerlist.Ledger
	left   []archive.Range
	doubt  error
}

func (w *rewrite) fromAll(ctx context.Context, sources []ledgerlist.Ledger) error {
	for _, source := range sources {
		if err := w.from(ctx, source); err != nil {
			return err
		}
	}
	return nil
}

func (w *rewrite) fromOthers(ctx context.Context, known *copies) error {
	var candidates []ledgerlist.Ledger
	if l, has := known.onBookies[w.ledger.ID]; has {
		if !l.Closed {
			l.Entries = w.ledger.Entries // the bookies refuse the read if they have fewer
		}
		candidates = append(candidates, l)
	}
	for _, at := range known.byName[seriesName{w.ledger.ID, w.ledger.Copy.Series}] {
		l := at.Of(w.ledger)
		l.Group = ledgerlist.NoGroup
		candidates = append(candidates, l)
	}
	for _, l := range append(candidates, known.byID[w.ledger.ID]...) {
		itself := !l.OnBookies() && seriesOf(&l) == seriesOf(&w.ledger)
		if len(w.left) > 0 && !itself && w.isSame(ctx, l) {
			if err := w.from(ctx, l); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// isSame reports that a copy is proven to have the entries of the ledger.
func (w *rewrite) isSame(ctx context.Context, other ledgerlist.Ledger) bool {
	own := &w.ledger.Copy
	if other.Copied() && (other.Copy.Series == own.Series || other.Copy.Of == own.Series || other.Copy.Series == own.Of) {
		return true
	}
	if own.Sum == 0 || other.Entries < w.ledger.Entries {
		return false
	}
	if other.Entries == w.ledger.Entries && other.Copy.Sum != 0 {
		return other.Copy.Sum == own.Sum
	}
	sum, err := archive.SumOf(ctx, &w.ledger, w.source(other))
	w.noteFailure(ctx, other, err)
	return err == nil && sum == own.Sum
}

// from writes those of the ranges that a source has. It returns only errors of the store that it writes to.
func (w *rewrite) from(ctx context.Context, source ledgerlist.Ledger) error {
	var left []archive.Range
	for _, r := range w.left {
		if int64(r.End) > source.Entries {
			left = append(left, r)
			continue
		}
		bytes, err := archive.Rewrite(ctx, w.store, w.ledger, r, w.source(source))
		w.written.Add(bytes)
		w.progress(bytes)
		if _, ofSource := errors.AsType[archive.SourceError](err); ofSource {
			w.noteFailure(ctx, source, err)
			left = append(left, r)
		} else if err != nil {
			return err
		}
	}
	w.left = left
	return context.Cause(ctx)
}

func (r *repairer) source(l ledgerlist.Ledger) archive.Source {
	if l.OnBookies() {
		return r.stores.Source(l)
	}
	stored, _ := r.down.Load(l.Copy.Store)
	if o, down := stored.(outage); down && time.Now().Before(o.until) {
		return func(context.Context, ledger.EntryID, ledger.Limits) ([]ledger.Entry, error) { return nil, o.err }
	}
	return r.stores.ExactSource(l)
}

// noteFailure tells a source that lacks the entries from one that could not be asked.
func (w *rewrite) noteFailure(ctx context.Context, source ledgerlist.Ledger, err error) {
	if err == nil || archive.IsDamage(err) || errors.Is(err, ledger.ErrNoLedger) || errors.Is(err, ledger.ErrNoEntry) {
		return
	}
	name := source.Copy.Store
	if source.OnBookies() || !w.isGivenUp(name) {
		w.doubt = err
	}
	stored, _ := w.down.Load(name)
	if o, _ := stored.(outage); !source.OnBookies() && time.Now().After(o.until) {
		if err := w.stores.Probe(ctx, name); err != nil {
			w.down.Store(name, outage{err, time.Now().Add(time.Minute)})
		}
	}
}

// losses says who misses the entries of a series that stays damaged.
func (n *need) losses(table *keyspace.Table, u *unrepaired) (all []manifest.Loss) {
	byList := map[string]int{}
	for _, user := range n.users {
		if user.entries <= int64(u.first) {
			continue
		}
		i, known := byList[user.list]
		if !known {
			i = len(all)
			byList[user.list] = i
			all = append(all, manifest.Loss{
				Name: table.Describe(user.list), Ledger: n.ledger.ID, Store: n.ledger.Copy.Store, Series: n.ledger.Copy.Series,
				Bytes: n.ledger.Bytes, Reason: fmt.Sprintf("%.600s", textOf(u)),
			})
		}
		loss := &all[i]
		loss.Entries = max(loss.Entries, user.entries)
		loss.Live = loss.Live || user.backups == 0
		loss.Backups += user.backups
		loss.NewestBackup = max(loss.NewestBackup, user.newest)
	}
	return all
}
