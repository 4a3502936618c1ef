package balancer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Bundles unloads and splits bundles for administrators, and reports their traffic.
type Bundles struct {
	meta       *metastore.Store
	namespaces *catalog.Namespaces
	lookups    *ownership.Lookups
	brokers    *ownership.Brokers
	load       *Balancer
	mover      *Mover
}

// BundlesInUse returns the bundles of a namespace that a broker has taken, alive or not.
func (bs *Bundles) BundlesInUse(ctx context.Context, ns naming.NamespaceName) (ranges []catalog.Range, _ error) {
	all, err := bs.namespaces.Bundles(ctx, ns)
	if err != nil {
		return nil, err
	}
	prefix := metadata.OwnerPrefix(ns.Tenant, ns.Local())
	items, err := bs.meta.List(ctx, prefix)
	for _, item := range items {
		info, _ := catalog.DecodeOwner(item) // a retired bundle has no owner
		if r, bad := all.Named(item.Key[len(prefix):]); bad == nil && info.Broker != "" {
			ranges = append(ranges, r)
		}
	}
	return ranges, err
}

// UnloadBundle closes the topics of a bundle on its owner, and gives the bundle to the named broker. Without a name, the
// next lookup decides.
func (bs *Bundles) UnloadBundle(ctx context.Context, ns naming.NamespaceName, r catalog.Range, destination string) (err error) {
	tr := &transfer{reason: ReasonAdmin, movedAt: time.Now().UnixMilli()}
	if destination != "" {
		tr.to, err = bs.brokers.BrokerNamed(destination)
		if err != nil {
			return fmt.Errorf("%w: %w", ownership.ErrBadDestination, err)
		}
		if report, _ := bs.load.reportOf(tr.to); report.Leaving {
			return fmt.Errorf("%w: %s is shutting down", ownership.ErrBadDestination, tr.to.Name())
		}
	}
	b, err := bs.lookups.AcquireBundle(ctx, ns, r)
	if err != nil {
		return err
	}
	if destination == "" {
		tr.movedAt = b.MovedAt
	}
	return bs.mover.move(ctx, b, tr)
}

// maxSplitPositions keeps a split within one transaction.
const maxSplitPositions = 1000

// SplitBundle divides a bundle at the given hashes, on its owner. The new bundles stay with this broker unless release is
// set. The topics are closed in both cases, because an open topic keeps its epoch.
func (bs *Bundles) SplitBundle(ctx context.Context, ns naming.NamespaceName, r catalog.Range, at []uint32, release bool) error {
	if len(at) == 0 || len(at) > maxSplitPositions || slices.Min(at) <= r.Low || slices.Max(at) >= r.High {
		return fmt.Errorf("%w: a split of %s takes 1 to %d positions between %d and %d", catalog.ErrBadBundle, r,
			maxSplitPositions, r.Low, r.High)
	}
	b, err := bs.lookups.AcquireBundle(ctx, ns, r)
	if err != nil {
		return err
	}
	tr := &transfer{reason: ReasonAdmin, movedAt: b.MovedAt}
	if !release {
		tr.to = bs.load.owners.Self()
	}
	return bs.mover.split(ctx, b, tr, at, catalog.MaxBundles)
}

// BundleTraffic returns the traffic of each broker's busiest bundle of a namespace. Some may have been split since.
func (bs *Bundles) BundleTraffic(ctx context.Context, ns naming.NamespaceName) (traffic map[catalog.Range]float64, err error) {
	l := bs.load
	reports := []storedReport{{Hottest: l.last.Load().hottest()}}
	if l.owners.Clustered() {
		reports, err = l.fullReports(ctx, l.owners.Live())
	}
	traffic = map[catalog.Range]float64{}
	for _, report := range reports {
		for key, t := range report.Hottest {
			if of, r := ownership.BundleOfKey(key); of == ns {
				traffic[r] = t
			}
		}
	}
	return traffic, err
}

// TrafficSplit returns the hashes that divide a bundle of this broker by the traffic of its topics; none if it has no traffic.
func (bs *Bundles) TrafficSplit(ns naming.NamespaceName, r catalog.Range) []uint32 {
	return balance.SplitByTraffic(bs.load.last.Load().bundles[r.Key(ns)].topics)
}
