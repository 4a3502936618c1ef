package replicator_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

const (
	pointXY  = `{"type":"record","name":"P","fields":[{"name":"x","type":"int"},{"name":"y","type":"int"}]}`
	pointYX  = `{"type":"record","name":"P","fields":[{"name":"y","type":"int"},{"name":"x","type":"int"}]}`
	pointZXY = `{"type":"record","name":"P","fields":[{"name":"z","type":"int","default":0},{"name":"x","type":"int"},` +
		`{"name":"y","type":"int"}]}`
)

// pairWithRegistries also returns a function that sends values to east, in one of Kafka's batches.
func pairWithRegistries(t *testing.T, change ...func(*brokertest.Options)) (east, west *region, send func(...[]byte)) {
	shop, fronts := naming.NamespaceName{Tenant: "acme", Namespace: "shop"}, map[string]*kafka.Frontend{}
	east, west = pair(t, func(o *brokertest.Options) {
		for _, f := range change {
			f(o)
		}
		fronts[o.ClusterName] = kafka.New(kafka.Options{
			Listeners: []kafka.Listener{{Name: "PLAINTEXT", Advertised: "127.0.0.1:9092"}},
			Namespace: shop, ClusterID: func(context.Context) string { return "test" },
			Topics: func(*broker.Core) kafka.TopicAdmin { return nil },
		})
		o.Others, o.Topic.Offsets = []broker.Frontend{fronts[o.ClusterName]}, true
		o.Schemas.Registry.Enabled, o.Schemas.Registry.Namespace = true, shop
	})
	east.must("PUT", ordersAPI, "")
	c := kafkatest.Pipe(t, fronts["east"].Serve)
	return east, west, func(values ...[]byte) {
		var records []kafkatest.Record
		for _, value := range values {
			records = append(records, kafkatest.Record{Value: value})
		}
		answer := kafkatest.Call[*kmsg.ProduceResponse](c, &kmsg.ProduceRequest{Version: 10, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: kafkatest.Batch(records, nil)}}},
		}})
		if code := answer.Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Fatal("Produce:", code)
		}
	}
}

// register imports the schema if id is not 0. It returns its mark.
func (r *region) register(subject, text string, id int32) []byte {
	bridge, ctx := r.broker.Catalog.Schemas.Bridge, r.t.Context()
	if id != 0 {
		brokertest.Steps(r.t, bridge.Subjects.SetMode(ctx, subject, subjects.Import, true), nil)
	}
	c := check[*subjects.Candidate](r.t)(bridge.Subjects.Prepare(ctx, bridge.Subjects.Cached(),
		subjects.Request{Subject: subject, ID: id, Content: subjects.Content{Text: text}}))
	return slices.Clip(schemaid.Prefix(check[subjects.Registered](r.t)(bridge.Register(ctx, subject, c)).Schema.ID, nil))
}

func TestRecordsWaitWhileTheirIDIsAnotherSchemaThere(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"orders-value", "orders-key"} {
		bubble.Run(t, subject, func(t *testing.T) {
			east, west, send := pairWithRegistries(t)
			west.register("same", pointZXY, 6)
			before := append(east.register(subject, pointZXY, 6), 0, 84, 14)
			send(before)
			east.awaitSent()

			west.register("other", pointYX, 7)
			after := append(east.register(subject, pointXY, 7), 84, 14)
			send(after)
			east.awaitBlocked(west, topicstats.ReasonSchemaRefused, "the id 7 is another schema")
			west.has(string(before))
			for _, permanent := range []bool{false, true} {
				check[[]int32](t)(west.broker.Catalog.Schemas.Bridge.Subjects.DeleteSubject(t.Context(), "other", permanent))
			}
			east.awaitSent()
			west.has(string(before), string(after))
		})
	}
}

func TestAPulsarGetsRecordsWithVersionsInPlaceOfIDs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west, send := pairWithRegistries(t)
		disguise := func(c *pulsarpb.CommandConnected) {
			c.ServerVersion, c.FeatureFlags.SupportsKafkaBatches = new("Pulsar Server"), nil
		}
		east.link.disguise.Store(&disguise)
		east.link.cut(false)
		number := []byte{0, 0, 0, 0, 0, 0, 0, 9}
		old, fresh := east.register("orders-value", pointXY, 0), east.register("orders-value", pointZXY, 0)
		var want []string
		for i := range byte(120) { // more than are read at once
			send(append(old, i&^1, 2))
			send(append(old, i&^1, 4), append(fresh, 6, i&^1, 8))
			east.publish("bare")
			want = append(want, fmt.Sprintf("2 fields: [%d 2]", i&^1), fmt.Sprintf("3 fields: [0 %d 4]", i&^1),
				fmt.Sprintf("3 fields: [6 %d 8]", i&^1), "bare")
		}
		send(number)
		want = append(want, "undecodable "+base64.StdEncoding.EncodeToString(number))
		east.link.cut(true)
		east.awaitSent()

		var got []string
		for _, m := range west.messages(orders) {
			switch s, _, err := west.client.Schema(t.Context(), orders, m.SchemaVersion); {
			case m.Properties["kafka.undecodable"] != "":
				got = append(got, "undecodable "+m.Properties["kafka.value"])
			case err != nil:
				got = append(got, string(m.Payload))
			default:
				got = append(got, fmt.Sprintf("%d fields: %v", map[string]int{pointXY: 2, pointZXY: 3}[string(s.Data)], m.Payload))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q,\nwant %q", got, want)
		}
	})
}
