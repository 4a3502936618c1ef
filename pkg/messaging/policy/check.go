package policy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Why policies are refused. Pulsar answers the first with status 400, and the others with 412.
var (
	ErrMalformed    = errors.New("a policy cannot have this value")
	ErrOutOfRange   = errors.New("a policy is out of its range")
	ErrNotSupported = errors.New("this policy is not supported, so it cannot be set")
)

// refusal has a text of its own, because clients compare some of Pulsar's texts whole.
type refusal struct {
	kind error
	text string
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.kind }

func refuseIf(bad bool, kind error, format string, args ...any) error {
	if !bad {
		return nil
	}
	return &refusal{kind, fmt.Sprintf(format, args...)}
}

func atLeast[T int32 | int64](n *T, least T, text string) error {
	return refuseIf(n != nil && *n < least, ErrOutOfRange, "%s", text)
}

func among(what string, known []string, values ...string) error {
	for _, v := range values {
		if !slices.Contains(known, v) {
			return fmt.Errorf("%w: %.100q is no %s: there are %s", ErrMalformed, v, what, strings.Join(known, ", "))
		}
	}
	return nil
}

var (
	subscriptionTypeNames     = []string{"Exclusive", "Shared", "Failover", "Key_Shared"}
	subscriptionAuthModeNames = []string{"None", "Prefix"}
)

// maxRacksBytes bounds PreferredRacks, which load reports repeat for each bundle.
const maxRacksBytes = 256

// MaxPartitions is the most that a topic can have.
const MaxPartitions = 10_000

// Check reports the first fault of what one level of a cluster sets.
func (p *Policies) Check(cluster string) error {
	_, noStrategy := ParseSchemaStrategy(string(cmp.Or(p.SchemaStrategy, SchemaUndefined)))
	return cmp.Or(
		refuseIf(noStrategy != nil, ErrMalformed, "%v", noStrategy),
		among("strategy of automatic updates", slices.Sorted(maps.Keys(autoUpdateStrategyNames)), cmp.Or(p.AutoUpdateStrategy, "Full")),
		among("subscription type", subscriptionTypeNames, p.SubscriptionTypes...),
		among("subscriptionAuthMode", subscriptionAuthModeNames, cmp.Or(p.SubscriptionAuthMode, "None")),
		atLeast(p.SubscriptionExpiration, 0, "Invalid value for subscription expiration time"),
		p.checkNumbers(),
		refuseIf(len(p.PreferredRacks) > maxRacksBytes, ErrOutOfRange, "preferredRacks has more than %d bytes", maxRacksBytes),
		refuseIf(strings.ContainsAny(p.PreferredRacks, `[]"`), ErrMalformed, "preferredRacks must be names with commas, such as a,b"),
		p.Retention.check(), p.checkQuotas(), p.checkRates(), p.InactiveTopics.check(), p.DelayedDelivery.check(),
		p.AutoTopicCreation.check(), p.Persistence.check(), p.Permissions.check(),
		refuseIf(len(p.Replication) > 0 && !slices.Contains(p.Replication, cluster), ErrOutOfRange,
			"the replication clusters %.100q must include this cluster, %q: to give up its topics, delete them", p.Replication, cluster),
	)
}

// checkNumbers refuses a negative value of each policy that is a single number, and has 0 for "no limit".
func (p *Policies) checkNumbers() error {
	all := All()
	for i := range all {
		d := &all[i]
		if len(d.Parts) != 1 || d.Parts[0].NoLimit == "" || d.Parts[0].None != 0 {
			continue
		}
		if n := reflect.Indirect(reflect.ValueOf(d.Get(p, ""))); n.CanInt() && n.Int() < 0 {
			return &refusal{ErrOutOfRange, d.Name() + " must be 0 or more"}
		}
	}
	return nil
}

