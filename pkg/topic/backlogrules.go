package topic

import (
	"time"

	"geminga/pkg/executor"
)

// BacklogRules bound what durable subscriptions keep. A rule that is zero is none, and costs nothing.
type BacklogRules struct {
	TTL                    time.Duration
	SubscriptionExpiration time.Duration
	SizeQuota, AgeQuota    Quota

	// The longest times between two checks of each; -1: no checks.
	TTLCheck, SubscriptionCheck, QuotaCheck time.Duration
}

func (r *BacklogRules) ensureDefaults() {
	setDefault(&r.TTLCheck, 5*time.Minute)
	setDefault(&r.SubscriptionCheck, 5*time.Minute)
	setDefault(&r.QuotaCheck, time.Minute)
}

func (r *BacklogRules) hasQuota() bool { return r.SizeQuota.Limit > 0 || r.AgeQuota.Limit > 0 }

// checks are the loops that enforce one set of rules.
type checks struct {
	rules  BacklogRules
	timers [3]*executor.Timer
}

// scheduleChecks follows a change of the rules or of the topic's state. New rules are checked at once.
func (t *Topic) scheduleChecks() {
	r := t.opts.Backlog
	if c := t.checks; c != nil {
		if c.rules == r && t.state == running {
			return
		}
		for _, timer := range c.timers {
			if timer != nil {
				timer.Stop()
			}
		}
		t.checks = nil
	}
	if t.state != running || t.managed == nil || r.TTL <= 0 && r.SubscriptionExpiration <= 0 && !r.hasQuota() {
		return
	}
	c := &checks{rules: r}
	t.checks = c
	t.repeat(&c.timers[0], min(r.TTL, r.TTLCheck), t.checkTTL)
	t.repeat(&c.timers[1], min(r.SubscriptionExpiration/4, r.SubscriptionCheck), t.checkSubscriptions)
	if r.hasQuota() {
		t.repeat(&c.timers[2], r.QuotaCheck, t.CheckQuotas)
	}
}

// repeat runs a check, with pauses, as long as the rules are the same.
func (t *Topic) repeat(timer **executor.Timer, pause time.Duration, check func(done func(error))) {
	if pause <= 0 {
		return
	}
	c := t.checks
	var run executor.Func
	run = func() {
		*timer = nil
		check(func(err error) {
			if t.checks != c {
				return
			}
			if err != nil {
				t.env.Logger.Warn("backlog check failed, will be tried again", "error", err, "after", pause)
			}
			*timer = t.exec.After(pause, run)
		})
	}
	*timer = t.exec.After(0, run)
}
