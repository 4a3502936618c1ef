package balancer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// topicsPerRound are closed at a time while a shutdown has time to spare: the fewer, the shorter each one pauses.
const topicsPerRound = 64

// LeavingBundle is a bundle of a broker that shuts down.
type LeavingBundle struct {
	*ownership.Bundle
	transfer *transfer
	open     []*serving.Loaded
}

// TransferAll gives the bundles to other brokers, the busiest first, and serves the rest meanwhile. After a quarter of the time
// of ctx it returns those that are left, with their transfers begun; ReleaseRest ends these once their topics are closed.
func (bm *Mover) TransferAll(ctx context.Context) (rest []LeavingBundle) {
	if !bm.owners.Clustered() || !bm.load.opts.Load().Enabled {
		return nil
	}
	spare, closed := metastore.Timeout, time.Now().Add(planTime)
	if end, ok := ctx.Deadline(); ok {
		spare, closed = time.Until(end)/4, end.Add(-min(metastore.Timeout, time.Until(end)/2))
	}
	spareCtx, cancel := context.WithTimeout(ctx, spare)
	defer cancel()
	rest = bm.chooseNextOwners(spareCtx)
	for len(rest) > 0 && spareCtx.Err() == nil {
		var round sync.WaitGroup
		for topics := 0; len(rest) > 0 && topics < topicsPerRound; rest = rest[1:] {
			p := rest[0]
			topics += max(1, len(p.open))
			round.Go(func() { bm.moveBefore(ctx, closed, p) })
		}
		over := make(chan struct{})
		bm.moving.Go(func() {
			round.Wait()
			close(over)
		})
		jobs.Receive(spareCtx, over)
	}
	return slices.DeleteFunc(rest, func(p LeavingBundle) bool { return !bm.beginTransfer(p.Bundle, p.transfer, p.open) })
}

// moveBefore stops waiting for topics in time to write the owner record.
func (bm *Mover) moveBefore(ctx context.Context, closed time.Time, p LeavingBundle) {
	closing, cancel := context.WithDeadline(ctx, closed)
	defer cancel()
	err := bm.unload(closing, p.Bundle, p.transfer, func(context.Context) error { return bm.recordMove(ctx, p.Bundle, p.transfer) })
	if err != nil && !errors.Is(err, metastore.ErrConflict) {
		bm.log.Warn("bundle is not handed over", "bundle", p.Key, "error", err)
	}
}

// chooseNextOwners reports that this broker is leaving, so that it gets no more bundles, and assigns its own to the others.
func (bm *Mover) chooseNextOwners(ctx context.Context) (all []LeavingBundle) {
	l, sample := bm.load, bm.load.last.Load()
	if err := l.store(ctx, l.newReport(sample, l.done.Load())); err != nil {
		return nil
	}
	members, loads := l.notLeaving(bm.keepReachable(ctx, bm.owners.Live()[1:]))
	if len(members) == 0 {
		return nil
	}
	open := map[*ownership.Bundle][]*serving.Loaded{}
	for _, lt := range bm.topics.All(nil) {
		open[lt.Bundle] = append(open[lt.Bundle], lt)
	}
	var bundles []balance.Bundle
	mine := bm.owners.All()
	for _, b := range mine {
		ns, _ := ownership.BundleOfKey(b.Key)
		bundles = append(bundles, balance.Bundle{
			Key: b.Key, Rates: sample.bundles[b.Key].Rates, Topics: max(len(open[b]), len(b.Unopened())), Racks: l.self.PreferredRacks(ns),
		})
	}
	next := balance.Successors(bundles, loads, l.opts.Load().Options)
	for _, b := range mine {
		to := members[slices.IndexFunc(members, func(m ownership.Member) bool { return m.ID == next[b.Key] })]
		// No new cool-down: after a restart the bundle may come back.
		all = append(all, LeavingBundle{b, &transfer{to: to, reason: reasonShutdown, movedAt: b.MovedAt, reopen: true}, open[b]})
	}
	slices.SortFunc(all, func(a, b LeavingBundle) int {
		return cmp.Compare(sample.bundles[b.Key].Traffic(), sample.bundles[a.Key].Traffic())
	})
	return all
}

func (bm *Mover) keepReachable(ctx context.Context, members []ownership.Member) []ownership.Member {
	var asked sync.WaitGroup
	for i, m := range members {
		asked.Go(func() {
			if !bm.owners.Reachable(ctx, m) {
				members[i].ID = ""
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(members, func(m ownership.Member) bool { return m.ID == "" })
}

// ReleaseRest writes the owner records of the bundles that TransferAll has left, and frees those without a next owner.
func (bm *Mover) ReleaseRest(ctx context.Context, rest []LeavingBundle) error {
	errs := make([]error, len(rest))
	for i, p := range rest {
		bm.moving.Go(func() {
			err := bm.recordMove(ctx, p.Bundle, p.transfer)
			bm.endTransfer(p.Bundle, p.transfer, err)
			if !errors.Is(err, ownership.ErrMoved) {
				errs[i] = err
			}
		})
	}
	err := bm.owners.ReleaseAll(ctx)
	bm.moving.Wait()
	return errors.Join(err, cmp.Or(errs...))
}
