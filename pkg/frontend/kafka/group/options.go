package group

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Options are the settings of groups, in the meaning of Kafka's server.properties.
type Options struct {
	// InitialRebalanceDelay (group.initial.rebalance.delay.ms) is how long an empty group waits for further members. It has
	// no default, since zero is a valid value.
	InitialRebalanceDelay time.Duration
	// MinSessionTimeout and MaxSessionTimeout (group.min.session.timeout.ms, group.max.session.timeout.ms) bound what the
	// members of classic groups may ask for.
	MinSessionTimeout, MaxSessionTimeout time.Duration
	// ConsumerSessionTimeout and ConsumerHeartbeatInterval (group.consumer.session.timeout.ms,
	// group.consumer.heartbeat.interval.ms) apply to all members of the consumer protocol.
	ConsumerSessionTimeout, ConsumerHeartbeatInterval time.Duration
	// OffsetsRetention (offsets.retention.minutes) is how long offsets are kept once no member subscribes to their topic.
	OffsetsRetention time.Duration
	// MaxMembers (group.max.size) bounds a group.
	MaxMembers int
}

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	o.MinSessionTimeout = cmp.Or(o.MinSessionTimeout, 6*time.Second)
	o.MaxSessionTimeout = cmp.Or(o.MaxSessionTimeout, 30*time.Minute)
	o.ConsumerSessionTimeout = cmp.Or(o.ConsumerSessionTimeout, 45*time.Second)
	o.ConsumerHeartbeatInterval = cmp.Or(o.ConsumerHeartbeatInterval, 5*time.Second)
	o.OffsetsRetention = cmp.Or(o.OffsetsRetention, 7*24*time.Hour)
	o.MaxMembers = cmp.Or(o.MaxMembers, 10_000)
}

// Validate reports all faults.
func (o *Options) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(o.InitialRebalanceDelay >= 0, "the initial rebalance delay of groups is negative: %s", o.InitialRebalanceDelay)
	check(0 < o.MinSessionTimeout && o.MinSessionTimeout <= o.MaxSessionTimeout,
		"the least session timeout of groups (%s) must be positive and at most the greatest (%s)",
		o.MinSessionTimeout, o.MaxSessionTimeout)
	check(0 < o.ConsumerHeartbeatInterval && o.ConsumerHeartbeatInterval < o.ConsumerSessionTimeout,
		"the heartbeat interval of consumer groups (%s) must be positive and below their session timeout (%s)",
		o.ConsumerHeartbeatInterval, o.ConsumerSessionTimeout)
	check(o.OffsetsRetention > 0, "the retention of offsets must be positive: %s", o.OffsetsRetention)
	check(o.MaxMembers > 0, "the greatest size of a group must be positive: %d", o.MaxMembers)
	return errors.Join(errs...)
}
