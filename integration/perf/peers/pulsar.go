package peers

import (
	"context"
	"fmt"
	"time"

	"geminga/integration/internal/realpulsar"
	"geminga/integration/perf/driver"
)

// PulsarVersion is also that of pulsar-perf.
const PulsarVersion = "5.0.1"

// Pulsar needs Maven and Java 21.
func Pulsar() *Peer {
	return &Peer{
		Version: PulsarVersion, Warm: time.Minute, start: startPulsar,
		About: "Broker and bookies share one JVM with a heap of 2 GiB, and journalSyncData is true. Of three bookies, all get an " +
			"entry and two confirm it.",
		Fetch: func(ctx context.Context, cache string) (string, error) {
			return realpulsar.Fetch(ctx, PulsarVersion, cache)
		},
	}
}

func startPulsar(ctx context.Context, r *Running) error {
	n := r.options.Copies
	p, url, err := realpulsar.Start(ctx, realpulsar.Options{
		Version: PulsarVersion, Cache: r.options.Cache, Dir: r.dir, Bookies: n, MemoryGiB: 2, Prefix: r.prefix(),
		Sets: []string{
			fmt.Sprint("managedLedgerDefaultEnsembleSize=", n), fmt.Sprint("managedLedgerDefaultWriteQuorum=", n),
			fmt.Sprint("managedLedgerDefaultAckQuorum=", n/2+1), "flushInterval=60000", // that of Pulsar's own bookkeeper.conf
		},
	})
	if err == nil {
		r.procs, r.Address = append(r.procs, p), driver.Address{URL: url, Admin: "http://" + p.HTTP}
	}
	return err
}
