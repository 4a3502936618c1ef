package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/backup/cut"
	"geminga/pkg/broker/backup/manifest"
	"geminga/pkg/broker/tiering"
	"geminga/pkg/messaging/archive"
	"geminga/pkg/messaging/managedledger/ledgerlist"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/objectstore"
	"geminga/pkg/sys/jobs"
)

const (
	// smallAtOnce ledgers of less than smallLedger bytes are uploaded at a time, since their time goes into waiting for the store.
	// Larger ones each take a part's memory.
	smallAtOnce = 32
	smallLedger = 1 << 20
	largeAtOnce = 4

	uploadTries = 4
	// A series that has been extended so often, by little each time, is written anew. Reading it would take too many requests.
	maxUploads = 64
	// saveEvery is the most of its work that a backup loses when its broker dies.
	saveEvery = time.Minute
)

// origin says which entries a series has: those of a ledger of this cluster's bookies, or of a series in another store.
type origin struct {
	id ledger.ID
	of string
}

// copier brings the ledgers of cuts into a store. It uploads only what no earlier backup and no offloading has put there.
type copier struct {
	stores    *tiering.Stores
	store     objectstore.Store
	storeName string
	cluster   string
	lease     *lease
	progress  *progress
	uploaded  atomic.Int64

	listing    archive.Listing
	listed     map[string]bool // by cluster
	unfinished bool            // the store has a note of an unfinished backup

	mu    sync.Mutex
	known map[origin]ledgerlist.Ledger // the series that can be extended
	saved time.Time
}

func (s *Service) newCopier(ctx context.Context, l *lease, storeName string, p *progress) (*copier, error) {
	store, err := s.env.Stores.Recognize(ctx, storeName)
	if err != nil {
		return nil, err
	}
	c := &copier{
		stores: s.env.Stores, store: store, storeName: storeName, lease: l, progress: p, listing: archive.Listing{},
		listed: map[string]bool{}, known: map[origin]ledgerlist.Ledger{}, saved: time.Now(),
	}
	c.cluster, err = s.env.Stores.UUID(ctx)
	if err != nil {
		return nil, err
	}
	earlier, err := c.earlierLedgers(ctx)
	if err == nil {
		err = c.list(ctx, c.cluster)
	}
	for _, copied := range earlier {
		key := origin{copied.ID, copied.Copy.Of}
		ours := copied.Copy.Cluster == c.cluster && archive.SeriesOf(&copied).Purpose() == archive.ForBackup
		if ours && copied.Entries >= c.known[key].Entries && c.listing.Check(&copied) == nil {
			c.known[key] = copied
		}
	}
	return c, err
}

// earlierLedgers returns those of the newest backup, and of one that has not been finished. If the newest is damaged, this backup
// uploads everything.
func (c *copier) earlierLedgers(ctx context.Context) ([]ledgerlist.Ledger, error) {
	unfinished, err := manifest.ReadUnfinished(ctx, c.store, c.cluster)
	if err != nil {
		return nil, err
	}
	c.unfinished = len(unfinished) > 0
	folder, err := manifest.List(ctx, c.store, c.cluster)
	if err != nil || len(folder.Backups) == 0 {
		return unfinished, err
	}
	m, err := readBackup(ctx, c.store, &folder.Backups[len(folder.Backups)-1])
	switch {
	case errors.Is(err, archive.ErrDamaged), errors.Is(err, objectstore.ErrNotFound):
		return unfinished, nil
	case err != nil:
		return nil, err
	}
	return append(m.Ledgers(), unfinished...), nil
}

func readBackup(ctx context.Context, store objectstore.Store, s *manifest.Summary) (*manifest.Manifest, error) {
	if err := manifest.ReadSummary(ctx, store, s); err != nil {
		return nil, err
	}
	return manifest.Read(ctx, store, s)
}

func (c *copier) list(ctx context.Context, cluster string) error {
	if c.listed[cluster] {
		return nil
	}
	c.listed[cluster] = true
	return c.listing.List(ctx, c.store, archive.ClusterPrefix(cluster))
}

// transfer is a ledger of a cut that the store lacks in whole or in part.
type transfer struct {
	source ledgerlist.Ledger
	// base is what the store has; without entries, it only names the series.
	base  ledgerlist.Ledger
	bytes int64 // to upload, as far as that is known
	done  func(ledgerlist.Ledger)
}

// copyAll gives every ledger of the manifest a Copy in the store, and takes its group away.
func (c *copier) copyAll(ctx context.Context, m *manifest.Manifest) error {
	var all []*transfer
	for _, list := range m.Lists {
		for i, l := range list.Ledgers {
			all = append(all, &transfer{source: l, done: func(copied ledgerlist.Ledger) { list.Ledgers[i] = copied }})
		}
		if compacted := list.Compacted; compacted != nil && compacted.Entries == 0 {
			compacted.Group = ledgerlist.NoGroup
		} else if compacted != nil {
			all = append(all, &transfer{source: compacted.Ledger(), done: func(copied ledgerlist.Ledger) {
				compacted.Group, compacted.Copy = copied.Group, copied.Copy
			}})
		}
	}
	var small, large []*transfer
	var total int64
	for _, t := range all {
		needed, err := c.plan(ctx, t)
		switch {
		case err != nil:
			return err
		case !needed:
		case t.bytes < smallLedger && (t.source.Bytes > 0 || t.source.Entries-t.base.Entries < 100):
			small = append(small, t)
		default:
			large = append(large, t)
		}
		total += t.bytes
	}
	c.progress.begin(step{"uploading", total, true})
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var both sync.WaitGroup
	both.Go(func() { c.uploadAll(ctx, cancel, small, smallAtOnce) })
	c.uploadAll(ctx, cancel, large, largeAtOnce)
	both.Wait()
	return context.Cause(ctx)
}

