package admin

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/frontend/admin/overview"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

func rowsOf(page inventory.TopicPage) string {
	var rows []string
	for _, t := range page.Topics {
		rows = append(rows, fmt.Sprint(strings.TrimPrefix(t.Name, fullName("")), " ", t.Backlog, " ", t.State))
	}
	return fmt.Sprint(page.Total, rows)
}

// shop has orders on both brokers, a closed topic with a backlog, and a partitioned topic that was never used.
func shop(t *testing.T) *twoBrokers {
	c := startTwoBrokers(t)
	c.must("PUT", "$T/orders/partitions", "16")
	c.must("PUT", "$T/orders/subscription/billing", "")
	for i := range 16 {
		c.publish(fmt.Sprint("orders-partition-", i), 2)
	}
	c.must("PUT", "$T/Old%2F%3Cb%3E/subscription/forgotten", "")
	c.must("PUT", "$T/old/subscription/forgotten", "")
	c.publish("old", 3)
	c.must("PUT", "$T/old/unload", "")
	c.must("PUT", "$T/unused/partitions", "3")
	return c
}

func TestTableOfTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := shop(t)
		for query, want := range map[string]string{
			"":                                  "4 [Old/<b> 0 empty old 3 stuck orders 32 stuck unused 0 empty]",
			"sort=backlog&limit=2":              "4 [orders 32 stuck old 3 stuck]",
			"order=desc&offset=3":               "4 [Old/<b> 0 empty]",
			"offset=9":                          "4 []",
			"search=OLD+default":                "2 [Old/<b> 0 empty old 3 stuck]",
			"state=empty&tenant=public":         "2 [Old/<b> 0 empty unused 0 empty]",
			"namespace=public/other":            "0 []",
			"sort=partitions&order=asc&limit=1": "4 [Old/<b> 0 empty]",
		} {
			if got := rowsOf(get[inventory.TopicPage](c, "$G/topics?fresh=true&"+query)); got != want {
				t.Errorf("%s: %s, want %s", query, got, want)
			}
		}
		for _, query := range []string{
			"sort=size", "order=up", "limit=-1", "limit=100001", "offset=x", "state=bad", "namespace=default",
		} {
			w := c.call("GET", "$G/topics?"+query, "")
			if w.Code != 400 || !strings.Contains(w.Body.String(), strings.Split(query, "=")[0]) {
				t.Errorf("%s: %d %s", query, w.Code, w.Body)
			}
		}
		worst := get[inventory.SubscriptionPage](c, "$G/subscriptions?state=stuck").Subscriptions
		if len(worst) != 2 || worst[0].Name != "billing" || worst[0].Partition != -1 || worst[1].Why != "No consumer is connected." {
			t.Errorf("%+v", worst)
		}
		if groups := get[inventory.SubscriptionPage](c, "$G/subscriptions?type=Kafka"); groups.Total != 0 {
			t.Errorf("%+v", groups)
		}
		if old := get[inventory.Detail](c, "$G/topics/$P/old").Topic; old.Open || old.Incomplete || old.StorageBytes == 0 {
			t.Errorf("a closed topic, after it has been listed: %+v", old)
		}
	})
}

func TestPagesByNameAreTheSameWithoutASnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := shop(t)
		c.must("PUT", "$T/stray-partition-1/subscription/s", "")
		c.must("PUT", "$T/orders-partition-3/unload", "")
		for i := range 8 {
			name := fmt.Sprint("non-persistent://public/default/live-", i)
			owner := c.brokers[0]
			if get[struct{ HTTPURL string }](c, "/lookup/v2/topic/"+strings.Replace(name, ":/", "", 1)).HTTPURL != c.ports[0].URL {
				owner = c.brokers[1]
			}
			brokertest.Connect(t, owner).Subscribe(brokertest.Subscribing{Topic: name, Name: "s", Id: 1})
		}
		queries := []string{
			"", "limit=3&offset=7", "order=desc&limit=2", "search=old", "search=stray", "search=nothing",
			"namespace=public/default&offset=9",
		}
		tenants := c.call("GET", "$G/namespaces", "").Body.String()
		var outlined []inventory.TopicPage
		for _, query := range queries {
			outlined = append(outlined, get[inventory.TopicPage](c, "$G/topics?"+query))
		}
		for i, query := range queries {
			got, want := outlined[i], get[inventory.TopicPage](c, "$G/topics?fresh=true&"+query)
			for i := range min(len(got.Topics), len(want.Topics)) {
				got.Topics[i].Rates = want.Topics[i].Rates // they change with time alone
			}
			got.AsOf = want.AsOf
			if !reflect.DeepEqual(got, want) || query == "" && got.Total != 13 {
				t.Errorf("%s:\n%+v, want\n%+v", query, got, want)
			}
		}
		if want := c.call("GET", "$G/namespaces?fresh=true", "").Body.String(); tenants != want {
			t.Errorf("%s, want %s", tenants, want)
		}
	})
}

