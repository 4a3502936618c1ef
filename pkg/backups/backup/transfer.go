package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/sys/jobs"
)

const (
	// smallAtOnce ledgers of less than smallLedger bytes are uploaded at a time, since their time goes into waiting for the store.
	// Larger ones each take a part's memory.
	smallAtOnce = 32
	smallLedger = 1 << 20
	largeAtOnce = 4

	uploadTries = 4
)

// upload is the writing of one ledger.
type upload struct {
	small bool
	run   func(context.Context) error
}

// uploadAll stops at the first upload that fails.
func uploadAll(ctx context.Context, all []upload) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	bySize := map[bool][]upload{}
	for _, u := range all {
		bySize[u.small] = append(bySize[u.small], u)
	}
	var both sync.WaitGroup
	for small, atOnce := range map[bool]int{true: smallAtOnce, false: largeAtOnce} {
		both.Go(func() {
			jobs.Some(len(bySize[small]), atOnce, func(i int) {
				if ctx.Err() != nil {
					return
				}
				if err := bySize[small][i].run(ctx); err != nil {
					cancel(err)
				}
			})
		})
	}
	both.Wait()
	return context.Cause(ctx)
}

// withRetries calls try a few times, until it succeeds or final says that its error will not pass.
func withRetries(ctx context.Context, try func() error, final func(error) bool) error {
	err := try()
	for n := 1; err != nil && n < uploadTries && !final(err) && jobs.Receive(ctx, time.After(time.Second<<n/4)); n++ {
		err = try()
	}
	return err
}

// transfers copies series into one store, under the names that they have.
type transfers struct {
	place    *tiering.Place
	state    *keyspace.Table
	repairer *repairer
	progress *progress
	suspect  func(ledgerlist.Ledger)

	mu     sync.Mutex
	done   map[seriesAt]int64 // the entries that are verified there
	failed map[seriesAt]*unrepaired
	losses map[seriesAt][]manifest.Loss
}

func (s *Service) newTransfers(ctx context.Context, p *tiering.Place, state *tiering.State, progress *progress) *transfers {
	return &transfers{
		place: p, state: s.env.State, repairer: s.newRepairer(ctx, state, progress.add), progress: progress, suspect: s.Suspect,
		done: map[seriesAt]int64{}, failed: map[seriesAt]*unrepaired{}, losses: map[seriesAt][]manifest.Loss{},
	}
}

// copyAll makes the series whole, as far as there are sources for them. It does not read one that the store lists as complete if it
// has verified that before, or if trust says so.
func (t *transfers) copyAll(ctx context.Context, what string, all []*need, trust func(*need) bool) error {
	listing, err := listAll(ctx, t.place, ledgersOf(all))
	if err != nil {
		return err
	}
	var uploads []upload
	var bytes int64
	for _, n := range all {
		if listing.Check(&n.ledger) != nil || t.done[seriesOf(&n.ledger)] < n.ledger.Entries && !trust(n) {
			uploads = append(uploads, upload{n.ledger.Bytes < smallLedger, func(ctx context.Context) error { return t.copy(ctx, n) }})
			bytes += n.ledger.Bytes
		}
	}
	t.progress.begin(step{what, bytes, true})
	return uploadAll(ctx, uploads)
}

func (t *transfers) copy(ctx context.Context, n *need) error {
	err := withRetries(ctx, func() error {
		_, err := t.repairer.makeWhole(ctx, t.place, n)
		return err
	}, isCertainLoss)
	at := seriesOf(&n.ledger)
	t.mu.Lock()
	defer t.mu.Unlock()
	if lost, stays := errors.AsType[*unrepaired](err); stays {
		t.failed[at], t.losses[at] = lost, n.losses(t.state, lost)
		return nil
	}
	if err != nil {
		t.suspect(n.ledger) // a write that has failed may have left wrong bytes, which no listing shows
		return err
	}
	t.done[at] = n.ledger.Entries
	delete(t.failed, at)
	delete(t.losses, at)
	return nil
}

func isCertainLoss(err error) bool {
	lost, stays := errors.AsType[*unrepaired](err)
	return stays && lost.doubt == nil
}

func (t *transfers) missing() []manifest.Loss { return (&Checked{losses: t.losses}).missing() }
