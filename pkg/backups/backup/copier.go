package backup

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/cut"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

const (
	// A series that has been extended so often, by little each time, is written anew. Reading it would take too many requests.
	maxUploads = 64
	// saveEvery is the most of its work that a backup loses when its broker dies.
	saveEvery = time.Minute

	// Each backup reads some of the objects that it shares, while the bookies may still be able to replace them.
	sampleBytes   = 64 << 20
	sampleLedgers = 256
)

// copier brings the ledgers of cuts into a store. It uploads only what no earlier backup and no offloading has put there.
type copier struct {
	service  *Service
	place    *tiering.Place
	lease    *lease
	progress *progress
	checker  *checker
	// forked forbids extending a series, since the other history may be extending it too.
	forked   bool
	uploaded atomic.Int64

	mu      sync.Mutex
	earlier *earlier
	saved   time.Time
	missing map[seriesAt][]manifest.Loss // of the last cut
}

func (s *Service) newCopier(ctx context.Context, l *lease, storeName string, p *progress) (*copier, error) {
	place, err := s.env.Stores.Recognize(ctx, storeName)
	if err != nil {
		return nil, err
	}
	c := &copier{service: s, place: place, lease: l, progress: p, saved: time.Now()}
	c.forked, err = s.env.Stores.History.Claim(ctx, place)
	if err != nil {
		return nil, err
	}
	c.earlier, err = s.readEarlier(ctx, place)
	return c, err
}

// transfer is a ledger of a cut.
type transfer struct {
	list   string
	source ledgerlist.Ledger
	done   func(ledgerlist.Ledger)

	// shared is a series that the backup names, or extends. It is nil if the ledger is uploaded from its first entry.
	shared *need
	// copied says that shared is not in this store yet, or that nothing proves it to be intact there.
	copied bool
	// read has shared verified and repaired before it is used.
	read bool
}

func transfersOf(m *manifest.Manifest) (all []*transfer) {
	for key, list := range m.Lists {
		for i, l := range list.Ledgers {
			all = append(all, &transfer{list: key, source: l, done: func(copied ledgerlist.Ledger) { list.Ledgers[i] = copied }})
		}
		if compacted := list.Compacted; compacted != nil && compacted.Entries == 0 {
			compacted.Group = ledgerlist.NoGroup
		} else if compacted != nil {
			all = append(all, &transfer{list: key, source: compacted.Ledger(), done: func(copied ledgerlist.Ledger) {
				compacted.Group, compacted.Copy = copied.Group, copied.Copy
			}})
		}
	}
	return all
}

// copyAll gives every ledger of the manifest a Copy in the store, and takes its group away. It notes those that no copy has.
func (c *copier) copyAll(ctx context.Context, m *manifest.Manifest) error {
	state, err := c.service.env.Stores.State(ctx)
	if err != nil {
		return err
	}
	c.checker, err = c.service.newChecker(ctx, state, c.progress)
	if err != nil {
		return err
	}
	c.missing = map[seriesAt][]manifest.Loss{}
	all := transfersOf(m)
	if err := c.planAll(ctx, state, all); err != nil {
		return err
	}
	var uploads []upload
	var total int64
	for _, t := range all {
		bytes, small := t.size()
		uploads = append(uploads, upload{small, func(ctx context.Context) error { return c.transfer(ctx, t) }})
		total += bytes
	}
	c.progress.begin(step{"uploading", total, true})
	err = uploadAll(ctx, uploads)
	c.uploaded.Add(c.checker.repairer.written.Load())
	for at := range c.missing {
		m.Missing = append(m.Missing, at.Series)
	}
	return err
}

// size returns the bytes to read or write, as far as they are known.
func (t *transfer) size() (bytes int64, small bool) {
	entries, bytes := t.source.Entries, t.source.Bytes
	if t.shared != nil && !t.read {
		entries, bytes = entries-t.shared.ledger.Entries, max(0, bytes-t.shared.ledger.Bytes)
	}
	return bytes, bytes < smallLedger && (t.source.Bytes > 0 || entries < 100)
}

