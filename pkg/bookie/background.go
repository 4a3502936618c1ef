package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/peers"
	"geminga/pkg/bookie/placement"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
)

// enroll registers this bookie, then follows the records of the bookies and the groups until the bookie closes.
func (b *Bookie) enroll() {
	if err := b.register(b.ctx); err != nil {
		if b.ctx.Err() == nil {
			b.fail(err)
		}
		return
	}
	b.registered.Store(true)
	b.place()
	b.work.Go(b.watchMode)
	b.work.Go(func() {
		b.client.Watch(b.ctx, metadata.BookiesPrefix, func(items map[string]metadata.Item) {
			infos := placement.DecodeAll[metadata.BookieInfo](items, b.log)
			b.book.Update(infos)
			b.place()
			if slices.ContainsFunc(infos, func(i metadata.BookieInfo) bool { return i.ID == b.self.BookieID && hasNoAddress(i) }) {
				b.reenroll()
			}
		})
	})
	b.work.Go(func() {
		b.findFirstUnusedGroup()
		b.groups.Run(b.ctx)
	})
	b.client.Watch(b.ctx, metadata.GroupsPrefix, func(items map[string]metadata.Item) {
		b.member.follow(items)
		b.groups.Changed(items)
	})
}

// reenroll restores the address that the metadata leader cleared when it gave this bookie up.
func (b *Bookie) reenroll() {
	b.log.Warn("registering again: the cluster cleared this bookie's address while it was unreachable")
	if err := b.register(b.ctx); err != nil && b.ctx.Err() == nil {
		b.fail(err)
	}
}

// register writes this bookie's address and instance. If the id has another instance, the disk was wiped or swapped, or the id
// given twice: the bookie has forgotten votes and entries, and must not run.
func (b *Bookie) register(ctx context.Context) error {
	info := metadata.BookieInfo{ID: b.self.BookieID, Address: b.address, Instance: b.self.Instance, Rack: b.opts.Rack}
	value, err := json.Marshal(info)
	if err != nil {
		return err
	}
	cluster, err := b.client.Get(ctx, metadata.ClusterKey)
	if err = errors.Join(err, metadata.CheckFormat(cluster)); err != nil {
		return err
	}
	key := metadata.BookieKey(b.self.BookieID)
	for {
		it, err := b.client.Get(ctx, key)
		if err != nil {
			return err
		}
		if it.Version != 0 {
			var known metadata.BookieInfo
			if err := json.Unmarshal(it.Value, &known); err != nil {
				return fmt.Errorf("record %s is damaged: %w", key, err)
			}
			if known.Instance != info.Instance {
				return fmt.Errorf("%w: %q is registered as instance %s, this data directory is %s: "+
					"a bookie that lost its disk comes back under a new id", fault.ErrIdentity, info.ID, known.Instance, info.Instance)
			}
			if known == info {
				return nil
			}
		}
		txn := metadata.Txn{}.If(key, it.Version).Then(metadata.Put(key, value))
		if err := b.client.Commit(ctx, txn); !errors.Is(err, metadata.ErrBadVersion) && err != nil {
			return err
		}
		// Read it again: another bookie may have won.
	}
}

// spaceInterval is how often free space is checked. In a whole second, writers can use up all of MinFreeSpace.
const spaceInterval = 100 * time.Millisecond

// halt stops the server once the bookie or its journal has failed. It has its own goroutine, because others may hang on the disk.
func (b *Bookie) halt() {
	select {
	case <-b.journal.Failed():
		b.fail(fmt.Errorf("%w: %w", fault.ErrStore, b.journal.Err()))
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
			if err := b.groups.Sample(now); err != nil {
				b.fail(err)
				return
			}
			b.reserve.Take()
		case <-space:
			b.checkSpace()
		case <-b.ctx.Done():
			return
		}
	}
}

// checkDuplicateCluster logs an error if an unregistered bookie belongs to another cluster with the same id, as after an
// init with only itself in --members. Registrations are never deleted, so metadata that lacks this bookie is not ours. Only
// an operator can tell which side to stop.
func (b *Bookie) checkDuplicateCluster(id, address string) {
	for wait := b.opts.ProbeInterval; lifetime.Pause(b.ctx, wait) == nil && !b.book.Known(id); wait = min(2*wait, peers.LogInterval) {
		if b.registered.Load() && b.foreign(id, address) {
			b.log.Error("there are two clusters of the same id, and brokers may write to either: the metadata of another bookie do not know "+
				"this one. One of the two bookies was prepared by init with --members that name none of the other's cluster. Stop that one "+
				"at once, and prepare an empty directory, under a new id, with the --members of the cluster that it is to be in",
				"cluster", b.self.ClusterID, "other", id, "address", address)
		}
	}
}

// foreign reports whether another bookie's metadata has no record of this one.
func (b *Bookie) foreign(id, address string) bool {
	ctx, cancel := context.WithTimeout(b.ctx, foreignLookupTimeout)
	defer cancel()
	other := []Member{{ID: id, Address: address}}
	its := peers.NewMetaClient(b.self, other, peers.NewAddressBook(other), b.conns)
	it, err := its.Get(ctx, metadata.BookieKey(b.self.BookieID))
	return err == nil && it.Version == 0
}

// foreignLookupTimeout bounds one lookup in another bookie's metadata.
const foreignLookupTimeout = 5 * time.Second

// watchMode follows the read-only and decommission flags that operators set for this bookie.
func (b *Bookie) watchMode() {
	b.client.Watch(b.ctx, metadata.BookieModesPrefix, func(items map[string]metadata.Item) {
		mode, err := placement.ModeOf(items, b.self.BookieID)
		if err != nil {
			b.log.Error("cannot read the mode of this bookie; keeping the previous one", "error", err)
			return
		}
		if b.readOnly.ByOperator.Swap(mode.ReadOnly) != mode.ReadOnly {
			b.log.Info("an operator changed the read-only mode", "readOnly", mode.ReadOnly)
		}
		if b.leaving.Swap(mode.Decommission) != mode.Decommission {
			b.log.Info("an operator started or cancelled the decommission", "decommission", mode.Decommission)
		}
	})
}

// confirmLeft returns nil if a group's current record does not name this bookie.
func (b *Bookie) confirmLeft(id ledger.GroupID) error {
	info, _, err := b.groupRecord(b.ctx, id)
	if err == nil && (info.ID != id || slices.Contains(info.Members(), b.self.BookieID)) {
		return fmt.Errorf("the record of group %d does not confirm the removal: %+v", id, info)
	}
	return err
}

// groupRecord reads a group's record and its version. It has a deadline: the metadata's quorum may need the replica that waits here.
func (b *Bookie) groupRecord(ctx context.Context, id ledger.GroupID) (metadata.GroupInfo, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, b.opts.ApplyTimeout)
	defer cancel()
	it, err := b.client.Get(ctx, metadata.GroupKey(id))
	if err != nil {
		return metadata.GroupInfo{}, 0, err
	}
	info, err := placement.GroupRecord(it)
	return info, it.Version, err
}
