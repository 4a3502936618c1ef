package catalog_test

import (
	"encoding/binary"
	"testing"
	"testing/synctest"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

var aString, aNumber = brokertest.Primitive(pulsarpb.Schema_String), brokertest.Primitive(pulsarpb.Schema_Int64)

// The broker's settings hold until a namespace says otherwise, and that until a topic does.
func TestSchemaPolicies(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Schemas = catalog.SchemaOptions{Strategy: policy.SchemaAlwaysCompatible, DisableAutoUpdate: true, ValidationEnforced: true}
	}, func(g *brokertest.Stage) {
		d, ctx, n := g.Broker.Services(), g.T.Context(), brokertest.Parse(t, "t")
		namespace := func(edit func(*policy.Policies)) {
			brokertest.Steps(t, d.Policies.EditNamespacePolicies(ctx, n.NamespaceName(), edit), nil)
		}
		g.AdmitsProducer(true, "t", nil)
		g.AdmitsProducer(false, "t", aString)
		namespace(func(p *policy.Policies) { p.AutoUpdateSchema = new(true) })
		g.AdmitsProducer(true, "t", aString)
		g.AdmitsProducer(false, "t", nil)
		g.AdmitsConsumer(true, "t", aNumber)
		namespace(func(p *policy.Policies) { p.AutoUpdateStrategy = "Full" })
		g.AdmitsConsumer(false, "t", aNumber)
		g.AdmitsProducer(false, "t", aNumber)
		brokertest.Steps(t, d.Policies.EditTopicPolicies(ctx, n, func(p *policy.Policies) {
			p.SchemaStrategy = policy.SchemaAlwaysCompatible
		}), nil)
		g.AdmitsProducer(true, "t", aNumber)
		namespace(func(p *policy.Policies) { p.AutoUpdateSchema = nil })
		g.AdmitsProducer(true, "t", aString)
	})
}

func TestConsumerOnATopicWithoutSchema(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		g.AdmitsConsumer(true, "idle", brokertest.Primitive(pulsarpb.Schema_AutoConsume))
		g.AdmitsConsumer(true, "idle", aString)
		g.AdmitsProducer(false, "idle", aNumber)

		g.AdmitsConsumer(false, brokertest.Name(1), aString) // a producer is connected
		g.Publish(1, 0, "bytes")
		g.CloseProducer()
		g.AdmitsConsumer(false, brokertest.Name(1), aString)

		storeOld(g, "old")
		g.Producer("old", 1, "")
		g.Publish(1, 0, "of any schema")
		g.AdmitsConsumer(true, "old", aString)
		g.AdmitsProducer(true, "old", aNumber)
	})
}

// A schema and the policies go with their topic: not with a partition, nor with the non-persistent topic of that name.
func TestSchemaGoesWithItsTopic(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		d, ctx := g.Broker.Services(), g.T.Context()
		remove := func(n naming.TopicName) error { return d.Topics.DeleteTopic(ctx, n, true) }
		plain, whole := brokertest.Parse(t, "plain"), brokertest.Parse(t, "whole")
		brokertest.Steps(t, d.Topics.CreateTopic(ctx, plain), nil, d.Catalog.CreatePartitions(ctx, whole, 2), nil)
		for n, other := range map[naming.TopicName]string{plain: "non-persistent://public/default/plain", whole: "whole-partition-1"} {
			brokertest.Steps(t, d.Policies.EditTopicPolicies(ctx, n, func(p *policy.Policies) { p.SchemaValidation = new(true) }), nil)
			g.AdmitsProducer(true, other, aString)
			brokertest.Steps(t, remove(brokertest.Parse(t, other)), nil)
			g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		}
		g.AdmitsProducer(false, "plain", nil)
		g.AdmitsProducer(false, "whole-partition-0", nil)
		brokertest.Steps(t, remove(plain), nil, d.Catalog.DeletePartitions(ctx, whole, remove), nil)
		if left := append(g.Cluster.Items("/schema"), g.Cluster.Items(metadata.TopicPoliciesPrefix)...); len(left) > 0 {
			t.Errorf("left: %v", left)
		}
	})
}

// An open topic is unloaded when its deduplication changes, and for no other policy.
func TestDeduplicationPolicy(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		d, ctx, n := g.Broker.Services(), g.T.Context(), brokertest.Parse(t, brokertest.Name(1))
		deduplicates := func(want bool) {
			g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
			synctest.Wait()
			g.Producer(brokertest.Name(1), 1, "p")
			g.Publish(1, 5, "x")
			if again := g.Publish(1, 5, "x"); (int64(again.GetEntryId()) < 0) != want {
				t.Errorf("with deduplication %t the second receipt is %v", want, again)
			}
		}
		brokertest.Steps(t, d.Policies.EditNamespacePolicies(ctx, n.NamespaceName(), func(p *policy.Policies) {
			p.Deduplication = new(true)
		}), nil)
		deduplicates(true)
		brokertest.Steps(t, d.Policies.EditNamespacePolicies(ctx, n.NamespaceName(), func(p *policy.Policies) {
			p.SchemaStrategy = policy.SchemaForward
		}), nil)
		g.HearsNothing()
		brokertest.Steps(t, d.Policies.EditTopicPolicies(ctx, n, func(p *policy.Policies) { p.Deduplication = new(false) }), nil)
		deduplicates(false)
	})
}

// While the metadata is silent, clients come back to an open topic with the schemas and versions that they had.
func TestKnownSchemasNeedNoMetadata(t *testing.T) {
	store := &brokertest.HeldStore{}
	brokertest.OnStage(t, func(o *brokertest.Options) {
		store.Async, o.Store, o.Schemas.Strategy = o.Store, store, policy.SchemaAlwaysCompatible
	}, func(g *brokertest.Stage) {
		g.AdmitsProducer(true, "t", aNumber)
		g.AdmitsProducer(true, "t", aString)
		g.AdmitsConsumer(true, "t", aString)
		store.Hold()
		defer store.Release()
		g.AdmitsConsumer(true, "t", aString)
		cmd := brokertest.ProducerCommand("t", 99, *g.Id(), "")
		cmd.Producer.Schema = aString
		g.Send(cmd)
		v := g.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS).ProducerSuccess.SchemaVersion
		if len(v) != 8 || binary.BigEndian.Uint64(v) != 1 {
			t.Errorf("version %x", v)
		}
	})
}
