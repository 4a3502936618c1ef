package balancer

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

var (
	errPinned        = errors.New("the bundle is in its cool-down, or its namespace is excluded")
	errNoDestination = errors.New("the destination is gone, leaving, or does not answer")
	errOldBrokers    = errors.New("a broker reports no load, and so may not understand splits")
)

// planChanged is the callback of the watch on the plan.
func (l *Balancer) planChanged(items []metadata.Item, _ bool) {
	for _, item := range items {
		l.plan.Store(&item)
		select {
		case l.newPlan <- struct{}{}:
		default:
		}
	}
}

// executePlans carries out the orders for this broker's bundles, one at a time, so that each keeps its clients waiting only
// briefly.
func (l *Balancer) executePlans(ctx context.Context) {
	for jobs.Receive(ctx, l.newPlan) {
		item, began := l.plan.Load(), time.Now()
		if item.Version == l.done.Load() {
			continue
		}
		var plan storedPlan
		if err := json.Unmarshal(item.Value, &plan); err != nil && item.Version != 0 {
			l.log.Warn("the load balancer's plan does not decode", "error", err)
		}
		for _, order := range plan.Orders {
			b := l.owners.OwnedByKey(order.Bundle)
			if b == nil || uint64(b.Epoch) != order.Epoch || l.life.Leaving.Load() || time.Since(began) > planTime {
				continue
			}
			if err := l.execute(ctx, b, order); err != nil {
				l.Counts.Failed.Add(1)
				l.log.Warn("order of the load balancer is not carried out", "bundle", b.Key, "to", order.To, "reason",
					order.Reason, "error", err)
			}
		}
		l.done.Store(item.Version)
	}
}

func (l *Balancer) execute(ctx context.Context, b *ownership.Bundle, order balance.Order) error {
	tr := &transfer{reason: order.Reason, detail: order.Detail, movedAt: b.MovedAt, reopen: true}
	if order.To == "" {
		return l.split(ctx, b, tr)
	}
	if ns, _ := ownership.BundleOfKey(b.Key); l.opts.Load().pins(ns, b, order.Reason == balance.Rack) {
		return errPinned
	}
	members, _ := l.notLeaving(l.owners.Live())
	i := slices.IndexFunc(members, func(m ownership.Member) bool { return m.ID == order.To })
	if i < 0 || !l.owners.Reachable(ctx, members[i]) {
		return errNoDestination
	}
	tr.to, tr.movedAt = members[i], time.Now().UnixMilli()
	return l.Mover.move(ctx, b, tr)
}

// split leaves the parts here: the next rounds move those that should move.
func (l *Balancer) split(ctx context.Context, b *ownership.Bundle, tr *transfer) error {
	if !l.allBrokersReport() {
		return errOldBrokers
	}
	ns, r := ownership.BundleOfKey(b.Key)
	all, err := jobs.Await(ctx, "bundles of "+ns.String(), func(done func(catalog.Boundaries, error)) {
		l.owners.Boundaries(ns, true, done)
	})
	if err != nil {
		return err
	}
	most := catalog.MaxBundles
	if limit := l.opts.Load().MaxBundles; limit > 0 {
		most = min(most, limit)
	}
	at := slices.DeleteFunc(balance.SplitFor(tr.reason, l.last.Load().bundles[b.Key].topics), func(hash uint32) bool {
		return hash >= r.High
	})
	if at = at[:max(0, min(len(at), most-(len(all)-1)))]; len(at) == 0 {
		return nil // the next report says that it cannot be split
	}
	tr.to = l.owners.Live()[0]
	return l.Mover.split(ctx, b, tr, at, most)
}
