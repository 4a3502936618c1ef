package pulsar_test

import (
	"strings"
	"testing"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

func TestWhatAClientCreatesByUseIsAuditedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := &authtest.AuditLog{}
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Logger = log.Logger() })
		const orders, events, wide = "persistent://acme/shop/orders", "persistent://acme/shop/events", "persistent://public/default/t"
		partitioned := func(p *policy.Policies) {
			p.AutoTopicCreation = &policy.AutoTopicCreation{Allow: true, Type: policy.Partitioned, Partitions: new(int32(2))}
		}
		brokertest.Steps(t, s.Services().Policies.EditNamespacePolicies(t.Context(), brokertest.Parse(t, wide).NamespaceName(), partitioned), nil)

		for range 2 {
			p := brokertest.Connect(t, s)
			p.Lookup(orders)
			producer := brokertest.ProducerCommand(orders, 1, 100, "")
			producer.Producer.Schema = brokertest.Primitive(pulsarpb.Schema_String)
			producer.Producer.InitialSubscriptionName = new("first")
			p.Send(producer)
			p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
			shared := pulsarpb.CommandSubscribe_Shared
			p.Subscribe(brokertest.Subscribing{Topic: orders, Name: "reader", Id: 1, Kind: shared, Transient: true})
			p.Subscribe(brokertest.Subscribing{
				Topic: events, Name: "billing", Id: 2, Kind: shared, Schema: brokertest.Primitive(pulsarpb.Schema_Int32),
			})
			p.Partitions(wide, true)
			p.Producer(wide+"-partition-1", 2, "")
			p.Send(&pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA.Enum(),
				GetOrCreateSchema: &pulsarpb.CommandGetOrCreateSchema{
					RequestId: p.Id(), Topic: new(wide), Schema: brokertest.Primitive(pulsarpb.Schema_String),
				},
			})
			p.Expect(pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA_RESPONSE)
			p.Send(&pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_SCALABLE_TOPIC_LOOKUP.Enum(),
				ScalableTopicLookup: &pulsarpb.CommandScalableTopicLookup{
					SessionId: new(uint64(1)), Topic: new("topic://acme/shop/clicks"), CreateIfMissing: new(true),
				},
			})
			p.Expect(pulsarpb.BaseCommand_SCALABLE_TOPIC_UPDATE)
		}

		var got []string
		for _, r := range log.Take() {
			got = append(got, strings.Join(strings.Fields(r.String()), " "))
		}
		want := `done PRODUCER namespace:acme/shop
done PRODUCER topic:persistent://acme/shop/orders
done PRODUCER topic:persistent://acme/shop/orders {"schemaVersion":0}
done PRODUCER topic:persistent://acme/shop/orders subscription:first
done SUBSCRIBE topic:persistent://acme/shop/events
done SUBSCRIBE topic:persistent://acme/shop/events {"schemaVersion":0}
done SUBSCRIBE topic:persistent://acme/shop/events subscription:billing
done PARTITIONED_METADATA topic:persistent://public/default/t {"partitions":2}
done GET_OR_CREATE_SCHEMA topic:persistent://public/default/t {"schemaVersion":0}
done SCALABLE_TOPIC_LOOKUP topic:persistent://acme/shop/clicks {"segments":1}`
		if strings.Join(got, "\n") != want {
			t.Errorf("the records are\n%s\nwant\n%s", strings.Join(got, "\n"), want)
		}

		p, byGateway := brokertest.Connect(t, s), brokertest.ProducerCommand(orders+"-2", 1, 100, "")
		byGateway.Producer.Metadata = []*pulsarpb.KeyValue{
			{Key: new(serving.KeyAPI), Value: new("websocket")}, {Key: new(serving.KeyRole), Value: new("ann")},
		}
		p.Lookup(orders + "-2")
		p.Send(byGateway)
		p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
		if got := log.Take(); len(got) != 1 || !strings.Contains(got[0].Line, `"originalRole":"ann"`) {
			t.Errorf("for a gateway's user the records are %+v", got)
		}
	})
}
