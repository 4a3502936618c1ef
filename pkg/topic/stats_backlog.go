package topic

import "time"

func (t *Topic) backlogStats(st *Stats) {
	st.BacklogQuotaLimitSize, st.BacklogQuotaLimitTime, st.OldestBacklogMessageAgeSeconds = -1, -1, -1
}

func (s *subscription) backlogStats(*SubscriptionStats, time.Time) {}

func (s *subscription) gather(o StatsOptions, done func(*SubscriptionStats)) {
	done(s.stats(time.Now(), o))
}
