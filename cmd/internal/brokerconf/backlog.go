package brokerconf

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/topics/topic"
)

// backlogSettings are the broker's level of the policies that bound backlogs.
type backlogSettings struct {
	ttl, expiration, fetchHold           int
	ttlCheck, expirationCheck            int
	quotaBytes, quotaSeconds, quotaCheck int
	quotaGB                              float64
	quotaAction                          string
	checkQuotas                          bool
}

func (c *backlogSettings) register(s *settings.Set, t *topic.Options) {
	signed, positive := settings.Range{Min: math.MinInt32, Max: math.MaxInt32}, settings.Range{Min: 1, Max: math.MaxInt32}
	s.Int(&c.ttl, "ttlDurationDefaultInSeconds", 0, signed, "age at which unacknowledged messages expire; 0: never").In("s").
		Dynamic()
	s.Int(&c.ttlCheck, "messageExpiryCheckIntervalInMinutes", 5, signed,
		"longest time between two looks for such messages; 0: no looks").In("minutes").Dynamic()
	s.Int(&c.expiration, "subscriptionExpirationTimeMinutes", 0, signed,
		"time without consumers after which a subscription is deleted with its backlog; 0: never").In("minutes").Dynamic()
	s.Int(&c.expirationCheck, "subscriptionExpiryCheckIntervalInMinutes", 5, signed,
		"longest time between two looks for such subscriptions; 0: no looks").In("minutes").Dynamic()
	s.Int(&c.fetchHold, "kafkaFetchedRetentionMinutes", 60, settings.Range{Min: 0, Max: 525_600},
		"how long a topic without Kafka's own retention keeps the messages from the offset of a fetch on, so that a consumer "+
			"without a group can restart from its checkpoint; 0: only while it is connected").In("minutes").Dynamic()
	s.Bool(&c.checkQuotas, "backlogQuotaCheckEnabled", true,
		"compare backlogs with their quotas regularly; false: only when a producer connects").Dynamic()
	s.Int(&c.quotaCheck, "backlogQuotaCheckIntervalInSeconds", 60, positive, "time between two such checks").In("s").Dynamic()
	s.Int(&c.quotaBytes, "backlogQuotaDefaultLimitBytes", -1, settings.Range{Min: math.MinInt64, Max: math.MaxInt64},
		"largest backlog of a subscription; 0 or less: no limit").In("bytes").Dynamic()
	s.Func("backlogQuotaDefaultLimitGB", "-1", "the same in GiB; counts instead when it is above 0", func(v string) (err error) {
		c.quotaGB, err = strconv.ParseFloat(v, 64)
		if err != nil || !(c.quotaGB < 1<<32) {
			return fmt.Errorf("%q is no number of GiB", v)
		}
		return nil
	}).In("GiB").Dynamic()
	s.Int(&c.quotaSeconds, "backlogQuotaDefaultLimitSecond", -1, signed,
		"greatest age of a message in a backlog; 0 or less: no limit").In("s").Dynamic()
	const actions = policy.HoldProducers + ", " + policy.RefuseProducers + " or " + policy.EvictBacklog
	s.Func("backlogQuotaDefaultRetentionPolicy", policy.HoldProducers, "what happens at these limits: "+actions,
		func(v string) error {
			c.quotaAction = v
			if v != policy.HoldProducers && v != policy.RefuseProducers && v != policy.EvictBacklog {
				return fmt.Errorf("%q is not %s", v, actions)
			}
			return nil
		}).Dynamic()
	s.Int(&t.Subscriptions.BacklogScanMaxEntries, "subscriptionBacklogScanMaxEntries", 10_000,
		settings.Range{Min: 1, Max: math.MaxInt64}, "most entries that analyzeBacklog reads").In("entries").Dynamic()
}

func (c *backlogSettings) fill(p *policy.Policies, t *topic.Options) {
	bytes := int64(c.quotaBytes)
	if c.quotaGB > 0 {
		bytes = int64(c.quotaGB * (1 << 30))
	}
	quota := &policy.BacklogQuota{OldBytes: bytes, Bytes: bytes, Seconds: int32(c.quotaSeconds), Action: c.quotaAction}
	p.BacklogQuotas = map[string]*policy.BacklogQuota{policy.QuotaOfSize: quota, policy.QuotaOfAge: quota}
	p.MessageTTL, p.SubscriptionExpiration = new(int32(max(0, c.ttl))), new(int32(max(0, c.expiration)))
	every := func(n int, unit time.Duration) time.Duration {
		if n <= 0 {
			return -1
		}
		return policy.Duration(int64(n), unit)
	}
	t.Backlog = topic.BacklogRules{
		TTLCheck: every(c.ttlCheck, time.Minute), SubscriptionCheck: every(c.expirationCheck, time.Minute), QuotaCheck: -1,
		FetchHold: time.Duration(c.fetchHold) * time.Minute,
	}
	if c.checkQuotas {
		t.Backlog.QuotaCheck = every(c.quotaCheck, time.Second)
	}
}
