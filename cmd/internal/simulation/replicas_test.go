//go:build synctests

package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/sys/jobs"
)

var reachedUnderReplicated = newPath("streams: Metadata shows an under-replicated partition")

// watchReplicas reads Kafka's Metadata as a monitor does. A group with racks rebalances when the racks of a partition's replicas
// change, so each partition must keep its three, whichever brokers run.
func (w *streams) watchReplicas(ctx context.Context) {
	a := w.newActor("monitor")
	c := a.newApplication(pick(a, a.zones...)).kafka()
	defer c.Close()
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(kafkaName(w.orders.Name))}}}
	for jobs.Pause(ctx, a.between(5*time.Second, 25*time.Second)) == nil {
		answer, err := request.RequestWith(ctx, c)
		if err != nil {
			continue
		}
		for _, p := range answer.Topics[0].Partitions {
			distinct := slices.Compact(slices.Sorted(slices.Values(p.Replicas)))
			switch {
			case p.ErrorCode != 0:
			case len(p.Replicas) != len(a.zones) || len(distinct) != len(a.zones):
				a.Fatalf("partition %d has the replicas %v", p.Partition, p.Replicas)
			case len(p.ISR) < len(p.Replicas):
				a.reach(reachedUnderReplicated)
			}
		}
	}
}
