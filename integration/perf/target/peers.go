package target

import (
	"fmt"
	"slices"
	"strings"

	"geminga/integration/perf/peers"
	"geminga/integration/perf/scenario"
)

// Peers reads a list of names with commas, or "all". The two kinds of Kafka share their servers.
func Peers(list string) (chosen []*Target, err error) {
	kafka := peers.Kafka()
	names := []string{"pulsar", "kafka", "kafka-unsynced", "jetstream"}
	all := []*Target{
		{Name: "Pulsar", Protocol: "pulsar", Peer: peers.Pulsar()},
		{Name: "Kafka", Protocol: "kafka", Peer: kafka},
		{Name: "Kafka, not synced", Protocol: "kafka-unsynced", Peer: kafka},
		{Name: "JetStream", Protocol: "nats", Peer: peers.JetStream()},
	}
	if list == "all" {
		return all, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.Index(names, name)
		if i < 0 {
			return nil, fmt.Errorf("no peer is called %q; there are %s, and all", name, strings.Join(names, ", "))
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// At returns the address at which a peer runs now, for scenarios of one shape.
func (t *Target) At(r *peers.Running, shape scenario.Cluster) *Target {
	at := *t
	_, hosts, _ := strings.Cut(r.Address.URL, "://")
	at.Address, at.hosts, at.pids, at.cluster = r.Address, strings.Split(hosts, ","), r.PIDs(), shape
	return &at
}

// Shape is the brokers and bookies that an address stands for.
func (t *Target) Shape() scenario.Cluster { return t.cluster }
