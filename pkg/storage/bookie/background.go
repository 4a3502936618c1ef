package bookie

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// followMetadata registers this bookie, then follows the records of the bookies and the groups until the bookie closes.
func (b *Bookie) followMetadata() {
	if err := b.registration.register(b.ctx); err != nil {
		b.failUnlessClosing(err)
		return
	}
	b.auditor.wakeUp()
	b.work.Go(b.learnUUID)
	b.work.Go(func() {
		b.registration.endOwnDecommission(b.ctx)
		b.client.Watch(b.ctx, metadata.BookieModesPrefix, func(items map[string]metadata.Item) {
			b.registration.followMode(items)
			b.succession.modes.Store(new(maps.Clone(items)))
		})
	})
	b.work.Go(func() {
		b.client.Watch(b.ctx, metadata.BookiesPrefix, func(items map[string]metadata.Item) {
			infos := placement.DecodeAll[metadata.BookieInfo](items, b.log)
			b.book.Update(infos)
			b.auditor.wakeUp()
			b.failUnlessClosing(b.registration.renewIfCleared(b.ctx, infos))
		})
	})
	b.work.Go(func() {
		b.findFirstUnusedGroup()
		b.groups.Run(b.ctx)
	})
	b.client.Watch(b.ctx, metadata.GroupsPrefix, func(items map[string]metadata.Item) {
		b.member.follow(items)
		b.succession.followGroups(items)
		b.groups.Changed(items)
	})
}

// confirmLeft returns nil if a group's current record does not name this bookie.
func (b *Bookie) confirmLeft(id ledger.GroupID) error {
	info, _, err := b.client.GroupRecord(b.ctx, id, b.opts.ApplyTimeout)
	if err == nil && (info.ID != id || slices.Contains(info.Members(), b.self.BookieID)) {
		return fmt.Errorf("the record of group %d does not confirm the removal: %+v", id, info)
	}
	return err
}

// spaceInterval is how often free space is checked. In a whole second, writers can use up all of MinFreeSpace.
const spaceInterval = 100 * time.Millisecond

// stopOnFailure stops the server once the bookie or its journal has failed. It has its own goroutine, because others may hang on
// the disk.
func (b *Bookie) stopOnFailure() {
	select {
	case <-b.journal.Failed():
		b.health.Fail(fmt.Errorf("%w: %w", fault.ErrStore, b.journal.Err()))
	case <-b.health.Failed():
	case <-b.ctx.Done():
		return // close does it
	}
	b.server.Stop()
	b.lanes.Stop()
}

// watchdog checks for stalled leaders and low disk space, and samples the append rates.
func (b *Bookie) watchdog() {
	tick, space := time.Tick(time.Second), time.Tick(spaceInterval)
	for {
		select {
		case now := <-tick:
			b.noteFailover()
			if err := b.groups.Sample(now); err != nil && !b.pausedByDisk() {
				b.health.Fail(err)
				return
			}
			b.reserve.Take()
		case <-space:
			b.disks.check()
		case <-b.ctx.Done():
			return
		}
	}
}

// replaceLeader starts elections in the groups that a dead peer led. Followers campaign one Turn apart, in the order of the
// configuration, to avoid split votes.
func (b *Bookie) replaceLeader(peer string) {
	b.log.Warn("a bookie refuses connections: its groups elect other leaders", "peer", peer)
	left := slices.DeleteFunc(b.raftNodes(), func(n *raftnode.Node) bool { return n.Leader() != peer })
	for round := 0; len(left) > 0; round++ {
		left = slices.DeleteFunc(left, func(n *raftnode.Node) bool {
			rank := n.Rank(peer)
			if rank == round {
				n.Campaign(peer, b.opts.Raft.Turn)
			}
			return rank <= round
		})
		if jobs.Pause(b.ctx, b.opts.Raft.Turn) != nil {
			return
		}
	}
}