func (c *copier) planAll(ctx context.Context, state *tiering.State, all []*transfer) error {
	var shared []*need
	for _, t := range all {
		c.plan(state, t)
		if t.shared != nil {
			t.shared.users = []user{{list: t.list, entries: t.shared.ledger.Entries}}
			shared = append(shared, t.shared)
		}
	}
	listing, err := listAll(ctx, c.place, ledgersOf(shared))
	for _, t := range all {
		if t.shared == nil {
			continue
		}
		l := &t.shared.ledger
		if l.Entries < t.source.Entries && !c.mayExtend(l, listing) {
			t.shared = nil
			continue
		}
		_, damaged := c.checker.recorded[damagedKey(seriesOf(l))]
		t.read = t.copied || damaged || listing.Check(l) != nil
	}
	if c.service.opts.VerifyRate > 0 {
		sample(all)
	}
	return err
}

// plan finds the series that has a ledger, or its beginning.
func (c *copier) plan(state *tiering.State, t *transfer) {
	l := t.source
	l.Group = ledgerlist.NoGroup
	if !l.Copied() {
		if base, found := c.earlier.fromBookies[l.ID]; found && base.Entries <= l.Entries {
			listed := base
			listed.Group = t.source.Group
			t.shared = &need{ledger: base, listed: listed}
		}
		return
	}
	l.Copy = state.Resolve(l.Copy)
	l.Copy.Of = l.Copy.Series
	// Objects in another cluster's folder are held if they were restored. If they were offloaded during a separation, they may not be.
	if l.Copy.Store != c.place.Name || l.Copy.Cluster != c.place.Cluster && t.source.OnBookies() {
		l = c.place.Home().Of(l)
		t.copied = c.earlier.copied[archive.SeriesOf(&l)].Entries < l.Entries
	}
	t.shared = &need{ledger: l, listed: t.source}
}

func (c *copier) mayExtend(base *ledgerlist.Ledger, listing archive.Listing) bool {
	fragmented := base.Copy.Uploads >= maxUploads && base.Bytes < int64(base.Copy.Uploads)*smallLedger
	return !c.forked && !fragmented && listing.EndsWith(base)
}

// sample chooses some shared series to be read, first among those that the bookies can replace.
func sample(all []*transfer) {
	shared := slices.DeleteFunc(slices.Clone(all), func(t *transfer) bool { return t.shared == nil || t.read })
	rand.Shuffle(len(shared), func(i, j int) { shared[i], shared[j] = shared[j], shared[i] })
	slices.SortStableFunc(shared, func(a, b *transfer) int { return cmp.Compare(min(b.source.Group, 1), min(a.source.Group, 1)) })
	bytes, ledgers := int64(sampleBytes), sampleLedgers
	for _, t := range shared {
		if size := t.shared.ledger.Bytes; size <= bytes && ledgers > 0 {
			t.read = true
			bytes -= size
			ledgers--
		}
	}
}

func (c *copier) transfer(ctx context.Context, t *transfer) error {
	if t.read {
		whole, err := c.readShared(ctx, t)
		if err != nil {
			return err
		}
		if !whole && t.source.OnBookies() {
			t.shared = nil
		}
	}
	if t.shared == nil || t.shared.ledger.Entries < t.source.Entries {
		return withRetries(ctx, func() error { return c.upload(ctx, t) }, func(err error) bool { return errors.Is(err, cut.ErrChanged) })
	}
	l := t.source
	l.Group, l.Copy, l.Bytes = ledgerlist.NoGroup, t.shared.ledger.Copy, t.shared.ledger.Bytes
	c.finish(ctx, t, l)
	return nil
}