func TestAPageByNameInventsNoFigures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := shop(t)
		get[inventory.TopicPage](c, "$G/topics")
		c.must("DELETE", "$T/old?force=true", "")
		if got := rowsOf(get[inventory.TopicPage](c, "$G/topics")); got != "3 [Old/<b> 0 empty orders 32 stuck unused 0 empty]" {
			t.Errorf("after a deletion: %s", got)
		}
		c = shop(t)
		c.ports[1].Close()
		if page := get[inventory.TopicPage](c, "$G/topics"); page.Total != 4 || len(page.Warnings) != 1 {
			t.Errorf("with a silent broker: %+v", page)
		}
	})
}

func TestOneTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := shop(t)
		for i := range 15 {
			c.must("POST", fmt.Sprintf("$T/orders-partition-%d/subscription/billing/skip_all", i), "")
		}
		d := get[inventory.Detail](c, "$G/topics/$P/orders")
		if len(d.Topic.Brokers) != 2 || len(d.Partitions) != 16 || d.Partitions[15].Backlog != 2 || d.Topic.Producers != 16 ||
			d.Subscriptions[0].Why != "Partition 15: No consumer is connected." {
			t.Errorf("%+v", d)
		}
		consumer := c.connect("orders-partition-15")
		consumer.Subscribe(brokertest.Subscribing{Topic: fullName("orders-partition-15"), Name: "billing", Id: 1})
		s := get[inventory.Detail](c, "$G/topics/$P/orders-partition-15").Subscriptions[0]
		if s.Reason != "noPermits" || s.Consumers != 1 || s.Type != "Exclusive" {
			t.Errorf("%+v", s)
		}
		for local, want := range map[string]int{
			"unused": 200, "unused-partition-2": 200, "unused-partition-3": 404, "order": 404, "Old%2F%3Cb%3E": 200,
		} {
			if w := c.call("GET", "$G/topics/$P/"+local, ""); w.Code != want {
				t.Errorf("%s: %d %s", local, w.Code, w.Body)
			}
		}
	})
}

func TestOverviewWithASilentBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := shop(t)
		o := get[overview.Cluster](c, "$G/overview?fresh=true")
		if len(o.Brokers) != 2 || len(o.Warnings) > 0 || o.Totals.Backlog != 35 || o.Totals.StuckSubscriptions != 2 ||
			o.Totals.Topics != 4 ||
			o.Brokers[0].Topics+o.Brokers[1].Topics != 17 || o.Brokers[0].Leader == o.Brokers[1].Leader || o.PublishLatency.P99Ms == 0 {
			t.Errorf("%+v", o)
		}
		c.publish("old", 5)
		if o := get[overview.Cluster](c, "$G/overview"); o.Totals.MsgRateIn == 0 || o.PublishLatency.MeanMs == 0 {
			t.Errorf("after messages: %+v", o)
		}
		c.ports[1].Close()
		o = get[overview.Cluster](c, "$G/overview?fresh=true")
		silent := c.brokers[1].Self().Name()
		if len(o.Warnings) != 2 || !strings.Contains(o.Warnings[0], silent) || o.Totals.Topics != 4 {
			t.Errorf("%+v", o)
		}
		if orders := get[inventory.Detail](c, "$G/topics/$P/orders"); !orders.Topic.Incomplete || len(orders.Warnings) != 1 {
			t.Errorf("a sum without some partitions does not say so: %+v", orders)
		}
	})
}

