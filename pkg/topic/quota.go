package topic

import (
	"errors"
	"fmt"
	"time"
)

// Why a producer is refused. After the first a client keeps its messages and tries again; after the second it fails them.
var (
	ErrQuotaHolds   = errors.New("backlog quota exceeded, producers have to wait")
	ErrQuotaRefuses = errors.New("backlog quota exceeded, producers are refused")
)

// QuotaAction is what happens when a backlog has reached its quota.
type QuotaAction uint8

// Pulsar's producer_request_hold, producer_exception and consumer_backlog_eviction.
const (
	HoldProducers QuotaAction = iota
	RefuseProducers
	EvictBacklog
)

// Quota bounds the backlog of each durable subscription.
type Quota struct {
	Limit  int64 // bytes or seconds; 0: none
	Action QuotaAction
}

// Shown is the limit as stats have it: -1 for none.
func (q Quota) Shown() int64 {
	if q.Limit <= 0 {
		return -1
	}
	return q.Limit
}

func (q Quota) evicts() bool { return q.Limit > 0 && q.Action == EvictBacklog }
func (q Quota) blocks() bool { return q.Limit > 0 && q.Action != EvictBacklog }

// check returns why a backlog of so many units keeps producers out.
func (q Quota) check(s *subscription, n int64, unit string) error {
	if !q.blocks() || n < q.Limit {
		return nil
	}
	cause := ErrQuotaHolds
	if q.Action == RefuseProducers {
		cause = ErrQuotaRefuses
	}
	return fmt.Errorf("%w: subscription %q is %d %s behind, the quota is %d", cause, s.name, n, unit, q.Limit)
}

// quotas counts the checks that have evicted something.
type quotas struct{ evictedBySize, evictedByAge int64 }

// WithinQuotas tells why the backlog admits no producer now. done on the topic's executor; inline without such a quota.
func (t *Topic) WithinQuotas(done func(error)) {
	size, age := t.opts.Backlog.SizeQuota, t.opts.Backlog.AgeQuota
	if !size.blocks() && !age.blocks() {
		done(nil)
		return
	}
	t.subs.forEach(t.subs.list(false), func(s *subscription, done func(error)) {
		if err := size.check(s, s.backlog().bytes, "bytes"); err != nil || !age.blocks() {
			done(err)
			return
		}
		s.readOldest(func(millis int64) {
			if millis == 0 {
				done(nil)
				return
			}
			done(age.check(s, (time.Now().UnixMilli()-millis)/1000, "seconds"))
		})
	}, done)
}

// CheckQuotas evicts backlogs, or closes the producers, as the quotas say. done on the topic's executor.
func (t *Topic) CheckQuotas(done func(error)) {
	if t.managed == nil || t.state != running || !t.opts.Backlog.hasQuota() {
		done(nil)
		return
	}
	t.managed.EstimateSizes()
	t.evictBySize(func(bySize error) {
		t.evictByAge(func(byAge error) {
			t.WithinQuotas(func(exceeded error) {
				if exceeded != nil && t.state == running && t.producers.len() > 0 {
					t.env.Logger.Warn("producers closed", "reason", exceeded)
					t.producers.closeAllAfterReceipts()
				}
				done(errors.Join(bySize, byAge))
			})
		})
	})
}

// evictBySize leaves nine tenths of the quota, as Pulsar does.
func (t *Topic) evictBySize(done func(error)) {
	q := t.opts.Backlog.SizeQuota
	if !q.evicts() {
		done(nil)
		return
	}
	collect(&t.subs, t.subs.list(false), func(s *subscription, done func(int64, error)) {
		if s.backlog().bytes <= q.Limit {
			done(0, nil)
			return
		}
		to := t.managed.Leaving(q.Limit - q.Limit/10)
		n := s.managed.BacklogTo(to)
		s.log.Info("backlog evicted", "entries", n, "quota", q.Limit)
		s.skipTo(to, func(err error) { done(n, err) })
	}, func(evicted map[*subscription]int64, err error) {
		for _, n := range evicted {
			if n > 0 {
				t.quotas.evictedBySize++
				break
			}
		}
		done(err)
	})
}

func (t *Topic) evictByAge(done func(error)) {
	q := t.opts.Backlog.AgeQuota
	if !q.evicts() {
		done(nil)
		return
	}
	x := &expiryRun{t: t, wanted: func() bool { return t.opts.Backlog.AgeQuota == q }}
	x.done = func(err error) {
		if x.moved {
			t.quotas.evictedByAge++
		}
		done(err)
	}
	x.begin("", time.Duration(q.Limit)*time.Second)
}
