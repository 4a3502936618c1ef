package admin

import (
	"context"

	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/sys/selfreport"
)

// systemNamespace has the coordinators, whose logs the broker trims itself.
const systemNamespace = "pulsar/system"

func (from *checkup) namespaces(ctx context.Context) (all []selfreport.Namespace, _ error) {
	policies, err := from.Policies.All(ctx)
	if err != nil {
		return nil, err
	}
	topics, err := from.Topics(ctx, true)
	if err != nil {
		return nil, err
	}
	index := map[naming.NamespaceName]int{}
	for _, ns := range topics.Namespaces() {
		if ns.String() != systemNamespace {
			index[ns] = len(all)
			p := policies.OfNamespace(ns)
			all = append(all, selfreport.Namespace{
				Name: ns.String(), LimitsBacklog: limitsBacklog(&p), PreferredRacks: policy.ParseRacks(p.PreferredRacks),
			})
		}
	}
	for name, readers := range topics.Readers() {
		if i, known := index[name.NamespaceName()]; known && name.IsPersistent() {
			addTopic(&all[i], name, readers, new(policies.OfTopic(name)))
		}
	}
	for name, group := range topics.ShareGroups() {
		if i, known := index[name.NamespaceName()]; known {
			addShareGroup(&all[i], name, group)
		}
	}
	return all, nil
}

// maxShareGroups bounds those that a namespace names.
const maxShareGroups = 100

func addShareGroup(ns *selfreport.Namespace, name naming.TopicName, s inventory.Subscription) {
	if (s.BytesBeyondRetention > 0 || s.DeadLetterError != "") && len(ns.ShareGroups) < maxShareGroups {
		ns.ShareGroups = append(ns.ShareGroups, selfreport.ShareGroup{
			Topic: name.String(), Group: s.Name, BytesBeyondRetention: s.BytesBeyondRetention, DeadLetterError: s.DeadLetterError,
		})
	}
}

func addTopic(ns *selfreport.Namespace, name naming.TopicName, readers inventory.Readers, p *policy.Policies) {
	ns.Topics++
	// Kafka's own retention does not wait for groups, but it does for Pulsar's subscriptions.
	kafkas := p.Kafka != nil && p.Kafka.OwnsRetention
	if !limitsBacklog(p) && (!kafkas || readers.Subscriptions > 0) {
		ns.Unlimited.Add(name.String())
	}
	if readers == (inventory.Readers{}) && !kafkas && !keepsMessages(p) {
		ns.Unkept.Add(name.String())
	}
}

func limitsBacklog(p *policy.Policies) bool {
	size, age := p.BacklogQuotas[policy.QuotaOfSize], p.BacklogQuotas[policy.QuotaOfAge]
	return p.MessageTTL != nil && *p.MessageTTL > 0 || size != nil && size.Bytes > 0 || age != nil && age.Seconds > 0
}

func keepsMessages(p *policy.Policies) bool {
	retains := p.Retention != nil && p.Retention.Minutes != 0 && p.Retention.MB != 0
	return retains || p.CompactionThreshold != nil && *p.CompactionThreshold > 0
}