func TestEachRoleSeesOnlyItsOwn(t *testing.T) {
	g := newGuardedPort(t)
	g.run(`
		204 admin PUT $T/p/partitions 2
		204 admin PUT $T/p/subscription/s
		204 admin PUT $A/namespaces/acme/secret
		204 admin PUT $A/persistent/acme/secret/plans/subscription/s
		200 admin POST $A/schemas/acme/secret/plans/schema {"type":"STRING"}
		200 admin POST $A/schemas/acme/n/p/schema {"type":"INT32"}
		204 admin POST $T/p/permissions/one ["consume"]`)
	seen := func(role string) (all string) {
		var answer struct {
			Tenants []inventory.Tenant
			Topics  []inventory.Topic
			Totals  inventory.Totals
			Brokers []any
			inventory.SubscriptionPage
		}
		for _, path := range []string{"/namespaces", "/topics", "/overview", "/subscriptions"} {
			if err := json.Unmarshal(g.call(role, "GET", pathOwn+path, "").Body.Bytes(), &answer); err != nil {
				t.Fatal(err)
			}
		}
		for _, topic := range answer.Topics {
			all += fmt.Sprint(topic.Name[len("persistent://acme/"):], topic.May, " ")
		}
		return strings.NewReplacer("true", "y", "false", "n").Replace(
			fmt.Sprint(all, answer.Tenants, answer.Totals.Topics, len(answer.Subscriptions), len(answer.Brokers)))
	}
	for role, want := range map[string]string{
		"nemo":     "[] 0 0 0",
		"stranger": "[{other y []}] 0 0 0",
		"one":      "n/p{n n y} [{acme n [{acme/n 1 {n n n}}]}] 1 1 0",
		"producer": "n/p{n y n} n/t{n y n} [{acme n [{acme/n 2 {n y n}}]}] 2 1 0",
		"admin":    "n/p{y y y} n/t{y y y} secret/plans{y y y} [{acme y [{acme/n 2 {y y y}} {acme/secret 1 {y y y}}]}] 3 2 0",
	} {
		if got := seen(role); got != want {
			t.Errorf("%s sees %s, want %s", role, got, want)
		}
	}
	if got := seen("root"); !strings.HasSuffix(got, "{public y [{public/default 0 {y y y}}]} {pulsar y []}] 3 2 1") {
		t.Errorf("root sees %s", got)
	}
	if got := g.call("one", "GET", pathOwn+"/schemas", "").Body.String(); !strings.Contains(got, `"total":1,`) ||
		!strings.Contains(got, `n/p","type":"INT32"`) {
		t.Errorf("the schemas of one topic's consumer: %s", got)
	}
	seen("one")
	g.run(`204 admin DELETE $T/p/permissions/one`)
	if got := seen("one"); got != "[] 0 0 0" {
		t.Errorf("after its grant has ended, a role sees %s", got)
	}
}

func TestPoliciesNameTheirLevels(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		c.must("PUT", "$T/a%20b", "")
		c.must("POST", "$N/messageTTL", "60")
		c.must("POST", "$N/maxConsumersPerTopic", "7")
		c.must("POST", "$T/a%20b/messageTTL?messageTTL=30", "")
		c.must("POST", "$T/a%20b/backlogQuota?backlogQuotaType=message_age", `{"limitTime":5,"policy":"producer_exception"}`)
		read := func(path string) map[string]policyInForce {
			byName := map[string]policyInForce{}
			for _, p := range get[struct{ Policies []policyInForce }](c, path).Policies {
				byName[p.Name] = p
			}
			return byName
		}
		ofTopic, ofNamespace := read("$G/policies/$P/a%20b"), read("$G/policies/public/default")
		for want, p := range map[string]policyInForce{
			"topic 30 60": ofTopic["messageTTL"], "namespace 7 7": ofTopic["maxConsumersPerTopic"],
			"broker 0 0":         ofTopic["maxProducersPerTopic"],
			"namespace 60 <nil>": ofNamespace["messageTTL"], "topic map[": ofTopic["backlogQuotaByAge"],
			"broker <nil>": ofTopic["backlogQuota"],
		} {
			if got := fmt.Sprint(p.Level, " ", p.Value, " ", p.Inherited); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s, want %s", p.Name, got, want)
			}
		}
		for path, level := range map[string]string{"$G/policies/$P/a%20b": "topic", "$G/policies/public/default": "namespace"} {
			for name, p := range read(path) {
				if p.Path == "" {
					continue
				}
				c.must("DELETE", p.Path, "")
				if after := read(path)[name]; after.Level == level || fmt.Sprint(after.Value) != fmt.Sprint(p.Inherited) {
					t.Errorf("%s was %+v, and after DELETE is %+v", name, p, after)
				}
			}
		}
	})
}

// A topic that a Kafka client has made stores a retention of seven days, which is only a default.
func TestTheDefaultRetentionOfAKafkaTopicYieldsItsLevel(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startTwoBrokers(t)
		create := func(local string, configs map[string]string) {
			c.must("PUT", "$T/"+local, "")
			name, _ := naming.ParseTopicName(local)
			err := c.brokers[0].Catalog.Policies.EditTopicPolicies(t.Context(), name, func(p *policies) {
				p.Retention = &policy.Retention{Minutes: policy.DefaultKafkaMinutes, MB: -1}
				p.Kafka = &policy.KafkaTopic{RetentionSource: policy.RetentionOfCreation, Configs: configs}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		check := func(local, want string) {
			t.Helper()
			p := get[struct{ Policies []policyInForce }](c, "$G/policies/$P/"+local).Policies[0]
			if got := fmt.Sprint(p.Name, " ", p.Level, " ", p.Value.(map[string]any)["retentionTimeInMinutes"]); got != want {
				t.Errorf("%s: %s, want %s", local, got, want)
			}
		}
		create("plain", nil)
		create("own", map[string]string{policy.ConfigRetentionMs: "604800000"})
		check("plain", "retention topic 10080")
		c.must("POST", "$N/retention", `{"retentionTimeInMinutes":60,"retentionSizeInMB":100}`)
		check("plain", "retention namespace 60")
		check("own", "retention topic 10080")
	})
}
