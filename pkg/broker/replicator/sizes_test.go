package replicator_test

import (
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/kafkatest"
	"geminga/rpc/pulsarpb"
)

// limit gives the topic a maxMessageSize before it is opened.
func (r *region) limit(most int) {
	r.must("POST", ordersAPI+"/maxMessageSize", fmt.Sprint(most))
	r.must("PUT", ordersAPI+"/unload", "")
}

func TestWhateverATopicAcceptsFitsIntoATopicWithTheSameLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		for _, r := range []*region{west, east} {
			r.call("PUT", ordersAPI, "")
			r.limit(1000)
		}
		p := east.producer(client.ProducerOptions{})
		var accepted []string
		for size := 880; size <= 1000; size++ {
			payload := strings.Repeat("x", size)
			if _, err := p.Send(t.Context(), &client.Outgoing{Payload: []byte(payload)}); err != nil {
				break
			}
			accepted = append(accepted, payload)
		}
		if len(accepted) == 0 || len(accepted) > 120 {
			t.Fatalf("%d messages are accepted", len(accepted))
		}
		east.awaitSent()
		west.has(accepted...)
	})
}

func TestAPulsarsCopyMayExceedTheTopicsLimitByWhatReplicationAdds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east := mesh(t, 1)[0]
		east.must("PUT", ordersAPI, "")
		east.limit(1000)
		old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
		old.send("7:0", 1000, strings.Repeat("x", 990))
		old.write(check[[]byte](t)(entryformat.AppendSection(nil, fromOld("7:1", 1000), make([]byte, 1500))), false,
			client.ErrProducerClosed.Error())
	})
}

// A batch of many short records doubles its size when it is converted.
func TestAKafkaBatchAtTheLimitFitsThroughTheLink(t *testing.T) {
	t.Parallel()
	var records []kafkatest.Record
	var values [][]byte
	var want []string
	for i := range 3000 {
		value := fmt.Sprint(i % 10)
		records, values, want = append(records, kafkatest.Record{Value: []byte(value)}), append(values, []byte(value)), append(want, value)
	}
	size := len(kafkatest.Batch(records, nil))
	for _, limit := range []string{"topic", "broker"} {
		for _, converted := range []bool{false, true} {
			bubble.Run(t, fmt.Sprintf("limit=%s,converted=%t", limit, converted), func(t *testing.T) {
				east, west, send := pairWithRegistries(t, func(o *brokertest.Options) {
					if limit == "broker" {
						o.MaxMessageSize = size
					}
				})
				if converted {
					noKafka := func(c *pulsarpb.CommandConnected) { c.FeatureFlags.SupportsKafkaBatches = nil }
					east.link.disguise.Store(&noKafka)
				}
				east.link.cut(false)
				if limit == "topic" {
					west.call("PUT", ordersAPI, "")
					west.limit(size)
					east.limit(size)
				}
				send(values...)
				east.link.cut(true)
				east.awaitSent()
				west.has(want...)
			})
		}
	}
}
