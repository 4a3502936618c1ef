package topic

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
)

// Errors of backlog quotas. After the first a client keeps its messages and retries; after the second it fails them.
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

// Quota bounds the backlog of each durable subscription, and of each of Kafka's groups.
type Quota struct {
	Limit  int64 // bytes or seconds; 0: none
	Action QuotaAction
}

// limitForStats is the limit as stats show it: -1 for none.
func (q Quota) limitForStats() int64 {
	if q.Limit <= 0 {
		return -1
	}
	return q.Limit
}

func (q Quota) evicts() bool { return q.Limit > 0 && q.Action == EvictBacklog }
func (q Quota) blocks() bool { return q.Limit > 0 && q.Action != EvictBacklog }

// check returns an error if a backlog of n units keeps producers out.
func (q Quota) check(reader string, n int64, unit string) error {
	if !q.blocks() || n < q.Limit {
		return nil
	}
	cause := ErrQuotaHolds
	if q.Action == RefuseProducers {
		cause = ErrQuotaRefuses
	}
	return fmt.Errorf("%w: %s is at least %d %s behind, the quota is %d", cause, reader, n, unit, q.Limit)
}

// evictionCounts count the quota checks that evicted something.
type evictionCounts struct{ bySize, byAge int64 }

// WithinQuotas gives done an error if a backlog quota keeps producers out now. done runs on the topic's executor, and
// inline if no quota can do that.
func (b *BacklogMonitor) WithinQuotas(done func(error)) {
	size, age := b.rules.SizeQuota, b.rules.AgeQuota
	if !size.blocks() && !age.blocks() {
		done(nil)
		return
	}
	b.longestBacklog(func(name string, first ledger.Position, found bool) {
		if !found {
			done(nil)
			return
		}
		seconds := int64(time.Since(b.managed.StoredAt(first)) / time.Second)
		if err := age.check(name, seconds, "seconds"); err != nil || !size.blocks() {
			done(err)
			return
		}
		b.managed.BytesAtLeast(first.Preceding(), size.Limit-1, func(bytes int64, err error) {
			if err != nil && b.isRunning() {
				b.logger.Warn("backlog cannot be measured, only its known part counts", "of", name, "error", err)
			}
			done(size.check(name, bytes, "bytes"))
		})
	})
}

// longestOfSubscriptions finds the durable subscription whose backlog begins first.
func (b *BacklogMonitor) longestOfSubscriptions(done func(name string, longest subscription.Backlog)) {
	measure := func(s *subscription.Subscription, done func(subscription.Backlog, error)) { done(s.Backlog(), nil) }
	collect(b.subs, b.subs.list(false), measure, func(all map[*subscription.Subscription]subscription.Backlog, _ error) {
		name, longest := "", subscription.Backlog{}
		for s, l := range all {
			if l.Entries > 0 && (longest.Entries == 0 || l.First.Less(longest.First)) {
				name, longest = s.Name(), l
			}
		}
		done(name, longest)
	})
}

// CheckQuotas evicts backlogs or closes the producers, as the quotas say. done runs on the topic's executor.
func (b *BacklogMonitor) CheckQuotas(done func(error)) {
	if b.managed == nil || !b.isRunning() || !b.rules.hasQuota() {
		done(nil)
		return
	}
	b.managed.EstimateSizes()
	b.evictBySize(func(bySize error) {
		b.evictByAge(func(byAge error) {
			b.releaseGroups(func() {
				b.closeProducersIfExceeded(func() { done(errors.Join(bySize, byAge)) })
			})
		})
	})
}

func (b *BacklogMonitor) closeProducersIfExceeded(done func()) {
	b.WithinQuotas(func(exceeded error) {
		if exceeded != nil && b.isRunning() && len(b.producers.byName) > 0 {
			b.logger.Warn("producers closed", "reason", exceeded)
			b.producers.closeAllAfterReceipts()
		}
		done()
	})
}

// stored checks a size quota that keeps producers out whenever a tenth of it has been stored. It is for topics that Kafka's
// clients use. On others a burst may exceed the quota until the next periodic check, as Pulsar's applications expect.
func (b *BacklogMonitor) stored(ops []managedledger.Op) {
	q := b.rules.SizeQuota
	if !q.blocks() || b.rules.QuotaCheck <= 0 || !b.managed.OffsetsInUse() {
		return
	}
	for i := range ops {
		b.unchecked += int64(len(ops[i].Payload.Data))
	}
	if b.checking || b.unchecked < q.Limit/10 {
		return
	}
	b.checking, b.unchecked = true, 0
	b.exec.PostFunc(func() {
		if b.isRunning() {
			b.closeProducersIfExceeded(func() { b.checking = false })
		}
	})
}

// evictBySize shrinks each backlog that is over the quota to nine tenths of it, as Pulsar does.
func (b *BacklogMonitor) evictBySize(done func(error)) {
	q := b.rules.SizeQuota
	if !q.evicts() {
		done(nil)
		return
	}
	b.longestOfSubscriptions(func(_ string, longest subscription.Backlog) {
		if longest.Entries == 0 {
			done(nil)
			return
		}
		b.managed.BytesAtLeast(longest.First.Preceding(), q.Limit, func(bytes int64, err error) {
			if err != nil || bytes <= q.Limit {
				done(err)
				return
			}
			b.findEviction(q, done)
		})
	})
}

// findEviction finds where a backlog must begin to be within the quota, and where it begins after an eviction.
func (b *BacklogMonitor) findEviction(q Quota, done func(error)) {
	var within ledger.Position
	var failed error
	// Both are asked at once and answered in order, so they count from the same end of the log.
	b.managed.PositionForBacklogSize(q.Limit, func(p ledger.Position, err error) { within, failed = p, err })
	b.managed.PositionForBacklogSize(q.Limit-q.Limit/10, func(to ledger.Position, err error) {
		if err = cmp.Or(failed, err); err != nil || b.rules.SizeQuota != q || !b.isRunning() {
			done(err)
			return
		}
		b.evict(within, to, done)
	})
}

// evict skips the entries up to to in the backlogs that begin at within or before it.
func (b *BacklogMonitor) evict(within, to ledger.Position, done func(error)) {
	limit := b.rules.SizeQuota.Limit
	collect(b.subs, b.subs.list(false), func(s *subscription.Subscription, done func(int64, error)) {
		s.Evict(within, to, limit, done)
	}, func(evicted map[*subscription.Subscription]int64, err error) {
		for _, n := range evicted {
			if n > 0 {
				b.evictions.bySize++
				break
			}
		}
		done(err)
	})
}

func (b *BacklogMonitor) evictByAge(done func(error)) {
	q := b.rules.AgeQuota
	if !q.evicts() {
		done(nil)
		return
	}
	b.expireOlder(b.subs.list(false), time.Duration(q.Limit)*time.Second, func(moved bool, err error) {
		if moved {
			b.evictions.byAge++
		}
		done(err)
	})
}
