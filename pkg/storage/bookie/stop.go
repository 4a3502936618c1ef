package bookie

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// stopState is what others learn of a bookie that was told to stop.
type stopState struct {
	requested atomic.Bool
	stopping  atomic.Bool            // no other bookie may count on this one
	reason    atomic.Pointer[string] // why it still runs
}

// futileElections is for how many election timeouts a wait must look futile before it ends: about the time of a restart.
const futileElections = 5

// AwaitSafeStop returns nil when every group of this bookie keeps a majority without it; the caller must then close the bookie,
// which serves until then. It also returns nil when waiting is futile: all running bookies were told to stop, or the groups that
// need this one have no majority even with it.
//
// A bookie declares that it stops before it asks the others for the last time. So of two that decide at once, at least one sees
// the declaration of the other, and takes its own back.
func (b *Bookie) AwaitSafeStop(ctx context.Context) error {
	b.stop.requested.Store(true)
	useful, earlier := time.Now(), b.quorums()
	for {
		current := b.quorums()
		awaited, futile := b.awaitedPeers(ctx, earlier)
		if len(awaited) == 0 {
			b.stop.stopping.Store(true)
			awaited, futile = b.awaitedPeers(ctx, earlier)
			if len(awaited) == 0 {
				return nil
			}
			b.stop.stopping.Store(false)
		}
		if !futile {
			useful = time.Now()
		} else if time.Since(useful) > futileElections*b.opts.Raft.FollowerTimeout {
			b.log.Info("no longer waiting to stop: the other bookies are stopping or gone")
			return nil
		}
		b.delayStop("its groups need it for a majority until these bookies are well: " + strings.Join(awaited, ", "))
		earlier = current
		if err := b.pauseStop(ctx); err != nil {
			return err
		}
	}
}

func (b *Bookie) quorums() (all []placement.Quorum) {
	status := b.Status()
	for _, n := range b.raftNodes() {
		all = append(all, placement.Quorum{Group: n.ID, Voters: n.Voters(), Applied: placement.GroupStatus(status, n.ID).GetApplied()})
	}
	return all
}

// awaitedPeers returns the bookies that must recover before this one stops. Under load a follower always lags, so it only has to
// have reached the indexes of the earlier round.
func (b *Bookie) awaitedPeers(ctx context.Context, earlier []placement.Quorum) (awaited []string, futile bool) {
	answers := probe(ctx, b.statusOf, b.book.IDs(), b.log)
	allLost, allStop := true, true
	for _, q := range b.quorums() {
		if i := slices.IndexFunc(earlier, func(e placement.Quorum) bool { return e.Group == q.Group }); i >= 0 {
			q.Applied = earlier[i].Applied
		}
		if ids := q.WaitsFor(b.self.BookieID, answers); len(ids) > 0 {
			awaited = append(awaited, ids...)
			allLost = allLost && q.Lost(answers)
		}
	}
	for _, status := range answers {
		allStop = allStop && (status == nil || status.GetStopRequested())
	}
	slices.Sort(awaited)
	return slices.Compact(awaited), allLost || allStop
}

// Vacate decommissions this bookie until its next start. It returns nil when the bookie holds no replica, or when wanted, which it
// asks before each look at the groups, returns false.
func (b *Bookie) Vacate(ctx context.Context, wanted func(context.Context) bool) error {
	for wanted(ctx) {
		switch held, err := b.vacateOnce(ctx); {
		case err != nil:
			b.delayStop("it is to be decommissioned first, and cannot use the metadata: " + err.Error())
		case len(held) == 0:
			b.log.Info("this bookie is decommissioned, and holds no replicas any more")
			return nil
		default:
			b.delayStop("it is being decommissioned, and other bookies have yet to take over the groups " + strings.Join(held, ", "))
		}
		if err := b.pauseStop(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (b *Bookie) vacateOnce(ctx context.Context) (held []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, b.opts.ApplyTimeout)
	defer cancel()
	err := b.client.ChangeMode(ctx, b.self.BookieID, func(m *metadata.BookieMode) {
		if !m.Decommission {
			m.Decommission, m.UntilRestart = true, true
		}
	})
	if err != nil {
		return nil, err
	}
	s, err := readSurvey(ctx, b.client)
	if err != nil {
		return nil, err
	}
	for _, g := range s.Holding(b.self.BookieID) {
		held = append(held, raftnode.GroupName(g.ID))
	}
	return held, nil
}

func (b *Bookie) delayStop(reason string) {
	warning := fmt.Sprintf("bookie %s waits to stop: %s", b.self.BookieID, reason)
	if was := b.stop.reason.Swap(&warning); was == nil || *was != warning {
		b.log.Warn("waiting to stop", "reason", reason)
	}
}

// pauseStop waits for a random time, so that two bookies do not keep giving way to each other.
func (b *Bookie) pauseStop(ctx context.Context) error {
	if err := jobs.Pause(ctx, b.opts.ProbeInterval/2+rand.N(b.opts.ProbeInterval)); err != nil {
		return err
	}
	return b.health.Err()
}
