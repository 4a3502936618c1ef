package main

import (
	"context"
	"fmt"
	"strings"

	"geminga/integration/internal/harness"
)

// tlsCost prints what TLS between clients and brokerd costs. The two ports take turns, each time on a new cluster.
func tlsCost(ctx context.Context, o options) error {
	if o.rounds < 1 {
		return fmt.Errorf("tls needs at least one round, not %d", o.rounds)
	}
	port, err := harness.NewTLSPort(o.dir)
	if err != nil {
		return err
	}
	o.brokerSets, o.reading.consumers = append(o.brokerSets, port.Sets...), max(1, o.reading.consumers)
	var rows [2][3][]float64
	for turn := range 2 * o.rounds {
		row := (turn + turn/2) % 2
		if err := withCluster(ctx, o, func(addr string, d daemons) error {
			o := o
			if row == 1 {
				addr, o.tls = port.Addr, port.Client
			}
			r, err := load(ctx, o, addr, d)
			for i, v := range []float64{perMillion(r.broker.CPU, r.published), per(1e3*r.mallocs, r.published), r.deliveryRate()} {
				rows[row][i] = append(rows[row][i], v)
			}
			return err
		}); err != nil {
			return err
		}
	}
	fmt.Printf("%d messages; read by %v; median (least to most) of %d rounds\n\n", o.count, o.reading, o.rounds)
	fmt.Println("| clients | brokerd CPU, s per million | allocations of brokerd per 1000 | thousand messages/s |\n" +
		strings.Repeat("|---", 4) + "|")
	for i, name := range []string{"plain", "TLS"} {
		fmt.Printf("| %s | %s | %s | %s |\n", name, spread(rows[i][0]), spread(rows[i][1]), spread(rows[i][2]))
	}
	return nil
}
