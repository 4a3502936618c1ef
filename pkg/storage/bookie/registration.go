package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/metadata"
)

// registration keeps this bookie's record in the metadata, and follows the mode that operators set for it.
type registration struct {
	self     datadir.Identity
	info     metadata.BookieInfo
	client   *peers.MetaClient
	readOnly *datadir.ReadOnly
	log      *slog.Logger

	registered atomic.Bool
	leaving    atomic.Bool // the bookie is being decommissioned
}

// register writes this bookie's address and instance. If the id has another instance, the disk was wiped or swapped, or the id
// given twice: the bookie has forgotten votes and entries, and must not run.
func (r *registration) register(ctx context.Context) error {
	cluster, err := r.client.Get(ctx, metadata.ClusterKey)
	if err = errors.Join(err, metadata.CheckFormat(cluster)); err != nil {
		return err
	}
	key := metadata.BookieKey(r.info.ID)
	for {
		it, err := r.client.Get(ctx, key)
		if err != nil {
			return err
		}
		if it.Version != 0 {
			var known metadata.BookieInfo
			if err := json.Unmarshal(it.Value, &known); err != nil {
				return fmt.Errorf("record %s is damaged: %w", key, err)
			}
			if known.Instance != r.info.Instance {
				return fmt.Errorf("%w: %q is registered as instance %s, this data directory is %s: "+
					"a bookie that lost its disk comes back under a new id", fault.ErrIdentity, r.info.ID, known.Instance, r.info.Instance)
			}
			if known == r.info {
				r.registered.Store(true)
				return nil
			}
		}
		if err := r.client.Put(ctx, key, it.Version, r.info); !errors.Is(err, metadata.ErrBadVersion) && err != nil {
			return err
		}
		// Read it again: another bookie may have won.
	}
}

// renewIfCleared registers again if the metadata leader took this bookie for lost and cleared its address.
func (r *registration) renewIfCleared(ctx context.Context, bookies []metadata.BookieInfo) error {
	if !slices.ContainsFunc(bookies, func(i metadata.BookieInfo) bool { return i.ID == r.info.ID && hasNoAddress(i) }) {
		return nil
	}
	r.log.Warn("registering again: the cluster cleared this bookie's address while it was unreachable")
	return r.register(ctx)
}

// endOwnDecommission takes back what Bookie.Vacate has ordered before this start.
func (r *registration) endOwnDecommission(ctx context.Context) {
	err := r.client.ChangeMode(ctx, r.info.ID, func(m *metadata.BookieMode) {
		if m.UntilRestart {
			m.Decommission, m.UntilRestart = false, false
		}
	})
	if err != nil && ctx.Err() == nil {
		r.log.Error("cannot tell whether this bookie had decommissioned itself, or cannot take that back", "error", err)
	}
}

// followMode adopts the read-only and decommission flags from the items below metadata.BookieModesPrefix.
func (r *registration) followMode(items map[string]metadata.Item) {
	mode, err := placement.ModeOf(items, r.info.ID)
	if err != nil {
		r.log.Error("cannot read the mode of this bookie; keeping the previous one", "error", err)
		return
	}
	if r.readOnly.ByOperator.Swap(mode.ReadOnly) != mode.ReadOnly {
		r.log.Info("an operator changed the read-only mode", "readOnly", mode.ReadOnly)
	}
	if r.leaving.Swap(mode.Decommission) != mode.Decommission {
		r.log.Info("an operator started or cancelled the decommission", "decommission", mode.Decommission)
	}
}

// checkDuplicateCluster logs an error if another bookie belongs to a second cluster with the same id, as after an init with
// only itself in --members. Only an operator can tell which side to stop.
func (r *registration) checkDuplicateCluster(ctx context.Context, conns *peers.Conns, other Member) {
	if r.registered.Load() && r.unknownTo(ctx, conns, other) {
		r.log.Error(
			"there are two clusters of the same id, and brokers may write to either: the metadata of another bookie do not know "+
				"this one. One of the two bookies was prepared by init with --members that name none of the other's cluster. Stop that one "+
				"at once, and prepare an empty directory, under a new id, with the --members of the cluster that it is to be in",
			"cluster", r.self.ClusterID, "other", other.ID, "address", other.Address)
	}
}

// unknownTo reports whether another bookie's metadata lacks this bookie. Registrations are never deleted, so that metadata is not
// ours.
func (r *registration) unknownTo(ctx context.Context, conns *peers.Conns, other Member) bool {
	ctx, cancel := context.WithTimeout(ctx, peers.MetaTimeout)
	defer cancel()
	self := r.self
	self.UUID = nil // the other cluster would refuse it
	it, err := readRegistration(ctx, conns, self, []Member{other})
	return err == nil && it.Version == 0
}

// readRegistration reads a bookie's record from the metadata that the given members serve.
func readRegistration(ctx context.Context, conns *peers.Conns, self datadir.Identity, members []Member) (metadata.Item, error) {
	return peers.NewMetaClient(self, members, peers.NewAddressBook(members), conns).Get(ctx, metadata.BookieKey(self.BookieID))
}
