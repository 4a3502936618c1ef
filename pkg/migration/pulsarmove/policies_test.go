package pulsarmove

import (
	"fmt"
	"strings"
	"testing"

	descriptors "geminga/pkg/messaging/policy"
)

func unchanged(place) (policyValue, bool) { return unset, false }

func valuesOf(fields string, pulsar settings, before original) map[string]value {
	ns := arrivedPartition().topic.namespace
	ns.fields, pulsar["clusterName"] = fromJSON[policyFields](fields), "old"
	byName := map[string]value{}
	for _, v := range namespaceValues(ns, pulsar, before) {
		byName[v.name()+string(v.quota)] = v
	}
	return byName
}

func TestWhatANamespaceGetsDuringTheMoveAndAfterIt(t *testing.T) {
	const forEver = `{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}`
	for _, c := range []struct {
		policy, fields        string
		pulsar, geminga       settings
		before, during, after policyValue
	}{
		{policy: "retention", during: forEver},
		{policy: "retention", geminga: settings{"defaultRetentionTimeInMinutes": 5, "defaultRetentionSizeInMB": 5},
			during: forEver, after: `{"retentionTimeInMinutes":0,"retentionSizeInMB":0}`},
		{policy: "messageTTL", fields: `{"message_ttl_in_seconds":60}`, before: "5", during: "0", after: "60"},
		{policy: "messageTTL", pulsar: settings{"ttlDurationDefaultInSeconds": 60}, before: "5", during: "0", after: "5"},
		{policy: "backlogQuotamessage_age", fields: `{"backlog_quota_map":{"message_age":{"limitTime": 9,"newField":1}}}`,
			during: noQuota(), after: `{"limitTime":9,"newField":1}`},
		{policy: "dispatchRate", fields: `{"topicDispatchRate":{"west":{"a":1},"old":{"a":2}}}`, during: `{"a":2}`, after: `{"a":2}`},
		{policy: "encryptionRequired", fields: `{"encryption_required":false}`},
		{policy: "delayedDelivery", geminga: settings{"delayedDeliveryEnabled": false},
			during: `{"active":true,"tickTime":1000,"maxDeliveryDelayInMillis":0}`,
			after:  `{"active":true,"tickTime":1000,"maxDeliveryDelayInMillis":0}`},
		{policy: "deduplication", pulsar: settings{"brokerDeduplicationEnabled": "true"}, during: "true", after: "true"},
	} {
		if c.pulsar == nil {
			c.pulsar = settings{}
		}
		v := valuesOf(c.fields, c.pulsar, unchanged)[c.policy]
		if during, after := v.duringMove(c.geminga), v.afterMove(c.geminga, c.before); during != c.during || after != c.after {
			t.Errorf("%s of %s: %s and then %s, want %s and %s", c.policy, c.fields, during, after, c.during, c.after)
		}
	}
}

func TestAPolicyThatTheJobHasLiftedCountsAsItWas(t *testing.T) {
	lifted := func(at place) (policyValue, bool) { return "60", strings.HasSuffix(at.Path, "/messageTTL") }
	if v := valuesOf(`{"message_ttl_in_seconds":0}`, settings{}, lifted)["messageTTL"]; v.own != "60" || !v.costsBacklog() {
		t.Errorf("%+v", v)
	}
}

func TestWhatIsLiftedOnPulsar(t *testing.T) {
	ttl := policyOf("message_ttl_in_seconds")
	place := ttl.at(arrivedPartition().topic.scope())
	of := func(own policyValue, global bool) value { return value{ttl, place, global, own, own} }
	for want, values := range map[string][]value{
		"":       {of("0", false)},
		"60→0":   {of("60", false), of("90", true)},
		"→0":     {of("90", true)},
		"spared": {of("0", false), of("90", true)},
	} {
		got := ""
		for _, o := range liftsOf(values) {
			got += fmt.Sprintf("%s→%s", o.before, o.now)
			if o.at != place {
				t.Errorf("a global value is changed: %v", o.at)
			}
		}
		if got != strings.TrimPrefix(want, "spared") {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestEachRowHasItsRoutes(t *testing.T) {
	topic, places := arrivedPartition().topic, map[string]bool{}
	for _, v := range topic.possibleValues() {
		if places[v.place().Path] || v.local.Method == "" {
			t.Errorf("%+v", v.place())
		}
		places[v.place().Path] = true
	}
	const orders = "/admin/v2/persistent/acme/shop/orders/"
	for _, path := range []string{"backlogQuota?backlogQuotaType=message_age&isGlobal=true", "billing/dispatchRate", "messageTTL"} {
		if !places[orders+path] {
			t.Error("no place", path)
		}
	}
	for _, p := range policyTable {
		if (p.field != "") != p.ofNamespace.exists() || p.limits != nil && (p.off == unset || p.limits(p.off)) {
			t.Errorf("the row of %s", p.name())
		}
	}
}

func TestWhatLetsAReaderIn(t *testing.T) {
	limits := readerLimits(settings{"maxConsumersPerTopic": "2", "subscriptionTypesEnabled": "[Shared, Key_Shared]"})
	for field, want := range map[string]policyValue{maxConsumersField: "0", maxSubscriptionsField: unset,
		typesField: `["Shared","Key_Shared","Exclusive"]`} {
		if got := admittingReader(field, limits[field]); got != want {
			t.Errorf("%s: %s, want %s", field, got, want)
		}
	}
	if got := admittingReader(typesField, `["Exclusive"]`); got != unset {
		t.Error(got)
	}
}

// Such a policy would delete messages that have not been copied, or that consumers on the other cluster have not read.
func TestAPolicyThatCanDeleteMessagesIsOffDuringAMigration(t *testing.T) {
	for _, d := range descriptors.All() {
		if d.Loses != "" && specialCases()[d.Name()].off == unset {
			t.Errorf("%s has no value for off in specialCases", d.Name())
		}
	}
}
