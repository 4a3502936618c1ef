package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

func (z *zones) replicasAt(broker int32) string {
	p := metadataOf(z.dial(broker), "t", false).Partitions[0]
	return fmt.Sprint("replicas ", p.Replicas, " in sync ", p.ISR, " offline ", p.OfflineReplicas)
}

func TestADeadBrokerStaysAReplicaThatIsOffline(t *testing.T) {
	inZones(t, "abc", func(t *testing.T, z *zones) {
		expect(t, "at first", z.replicasAt(1), "replicas [1 2 3] in sync [1 2 3] offline []")
		z.drop(2)
		for _, later := range []time.Duration{0, time.Minute, 20 * time.Minute} {
			brokertest.Elapse(later)
			expect(t, "without the broker", z.replicasAt(1), "replicas [1 2 3] in sync [1 3] offline [2]")
			expect(t, "at the other broker", z.replicasAt(3), z.replicasAt(1))
			expect(t, "a consumer in its rack", outcome(t, z.dial(1), poll(0)), "end 0")
		}
		brokertest.Steps(t, z.broker(1).roster.Forget(t.Context(), "broker2"), nil)
		brokertest.Elapse(time.Second)
		expect(t, "when it is forgotten", z.replicasAt(1), "replicas [1 3] in sync [1 3] offline []")
	})
}

func TestTheReplicasOfADeadLeadersPartitionStayTheSame(t *testing.T) {
	inZones(t, "abc", func(t *testing.T, z *zones) {
		z.drop(1)
		p := metadataOf(z.dial(2), "t", false).Partitions[0]
		if got := fmt.Sprint(slices.Sorted(slices.Values(p.Replicas)), slices.Sorted(slices.Values(p.ISR)), p.OfflineReplicas); got !=
			"[1 2 3] [2 3] [1]" || p.Leader != p.Replicas[0] {
			t.Errorf("the partition is %+v", p)
		}
	})
}

func TestAnotherBrokerTakesThePlaceOfOneThatStaysAway(t *testing.T) {
	for racks, want := range map[string]string{
		"abbc": "replicas [1 3 4] in sync [1 3 4] offline []",
		"----": "replicas [1 3 4] in sync [1 3 4] offline []",
		"---":  "replicas [1 2 3] in sync [1 3] offline [2]",
	} {
		inZones(t, racks, func(t *testing.T, z *zones) {
			three := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Replicas: []int32{1, 2, 3}}
			kafkatest.Call[*kmsg.AlterPartitionAssignmentsResponse](z.writer, &kmsg.AlterPartitionAssignmentsRequest{
				Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
					{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{three}},
				},
			})
			before := metadataOf(z.writer, "t", false).Partitions[0].Replicas
			z.drop(2)
			z.broker(2).roster.Leave(t.Context())
			brokertest.Elapse(9 * time.Minute)
			if p := metadataOf(z.writer, "t", false).Partitions[0]; !slices.Equal(p.Replicas, before) || len(p.ISR) != 2 {
				t.Errorf("%s: the replicas were %v, and the partition is %+v", racks, before, p)
			}
			brokertest.Elapse(2 * time.Minute)
			expect(t, racks, z.replicasAt(1), want)
		})
	}
}

// Java's consumer compares the racks of the replicas, and takes them from the list of brokers.
func TestOnlyJavasConsumersAreToldOfADeadBroker(t *testing.T) {
	inZones(t, "abc", func(t *testing.T, z *zones) {
		named := func(software string, consumes bool, topics ...kmsg.MetadataRequestTopic) (racks string) {
			c := z.dial(1)
			kafkatest.Call[*kmsg.ApiVersionsResponse](c,
				&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
			if consumes {
				outcome(t, c, poll(0))
			}
			req := &kmsg.MetadataRequest{Version: 11, Topics: append([]kmsg.MetadataRequestTopic{}, topics...)}
			for _, b := range kafkatest.Call[*kmsg.MetadataResponse](c, req).Brokers {
				racks += *b.Rack
			}
			return racks
		}
		z.drop(2)
		topic := kmsg.MetadataRequestTopic{Topic: new("t")}
		expect(t, "Java's consumer", named("apache-kafka-java", true, topic), "acb")
		expect(t, "Java's producer", named("apache-kafka-java", false, topic), "ac")
		expect(t, "a list of the brokers", named("apache-kafka-java", true), "ac")
		expect(t, "another consumer", named("sarama", true, topic), "ac")
		brokertest.Elapse(11 * time.Minute)
		expect(t, "much later", named("apache-kafka-java", true, topic), "ac")
	})
}

// A broker that has just started learns of the others from two watches, which may answer after it has registered itself.
func TestANewBrokerNamesAllReplicasInItsFirstAnswer(t *testing.T) {
	for _, late := range []string{metadata.RosterPrefix, metadata.KafkaNodesPrefix} {
		inZones(t, "abc", func(t *testing.T, z *zones) {
			z.drop(2)
			z.start("c", []func(*brokertest.Options){func(o *brokertest.Options) {
				watch := o.Watch
				o.Watch = func(ctx context.Context, prefix string, items func([]metadata.Item, bool)) {
					if prefix != late {
						watch(ctx, prefix, items)
						return
					}
					time.AfterFunc(time.Second, func() { watch(ctx, prefix, items) })
				}
			}})
			first := z.replicasAt(4)
			brokertest.Elapse(2 * time.Second)
			expect(t, "the first answer", first, z.replicasAt(4))
		})
	}
}