// readShared reports whether a series is whole now. One that only a store should have, and that none has, is missing from the
// backup. The backup still names it, so that it is complete if the objects come back.
func (c *copier) readShared(ctx context.Context, t *transfer) (whole bool, _ error) {
	var found *archive.Damage
	err := withRetries(ctx, func() (err error) {
		found, err = c.checker.repairer.makeWhole(ctx, c.place, t.shared)
		return err
	}, isCertainLoss)
	lost, stays := errors.AsType[*unrepaired](err)
	if stays && !t.source.OnBookies() {
		c.mu.Lock()
		at := seriesOf(&t.shared.ledger)
		c.missing[at] = append(c.missing[at], t.shared.losses(c.service.env.State, lost)...)
		c.mu.Unlock()
	}
	if t.copied && stays {
		listed := t.source
		listed.Copy = c.checker.repairer.state.Resolve(listed.Copy)
		c.service.Suspect(listed)
		return false, nil
	}
	if t.copied {
		return err == nil, err
	}
	return err == nil, c.checker.settle(ctx, t.shared, found, err)
}

// upload writes the entries that the shared series lacks, or all of them to a new one.
func (c *copier) upload(ctx context.Context, t *transfer) error {
	base := ledgerlist.Ledger{Copy: ledgerlist.Copy{Cluster: c.place.Cluster, Series: archive.NewSeries(archive.ForBackup)}}
	if t.shared != nil {
		base = t.shared.ledger
	}
	l, stores := t.source, c.service.env.Stores
	l.Group, l.Copy = ledgerlist.NoGroup, base.Copy
	upload := archive.Upload{
		Store: c.place, Ledger: l, From: ledger.EntryID(base.Entries), Source: stores.Source(t.source), Progress: c.progress.add,
	}
	bytes, err := upload.Run(ctx)
	if errors.Is(err, archive.ErrDamaged) {
		stores.NoteFailure(c.place.Name, err)
	}
	if err != nil {
		return cut.ChangedIfGone(err)
	}
	l.Bytes, l.Copy = base.Bytes+bytes, upload.Ledger.Copy
	l.Copy.Store, l.Copy.At, l.Copy.Uploads = c.place.Name, time.Now().UnixMilli(), l.Copy.Uploads+1
	c.uploaded.Add(bytes)
	c.finish(ctx, t, l)
	return nil
}

func (c *copier) finish(ctx context.Context, t *transfer, l ledgerlist.Ledger) {
	c.mu.Lock()
	t.done(l)
	if c.missing[seriesOf(&l)] == nil {
		c.earlier.add(l)
	}
	save := time.Since(c.saved) >= saveEvery
	if save {
		c.saved = time.Now()
	}
	c.mu.Unlock()
	if save {
		c.saveUnfinished(ctx)
	}
}

// saveUnfinished lets the next backup go on with what this one has uploaded. If it fails, that is uploaded again.
func (c *copier) saveUnfinished(ctx context.Context) {
	nothing := c.uploaded.Load() == 0 && (c.checker == nil || c.checker.repairer.written.Load() == 0)
	if nothing || c.lease.renew(ctx) != nil {
		return
	}
	c.mu.Lock()
	ledgers := slices.AppendSeq(slices.Collect(maps.Values(c.earlier.fromBookies)), maps.Values(c.earlier.copied))
	c.earlier.unfinished = true
	c.mu.Unlock()
	_ = c.service.writeUnfinished(ctx, c.place, ledgers)
}

// publish renews the lease around the summary. So no collector has run since the first upload, and none has missed the backup.
func (c *copier) publish(ctx context.Context, summary *manifest.Summary, m *manifest.Manifest) error {
	c.progress.begin(step{text: "writing the manifest"})
	steps := []func() error{
		func() error { return manifest.Write(ctx, c.place, summary, m) },
		func() error { return c.service.noteTaken(ctx, summary.ID) },
		func() error { return c.lease.renew(ctx) },
		func() error { return manifest.Publish(ctx, c.place, summary) },
		func() error { return c.lease.renew(ctx) },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			_ = manifest.Delete(context.WithoutCancel(ctx), c.place, summary) // what is not known to be good must not be listed
			c.saveUnfinished(ctx)
			return err
		}
	}
	if c.earlier.unfinished {
		_ = c.service.writeUnfinished(ctx, c.place, nil) // else the next backup removes it
	}
	return nil
}
