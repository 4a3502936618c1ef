package pulsarmove

import (
	"slices"
	"testing"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
)

func TestPolicyEventsNameTheTopicsToAsk(t *testing.T) {
	all := []string{"orders", "a+b", "plain"}
	for _, c := range []struct {
		name, key string
		messages  int32
		want      []string
	}{
		{"a local policy", "persistent://acme/shop/orders", 1, []string{"orders"}},
		{"a global policy", "__G__persistent://acme/shop/orders", 1, []string{"orders"}},
		{"a partition", "persistent://acme/shop/orders-partition-1", 1, []string{"orders"}},
		{"an odd name", "persistent://acme/shop/a+b", 1, []string{"a+b"}},
		{"a deleted topic", "persistent://acme/shop/gone", 1, nil},
		{"no key", "", 1, all},
		{"an unknown prefix", "__X__persistent://acme/shop/orders", 1, all},
		{"a short name", "orders", 1, all},
		{"a name without its domain", "acme/shop/orders", 1, all},
		{"a batch", "persistent://acme/shop/orders", 2, all},
	} {
		var holders policyHolders
		ns := naming.NamespaceName{Tenant: "acme", Namespace: "shop"}
		holders.add(ns, &entryformat.Metadata{PartitionKey: []byte(c.key), NumMessages: c.messages})
		asked := filter(all, func(local string) bool {
			name, err := naming.ParseTopicName("acme/shop/" + local)
			if err != nil {
				t.Fatal(err)
			}
			return holders.include(name)
		})
		if !slices.Equal(asked, c.want) {
			t.Errorf("after the event of %s, %q are asked, want %q", c.name, asked, c.want)
		}
	}
}
