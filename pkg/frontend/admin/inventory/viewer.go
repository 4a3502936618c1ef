package inventory

import (
	"cmp"
	"maps"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
)

// Viewer is who asks.
type Viewer struct {
	// Key is comparable, and is the same only for viewers with the same permissions.
	Key any
	// May does not block.
	May func(authz.Request) bool
}

// Rights are what a viewer may do with a namespace or a topic.
type Rights struct {
	Admin   bool `json:"admin"`
	Produce bool `json:"produce"`
	Consume bool `json:"consume"`
}

func (v Viewer) rights(on authz.Request) Rights {
	may := func(need authz.Need) bool {
		on.Need = need
		return v.May(on)
	}
	return Rights{may(authz.TenantAdmin), may(authz.Produce), may(authz.Consume)}
}

func (t *Topic) shownTo(v Viewer) Topic {
	shown := *t
	shown.May = v.rights(authz.OnTopic("", t.name, ""))
	return shown
}

// visibleTo returns the topics whose stats the viewer may read. The slice is shared.
func (s *Snapshot) visibleTo(v Viewer) []*Topic {
	if v.May(authz.Request{Need: authz.Superuser}) {
		return s.topics
	}
	if known, ok := s.visible.Load(v.Key); ok {
		return known.([]*Topic)
	}
	var topics []*Topic
	for _, t := range s.topics {
		if v.May(authz.OnTopic(authz.Lookup, t.name, "")) {
			topics = append(topics, t)
		}
	}
	s.visible.Store(v.Key, topics)
	return topics
}

// Tenant is one in which a viewer may do something.
type Tenant struct {
	Name       string      `json:"name"`
	Admin      bool        `json:"admin"`
	Namespaces []Namespace `json:"namespaces"`
}

// Namespace is one in which a viewer may do something, if only with one topic.
type Namespace struct {
	Name   string `json:"name"`
	Topics int    `json:"topics"`
	May    Rights `json:"may"`
}

func (s *Snapshot) tenantsOf(v Viewer) []Tenant {
	topics, byTenant := map[naming.NamespaceName]int{}, map[string][]Namespace{}
	for _, ns := range s.namespaces {
		topics[ns] = 0
	}
	for _, t := range s.visibleTo(v) {
		topics[t.name.NamespaceName()]++
	}
	for _, name := range s.tenants {
		byTenant[name] = []Namespace{}
	}
	for ns, n := range topics {
		if may := v.rights(authz.Request{Namespace: ns}); n > 0 || may != (Rights{}) {
			byTenant[ns.Tenant] = append(byTenant[ns.Tenant], Namespace{ns.String(), n, may})
		}
	}
	tenants := []Tenant{}
	for _, name := range slices.Sorted(maps.Keys(byTenant)) {
		t := Tenant{name, v.May(authz.Request{Need: authz.TenantAdmin, Namespace: naming.NamespaceName{Tenant: name}}), byTenant[name]}
		if t.Admin || len(t.Namespaces) > 0 {
			slices.SortFunc(t.Namespaces, func(a, b Namespace) int { return cmp.Compare(a.Name, b.Name) })
			tenants = append(tenants, t)
		}
	}
	return tenants
}

// Totals are the sums over the topics that a viewer may see.
type Totals struct {
	Figures
	Topics             int `json:"topics"`
	Subscriptions      int `json:"subscriptions"` // with the KafkaGroups
	KafkaGroups        int `json:"kafkaGroups"`
	StuckSubscriptions int `json:"stuckSubscriptions"`
}

// Totals returns them. A Kafka group counts once, however many topics it reads.
func (s *Snapshot) Totals(v Viewer) (all Totals) {
	for _, t := range s.visibleTo(v) {
		all.add(&t.Figures)
		all.Topics++
		for _, sub := range t.subscriptions {
			if sub.Type != typeKafka {
				all.count(sub.State == Stuck)
			}
		}
	}
	for _, shares := range s.Groups(v) {
		all.KafkaGroups++
		all.count(slices.ContainsFunc(shares, func(share groupShare) bool { return share.State == Stuck }))
	}
	return all
}

func (all *Totals) count(stuck bool) {
	all.Subscriptions++
	if stuck {
		all.StuckSubscriptions++
	}
}
