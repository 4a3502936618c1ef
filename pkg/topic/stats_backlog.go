package topic

import (
	"sync"
	"time"

	"geminga/pkg/executor"
)

const (
	// oldestWait is how long stats wait for the age of a backlog. Then they go by the entry that was read before.
	oldestWait = 200 * time.Millisecond
	// oldestReadsAtOnce bounds, for each executor, what a scrape of many backlogs asks of the bookies.
	oldestReadsAtOnce = 8
)

func (b *backlogMonitor) stats(st *Stats) {
	st.BacklogQuotaLimitSize, st.BacklogQuotaLimitTime = b.rules.SizeQuota.Shown(), b.rules.AgeQuota.Shown()
	st.EvictionsBySize, st.EvictionsByTime = b.evictions.bySize, b.evictions.byAge
	st.OldestBacklogMessageAgeSeconds = -1
}

func (s *subscription) backlogStats(st *SubscriptionStats, now time.Time) {
	st.BacklogSize = s.backlog().bytes
	if oldest := s.oldest.millis; oldest > 0 && st.MsgBacklog > 0 {
		st.BacklogAge = max(0, now.UnixMilli()-oldest) / 1000
	}
	expired := s.expiry.expired.Read(now)
	st.MsgRateExpired, st.MsgExpired, st.TotalMsgExpired = expired.Rate, expired.Count, expired.Count
	st.LastExpireTimestamp = millis(s.expiry.last)
}

// collectStats is stats with what has to be read first.
func (s *subscription) collectStats(o StatsOptions, done func(*SubscriptionStats)) {
	if !o.EarliestTime || s.nonPersistent {
		s.refreshOldest(func() { done(s.stats(time.Now(), o)) })
		return
	}
	s.readOldest(func(oldest int64) {
		st := s.stats(time.Now(), o)
		if st.EarliestMsgPublishTimeInBacklog = oldest; oldest == 0 {
			st.EarliestMsgPublishTimeInBacklog = -1
		}
		done(st)
	})
}

// refreshOldest reads the first entry of the backlog if that is another one. done comes within oldestWait, perhaps inline.
func (s *subscription) refreshOldest(done func()) {
	b := s.backlog()
	if b.entries == 0 {
		s.oldest.at, s.oldest.millis = b.first, 0
	}
	if s.oldest.reading || s.oldest.at == b.first {
		done()
		return
	}
	s.oldest.reading = true
	once := sync.OnceFunc(done)
	timer := s.exec.After(oldestWait, executor.Func(once))
	found, _ := s.metrics.oldestReads.LoadOrStore(s.exec, &readQueue{})
	q := found.(*readQueue)
	q.waiting.push(func() {
		s.readOldest(func(int64) {
			s.oldest.reading = false
			timer.Stop()
			once()
			q.running--
			s.exec.Post(q)
		})
	})
	q.Run()
}

// readQueue belongs to one executor.
type readQueue struct {
	running int
	waiting ring[func()]
}

// Run starts the reads for which there is room.
func (q *readQueue) Run() {
	for q.running < oldestReadsAtOnce && q.waiting.len() > 0 {
		q.running++
		q.waiting.pop()()
	}
}
