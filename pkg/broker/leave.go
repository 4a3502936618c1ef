package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"geminga/pkg/balance"
)

// waveTopics are closed at a time while a leaving broker has time to spare: the fewer, the shorter each one pauses.
const waveTopics = 64

// parting is a bundle of a broker that shuts down.
type parting struct {
	*bundle
	dep  *departure
	open []*hosted
}

// leave gives the bundles to other brokers, the busiest first, and serves the rest meanwhile. That may take a quarter of
// the time. The departure of those that are left then has begun; release ends it, once their topics are closed.
func (bm *bundleMover) leave(ctx context.Context) (rest []parting) {
	if !bm.opts.clustered() || !bm.load.opts.Load().Enabled {
		return nil
	}
	spare, closed := silence, time.Now().Add(planTime)
	if end, ok := ctx.Deadline(); ok {
		spare, closed = time.Until(end)/4, end.Add(-min(silence, time.Until(end)/2))
	}
	gently, cancel := context.WithTimeout(ctx, spare)
	defer cancel()
	rest = bm.nameSuccessors(gently)
	for len(rest) > 0 && gently.Err() == nil {
		var wave sync.WaitGroup
		for topics := 0; len(rest) > 0 && topics < waveTopics; rest = rest[1:] {
			p := rest[0]
			topics += max(1, len(p.open))
			wave.Go(func() { bm.moveBefore(ctx, closed, p) })
		}
		over := make(chan struct{})
		bm.waves.Go(func() { wave.Wait(); close(over) })
		receive(gently, over)
	}
	return slices.DeleteFunc(rest, func(p parting) bool { return !bm.depart(p.bundle, p.dep, p.open) })
}

// moveBefore stops waiting for topics in time to write the owner record.
func (bm *bundleMover) moveBefore(ctx context.Context, closed time.Time, p parting) {
	closing, cancel := context.WithDeadline(ctx, closed)
	defer cancel()
	err := bm.giveUp(closing, p.bundle, p.dep, func(context.Context) error { return bm.recordMove(ctx, p.bundle, p.dep) })
	if err != nil && !errors.Is(err, errConflict) {
		bm.log.Warn("Bundle is not handed over", "bundle", p.key, "error", err)
	}
}

// nameSuccessors tells the other brokers to give this one nothing more, and deals its bundles out to them.
func (bm *bundleMover) nameSuccessors(ctx context.Context) (all []parting) {
	l, sample := bm.load, bm.load.last.Load()
	if err := l.store(ctx, l.newReport(sample, l.done.Load())); err != nil {
		return nil
	}
	members, loads := l.staying(bm.answering(ctx, bm.owners.live()[1:]))
	if len(members) == 0 {
		return nil
	}
	open := map[*bundle][]*hosted{}
	for _, h := range bm.topics.all(nil) {
		open[h.bundle] = append(open[h.bundle], h)
	}
	var bundles []balance.Bundle
	mine := bm.owners.all()
	for _, b := range mine {
		bundles = append(bundles, balance.Bundle{Key: b.key, Rates: sample.bundles[b.key].Rates, Topics: max(len(open[b]), len(b.unopened()))})
	}
	next := balance.Successors(bundles, loads, l.opts.Load().Options)
	for _, b := range mine {
		to := members[slices.IndexFunc(members, func(m Member) bool { return m.ID == next[b.key] })]
		// No new cool-down: after a restart the bundle may come back.
		all = append(all, parting{b, &departure{to: to, why: reasonShutdown, movedAt: b.movedAt, reopen: true}, open[b]})
	}
	slices.SortFunc(all, func(a, b parting) int {
		return cmp.Compare(sample.bundles[b.key].Traffic(), sample.bundles[a.key].Traffic())
	})
	return all
}

// answering keeps the brokers that take connections.
func (bm *bundleMover) answering(ctx context.Context, members []Member) []Member {
	var asked sync.WaitGroup
	for i, m := range members {
		asked.Go(func() {
			if !bm.answers(ctx, m) {
				members[i].ID = ""
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(members, func(m Member) bool { return m.ID == "" })
}

// release writes the owner records of what leave has left, and of all that has no successor.
func (bm *bundleMover) release(ctx context.Context, rest []parting) error {
	errs := make([]error, len(rest))
	for i, p := range rest {
		bm.waves.Go(func() {
			err := bm.recordMove(ctx, p.bundle, p.dep)
			if bm.departed(p.bundle, p.dep, err); !errors.Is(err, errMoved) {
				errs[i] = err
			}
		})
	}
	err := bm.owners.releaseAll(ctx)
	bm.waves.Wait()
	return errors.Join(err, cmp.Or(errs...))
}

// answers reports whether a broker takes connections.
func (bm *bundleMover) answers(ctx context.Context, m Member) bool {
	ok, _ := await(ctx, m.ID, func(done func(bool, error)) {
		bm.opts.Members.Answers(m.Service().Any(), func(ok bool) { done(ok, nil) })
	})
	return ok
}
