package serving_test

import (
	"context"
	"fmt"
	"testing"

	"geminga/pkg/broker"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

func rateOf(s *brokertest.Broker, topic string) serving.Rate {
	lt := s.Topics.Serving(topic)
	return lt.PublishRate()
}

// A namespace's rate counts for its topics on every broker, open or to be opened, above the broker's, until it is removed.
func TestNamespaceRates(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := brokertest.Bookies(t)
		s := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.Admission.TopicRate.Messages = 7 })
		ctx, d := context.Background(), s.Services()
		ns, err := naming.ParseNamespaceName("public/default")
		if err != nil {
			t.Fatal(err)
		}
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		p.Producer("persistent://public/other/x", 2, "")
		if r := rateOf(s, brokertest.Name(1)); r != (serving.Rate{Messages: 7}) {
			t.Errorf("the broker's rate is %v", r)
		}
		want := serving.Rate{Messages: 500, Bytes: 9}
		if err := brokertest.SetPublishRate(ctx, d, ns, want); err != nil {
			t.Fatal(err)
		}
		brokertest.Eventually(t, "the namespace's rate", func() bool { return rateOf(s, brokertest.Name(1)) == want })
		p.Producer(brokertest.Name(2), 3, "")
		if r := rateOf(s, brokertest.Name(2)); r != want {
			t.Errorf("a topic that is opened later has %v", r)
		}
		s.Change(func(o *broker.Options) { o.Admission.TopicRate = serving.Rate{Messages: 8} })
		brokertest.Eventually(t, "the broker's new rate", func() bool {
			return rateOf(s, "persistent://public/other/x") == serving.Rate{Messages: 8}
		})
		if r := rateOf(s, brokertest.Name(1)); r != want {
			t.Errorf("after the broker's has changed: %v", r)
		}
		two := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.ID = "broker-2" })
		brokertest.Eventually(t, "another broker to know it", func() bool {
			p, ok := two.Catalog.CachedPolicies(brokertest.Parse(t, brokertest.Name(1)))
			return ok && p.PublishRate[d.Policies.ClusterName()].Messages == want.Messages
		})
		if err := d.Policies.EditNamespacePolicies(ctx, ns, func(p *policy.Policies) { p.PublishRate = nil }); err != nil {
			t.Fatal(err)
		}
		brokertest.Eventually(t, "the broker's rate", func() bool { return rateOf(s, brokertest.Name(1)) == serving.Rate{Messages: 8} })
		p.Lookup(brokertest.Name(1)) // its bundles are untouched
	})
}

// Policies that leave the rate open, as clients write them, can be given one.
func TestNamespaceRateOfNull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		d, want := s.Services(), serving.Rate{Messages: 3}
		for i, policies := range []string{``, `null`, `{}`, `{"publishMaxMessageRate":null}`, `{"publishMaxMessageRate":{}}`} {
			ns := brokertest.Parse(t, fmt.Sprintf("persistent://public/n%d/x", i)).NamespaceName()
			if err := d.Namespaces.CreateNamespace(t.Context(), ns, []byte(policies)); err != nil {
				t.Fatal(err)
			}
			if err := brokertest.SetPublishRate(t.Context(), d, ns, want); err != nil {
				t.Errorf("%s: %v", policies, err)
			}
			if p, _, err := d.Policies.PoliciesOfNamespace(t.Context(), ns); err != nil ||
				p.PublishRate[d.Policies.ClusterName()].Messages != want.Messages {
				t.Errorf("%s: %v %v", policies, p, err)
			}
		}
	})
}
