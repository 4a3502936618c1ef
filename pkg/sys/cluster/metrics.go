package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// departures remembers, for lostFor, when members died or left. They are known by name: one that is back under another address is
// not gone.
type departures struct {
	mu sync.Mutex
	at map[memberID]time.Time
}

type memberID struct {
	name string
	role Role
}

func (d *departures) add(m Member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.at == nil {
		d.at = map[memberID]time.Time{}
	}
	maps.DeleteFunc(d.at, func(_ memberID, at time.Time) bool { return time.Since(at) > lostFor })
	d.at[memberID{m.Name, m.Role}] = time.Now()
}

// gone counts those of a role that are not among its living members.
func (d *departures) gone(role Role, alive []Member) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, at := range d.at {
		if id.role == role && time.Since(at) <= lostFor && !slices.ContainsFunc(alive, func(m Member) bool {
			return m.Name == id.name
		}) {
			n++
		}
	}
	return n
}

func (c *Cluster) observeMembers() (metric.Registration, error) {
	meter := c.opts.MeterProvider.Meter("geminga/cluster")
	members, err := meter.Int64ObservableGauge("geminga.cluster.members", metric.WithUnit("{member}"),
		metric.WithDescription("Brokers and bookies as gossip sees them here: alive, or gone within the last hour and not back."))
	if err != nil {
		return nil, err
	}
	return meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		for _, role := range []Role{Broker, Bookie} {
			alive := WithRole(c.Members(), role)
			for state, n := range map[string]int{"alive": len(alive), "gone": c.departures.gone(role, alive)} {
				o.ObserveInt64(members, int64(n),
					metric.WithAttributes(attribute.String("role", string(role)), attribute.String("state", state)))
			}
		}
		return nil
	}, members)
}
