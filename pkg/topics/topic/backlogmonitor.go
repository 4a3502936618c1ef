package topic

import (
	"cmp"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/sys/executor"
)

// BacklogRules bound what durable subscriptions and Kafka's readers keep. A zero rule is off and costs nothing.
type BacklogRules struct {
	TTL                    time.Duration
	SubscriptionExpiration time.Duration
	SizeQuota, AgeQuota    Quota

	// KafkaRetention says that the topic has Kafka's own retention or compaction. As in Kafka, those do not wait for groups.
	KafkaRetention bool
	// RetentionOverShares says that retention also deletes what share groups have not finished. It is checked as often as quotas.
	RetentionOverShares bool
	// FetchHold is for how long the messages from the offset of one of Kafka's fetches on are kept, unless KafkaRetention is set.
	FetchHold time.Duration

	// The longest interval between two checks of each rule; -1: no checks.
	TTLCheck, SubscriptionCheck, QuotaCheck time.Duration
}

func (r *BacklogRules) ensureDefaults() {
	r.TTLCheck = cmp.Or(r.TTLCheck, 5*time.Minute)
	r.SubscriptionCheck = cmp.Or(r.SubscriptionCheck, 5*time.Minute)
	r.QuotaCheck = cmp.Or(r.QuotaCheck, time.Minute)
}

func (r *BacklogRules) hasQuota() bool { return r.SizeQuota.Limit > 0 || r.AgeQuota.Limit > 0 }

// BacklogMonitor enforces a topic's BacklogRules: it expires messages and subscriptions (expiry.go), and applies the backlog
// quotas (quota.go). It runs on the topic's executor.
type BacklogMonitor struct {
	*core
	subs      *subscriptionSet
	kafka     *kafkareaders.Set // nil: not persistent
	producers *producerSet

	opened    time.Time
	rules     *BacklogRules   // never changed, only replaced
	checks    *periodicChecks // nil: none are scheduled
	evictions evictionCounts

	unchecked int64 // bytes; see stored
	checking  bool
}

// periodicChecks are the timers that enforce one set of rules.
type periodicChecks struct {
	rules  BacklogRules
	timers [4]*executor.Timer
}

// schedule starts or stops the checks after a change of the rules or of the topic's state. New rules are checked at once.
func (b *BacklogMonitor) schedule() {
	r := *b.rules
	if c := b.checks; c != nil {
		if c.rules == r && b.isRunning() {
			return
		}
		for _, timer := range c.timers {
			if timer != nil {
				timer.Stop()
			}
		}
		b.checks = nil
	}
	if !b.isRunning() || b.managed == nil || r.TTL <= 0 && r.SubscriptionExpiration <= 0 && !r.hasQuota() && !r.RetentionOverShares {
		return
	}
	c := &periodicChecks{rules: r}
	b.checks = c
	b.repeat(&c.timers[0], min(r.TTL, r.TTLCheck), b.checkTTL)
	b.repeat(&c.timers[1], min(r.SubscriptionExpiration/4, r.SubscriptionCheck), b.checkSubscriptions)
	if r.hasQuota() {
		b.repeat(&c.timers[2], r.QuotaCheck, b.CheckQuotas)
	}
	if r.RetentionOverShares {
		b.repeat(&c.timers[3], r.QuotaCheck, b.expireShares)
	}
}

// repeat runs a check now and after each pause, until the rules change.
func (b *BacklogMonitor) repeat(timer **executor.Timer, pause time.Duration, check func(done func(error))) {
	if pause <= 0 {
		return
	}
	c := b.checks
	var run executor.Func
	run = func() {
		*timer = nil
		check(func(err error) {
			if b.checks != c {
				return
			}
			if err != nil {
				b.logger.Warn("backlog check failed, will be tried again", "error", err, "after", pause)
			}
			*timer = b.exec.After(pause, run)
		})
	}
	*timer = b.exec.After(0, run)
}