// plan finishes a transfer that needs no upload, and reports whether it needs one.
func (c *copier) plan(ctx context.Context, t *transfer) (needed bool, _ error) {
	l := t.source
	l.Group = ledgerlist.NoGroup
	if l.Copied() && l.Copy.Store == c.storeName {
		err := c.checkThere(ctx, &l)
		if err == nil {
			t.done(l)
			return false, nil
		}
		if !t.source.OnBookies() || !errors.Is(err, archive.ErrIncomplete) {
			return false, err
		}
	}
	key := origin{id: l.ID}
	if !t.source.OnBookies() {
		key.of = l.Copy.Series
	}
	base, found := c.known[key]
	if found && base.Entries >= l.Entries {
		l.Copy = base.Copy
		if base.Entries == l.Entries {
			l.Bytes = base.Bytes
		}
		t.done(l)
		return false, nil
	}
	if !found || base.Copy.Uploads >= maxUploads && base.Bytes < int64(base.Copy.Uploads)*smallLedger {
		base = ledgerlist.Ledger{Copy: ledgerlist.Copy{Cluster: c.cluster, Series: archive.NewSeries(archive.ForBackup), Of: key.of}}
	}
	t.base, t.bytes = base, max(0, l.Bytes-base.Bytes)
	return true, nil
}

// checkThere asks again for a series that the listing lacks, since it may have been offloaded after that was made.
func (c *copier) checkThere(ctx context.Context, l *ledgerlist.Ledger) error {
	if err := c.list(ctx, l.Copy.Cluster); err != nil || c.listing.Check(l) == nil {
		return err
	}
	return archive.CheckListed(ctx, c.store, l)
}

func (c *copier) uploadAll(ctx context.Context, fail context.CancelCauseFunc, all []*transfer, atOnce int) {
	jobs.Some(len(all), atOnce, func(i int) {
		if ctx.Err() != nil {
			return
		}
		err := c.upload(ctx, all[i])
		for try := 1; err != nil && try < uploadTries && !errors.Is(err, cut.ErrChanged); try++ {
			if jobs.Receive(ctx, time.After(time.Second<<try/4)) {
				err = c.upload(ctx, all[i])
			}
		}
		if err != nil {
			fail(err)
		}
	})
}

func (c *copier) upload(ctx context.Context, t *transfer) error {
	l := t.source
	l.Group, l.Copy = ledgerlist.NoGroup, t.base.Copy
	upload := archive.Upload{
		Store: c.store, Ledger: l, From: ledger.EntryID(t.base.Entries), Source: c.stores.Source(t.source), Progress: c.progress.add,
	}
	bytes, err := upload.Run(ctx)
	if errors.Is(err, archive.ErrDamaged) {
		c.stores.NoteFailure(c.storeName, err)
	}
	if err != nil {
		return cut.ChangedIfGone(err)
	}
	l.Bytes, l.Copy = t.base.Bytes+bytes, upload.Ledger.Copy
	l.Copy.Store, l.Copy.At, l.Copy.Uploads = c.storeName, time.Now().UnixMilli(), l.Copy.Uploads+1
	c.uploaded.Add(bytes)
	c.mu.Lock()
	t.done(l)
	c.known[origin{l.ID, l.Copy.Of}] = l
	save := time.Since(c.saved) >= saveEvery
	if save {
		c.saved = time.Now()
	}
	c.mu.Unlock()
	if save {
		c.saveUnfinished(ctx)
	}
	return nil
}

// saveUnfinished lets the next backup go on with what this one has uploaded. If it fails, that is uploaded again.
func (c *copier) saveUnfinished(ctx context.Context) {
	if c.uploaded.Load() == 0 || c.lease.renew(ctx) != nil {
		return
	}
	c.mu.Lock()
	ledgers := slices.Collect(maps.Values(c.known))
	c.unfinished = true
	c.mu.Unlock()
	_ = manifest.WriteUnfinished(ctx, c.store, c.cluster, ledgers)
}

// publish renews the lease around the summary. So no collector has run since the first upload, and none has missed the backup.
func (c *copier) publish(ctx context.Context, summary *manifest.Summary, m *manifest.Manifest) error {
	c.progress.begin(step{text: "writing the manifest"})
	steps := []func() error{
		func() error { return manifest.Write(ctx, c.store, summary, m) },
		func() error { return c.lease.renew(ctx) },
		func() error { return manifest.Publish(ctx, c.store, summary) },
		func() error { return c.lease.renew(ctx) },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			_ = manifest.Delete(context.WithoutCancel(ctx), c.store, summary) // what is not known to be good must not be listed
			c.saveUnfinished(ctx)
			return err
		}
	}
	if c.unfinished {
		_ = manifest.WriteUnfinished(ctx, c.store, c.cluster, nil) // else the next backup removes it
	}
	return nil
}
