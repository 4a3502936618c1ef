package serving

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/messaging/subscription"
)

// Checks of producers, consumers and messages against the policies.

// ErrNotEncrypted refuses a producer that does not encrypt where a policy demands it.
var ErrNotEncrypted = errors.New("Encryption is required") //nolint:staticcheck // Pulsar's words

func (lt *Loaded) mayProduce(encrypted bool) error {
	if lt.policies.Load().EncryptionRequired && !encrypted {
		return fmt.Errorf("%w in %s", ErrNotEncrypted, lt.FullName)
	}
	return lt.mayProduceToSegment()
}

func (lt *Loaded) maySubscribe(kind subscription.Type) error {
	if types := lt.policies.Load().SubscriptionTypes; len(types) > 0 && !slices.Contains(types, kind.String()) {
		return fmt.Errorf("%s subscription on %s, whose subscriptionTypesEnabled are %s: %w", kind, lt.FullName, types,
			refusal.ErrNotAllowed)
	}
	return nil
}

func (lt *Loaded) subscribeRate() *SubscribeRate {
	if r := lt.policies.Load().SubscribeRate[lt.topics.opts.ClusterName]; r != nil {
		return &SubscribeRate{Times: max(0, int(r.Times)), Period: time.Duration(r.Seconds) * time.Second}
	}
	return &lt.topics.dynamic.Load().SubscribeRate
}

// refusalOf checks a message against the policies, on its loop. Chunks are as large as the broker's limit allows, so the
// topic's maxMessageSize does not apply to them.
func refusalOf(p *policy.Policies, m *entryformat.Metadata, size int) refusal.Reason {
	switch delay, most := p.DelayedDelivery, p.MaxMessageSize; {
	case p.EncryptionRequired && !m.Encrypted:
		return refusal.NotEncrypted
	case most != nil && *most > 0 && size > int(*most) && m.Chunks == 0:
		return refusal.TooLarge
	case m.DeliverAt > 0 && delay != nil && delay.Active && delay.MaxMillis > 0 &&
		m.DeliverAt-int64(m.PublishTime) > delay.MaxMillis:
		return refusal.TooLate
	}
	return 0
}