func (r *Retention) check() error {
	if r == nil {
		return nil
	}
	return cmp.Or(
		refuseIf(r.Minutes < -1 || r.MB < -1, ErrMalformed, "Invalid retention policy: time and size must be -1 or more"),
		refuseIf((r.Minutes == 0) != (r.MB == 0), ErrMalformed,
			"Invalid retention policy: a time or size of 0 keeps nothing. Write -1 for no limit, or 0 for both"))
}

func (p *Policies) checkQuotas() (err error) {
	for kind, q := range p.BacklogQuotas {
		err = cmp.Or(err, among("backlogQuotaType", []string{QuotaOfSize, QuotaOfAge}, kind))
		if q != nil {
			err = cmp.Or(err, among("policy of a backlog quota", []string{HoldProducers, RefuseProducers, EvictBacklog}, q.Action))
		}
	}
	return err
}

// CheckQuotasFit refuses a backlog quota that is not below the retention, as Pulsar does.
func (p *Policies) CheckQuotasFit() (err error) {
	r := p.Retention
	for _, q := range p.BacklogQuotas {
		if r != nil && q != nil {
			err = cmp.Or(err,
				refuseIf(r.MB > 0 && q.Bytes >= r.Bytes(), ErrOutOfRange,
					"retention (%d MiB) must exceed the backlog quota (%d bytes)", r.MB, q.Bytes),
				refuseIf(r.Minutes > 0 && q.Seconds/60 >= r.Minutes, ErrOutOfRange, "retention (%d min) must exceed the backlog quota (%d s)",
					r.Minutes, q.Seconds))
		}
	}
	return err
}

func (p *Policies) checkRates() (err error) {
	for _, r := range p.SubscribeRate {
		err = cmp.Or(err, refuseIf(r != nil && r.Times > 0 && r.Seconds < 1, ErrOutOfRange, "ratePeriodInSecond must be 1 or more"))
	}
	return err
}

func (i *InactiveTopics) check() error {
	if i == nil {
		return nil
	}
	return cmp.Or(among("inactiveTopicDeleteMode", []string{WithoutSubscriptions, CaughtUp}, cmp.Or(i.Mode, WithoutSubscriptions)),
		refuseIf(i.Delete && i.Seconds < 0, ErrOutOfRange, "maxInactiveDurationSeconds must be 0 or more"))
}

func (d *DelayedDelivery) check() error {
	return refuseIf(d != nil && min(d.TickMillis, d.MaxMillis) < 0, ErrOutOfRange,
		"tickTime and maxDeliveryDelayInMillis must be 0 or more")
}

func (a *AutoTopicCreation) check() error {
	if a == nil || !a.Allow {
		return nil
	}
	const invalid = "Invalid configuration for autoTopicCreationOverride. the detail is [defaultNumPartitions] "
	partitioned, n := a.Type == Partitioned, a.Partitions
	return cmp.Or(
		refuseIf(!partitioned && a.Type != NonPartitioned, ErrOutOfRange, "topicType %.100q is neither %s nor %s", a.Type,
			Partitioned, NonPartitioned),
		refuseIf(partitioned && n == nil, ErrOutOfRange, invalid+"cannot be null when the type is partitioned."),
		refuseIf(!partitioned && n != nil, ErrOutOfRange, invalid+"is not allowed to be set when the type is non-partition."),
		atLeast(n, 1, invalid+"cannot be less than 1 for partition type."),
		refuseIf(n != nil && *n > MaxPartitions, ErrOutOfRange, "defaultNumPartitions must be %d or less", MaxPartitions))
}

func (p *Persistence) check() error {
	return refuseIf(p != nil && (p.Ensemble < p.WriteQuorum || p.WriteQuorum < p.AckQuorum || p.AckQuorum < 0), ErrMalformed,
		"bookkeeperEnsemble must be at least bookkeeperWriteQuorum, and that at least bookkeeperAckQuorum")
}

func (p *Permissions) check() (err error) {
	for _, actions := range p.Roles {
		err = cmp.Or(err, among("action", []string{"produce", "consume", "functions", "sources", "sinks", "packages"}, actions...))
	}
	return err
}
