package serving

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/subscription"
)

// Checks of producers, consumers and messages against the policies.

// ErrNotEncrypted refuses a producer that does not encrypt where a policy demands it.
var ErrNotEncrypted = errors.New("Encryption is required") //nolint:staticcheck // Pulsar's words

func (lt *Loaded) mayProduce(encrypted bool) error {
	if lt.Policies().EncryptionRequired && !encrypted {
		return fmt.Errorf("%w in %s", ErrNotEncrypted, lt.FullName)
	}
	return lt.mayProduceToSegment()
}

func (lt *Loaded) maySubscribe(kind subscription.Type) error {
	if types := lt.Policies().SubscriptionTypes; len(types) > 0 && !slices.Contains(types, kind.String()) {
		return fmt.Errorf("%s subscription on %s, whose subscriptionTypesEnabled are %s: %w", kind, lt.FullName, types,
			refusal.ErrNotAllowed)
	}
	return nil
}

func (lt *Loaded) subscribeRate() *SubscribeRate {
	if r := lt.Policies().SubscribeRate[lt.topics.opts.ClusterName]; r != nil {
		return &SubscribeRate{Times: max(0, int(r.Times)), Period: time.Duration(r.Seconds) * time.Second}
	}
	return &lt.topics.dynamic.Load().SubscribeRate
}

// refusalOf checks a message against the policies, on its loop.
func (p *Producer) refusalOf(m *entryformat.Metadata, entry []byte) refusal.Reason {
	policies := p.Loaded.Policies()
	switch delay, most := policies.DelayedDelivery, policies.MaxMessageSize; {
	case policies.EncryptionRequired && !m.Encrypted:
		return refusal.NotEncrypted
	case most != nil && *most > 0 && p.exceeds(int(*most), m, entry):
		return refusal.TooLarge
	case m.DeliverAt > 0 && delay != nil && delay.Active && delay.MaxMillis > 0 &&
		m.DeliverAt-int64(m.PublishTime) > delay.MaxMillis:
		return refusal.TooLate
	}
	return 0
}

// exceeds reports that an entry is too large for a topic's maxMessageSize. A copy from another cluster passes whenever its original
// has passed the same limit there, because a refused copy stops the replication of the topic.
func (p *Producer) exceeds(most int, m *entryformat.Metadata, entry []byte) bool {
	switch {
	case len(entry) <= most:
		return false
	case m.Chunks != 0: // clients make chunks as large as the broker's limit allows
		return false
	case !m.Replicated:
		return true
	case p.FromGeminga && !m.KafkaBatch && kafkabatch.MayBeConverted(entry): // the size of the original batch is unknown here
		return false
	}
	return len(entry) > most+replication.CopyRoom
}
