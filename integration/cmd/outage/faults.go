//go:build linux

package main

import (
	"context"
	"net/netip"
	"time"

	"geminga/integration/internal/netns"
	"geminga/pkg/sys/jobs"
)

// The clients are in zone a, and name it as their rack.
const clientsZone, lostZone = 0, 2

// fault is one thing that goes wrong.
type fault struct {
	description string
	// hidesBroker says that the clients cannot reach the broker of their zone. Its partitions are left out, since it keeps them.
	hidesBroker bool
	cause       cause
}

// cause returns when the fault has lasted for so long.
type cause func(ctx context.Context, c *cluster, lasts time.Duration) error

func faults() map[string]fault {
	return map[string]fault{
		"zone": {description: "all packets to and from zone c are dropped", cause: dropping(func(c *cluster) (a, b []netip.Addr) {
			lost := c.zones[lostZone]
			for _, z := range c.zones[:lostZone] {
				b = append(b, z.bookie, z.broker)
			}
			return []netip.Addr{lost.bookie, lost.broker}, append(b, c.outside, c.clients.addr, c.impatient.addr)
		})},
		"owner":   {description: "the broker of zone c reaches no bookie", cause: withoutBookies(lostZone)},
		"bookies": {description: "the broker of the clients' zone reaches no bookie", cause: withoutBookies(clientsZone)},
		"nearby": {
			description: "the clients do not reach the broker of their zone", hidesBroker: true,
			cause: dropping(func(c *cluster) (a, b []netip.Addr) {
				return []netip.Addr{c.zones[clientsZone].broker}, []netip.Addr{c.clients.addr, c.impatient.addr}
			}),
		},
		"restart": {description: "the broker of zone c is killed, and started again after half of the time", cause: restart},
	}
}

func withoutBookies(zone int) cause {
	return dropping(func(c *cluster) (a, b []netip.Addr) {
		for _, z := range c.zones {
			b = append(b, z.bookie)
		}
		return []netip.Addr{c.zones[zone].broker}, b
	})
}

// dropping returns a cause that drops all packets between two sets of hosts.
func dropping(between func(*cluster) (a, b []netip.Addr)) cause {
	return func(ctx context.Context, c *cluster, lasts time.Duration) error {
		some, others := between(c)
		for _, a := range some {
			for _, b := range others {
				c.network.Set(a, b, netns.Link{Loss: 1})
				c.network.Set(b, a, netns.Link{Loss: 1})
			}
		}
		return jobs.Pause(ctx, lasts)
	}
}

func restart(ctx context.Context, c *cluster, lasts time.Duration) error {
	c.Brokers[lostZone].Kill()
	if err := jobs.Pause(ctx, lasts/2); err != nil {
		return err
	}
	if err := c.Brokers[lostZone].Start(); err != nil {
		return err
	}
	return jobs.Pause(ctx, lasts/2)
}
