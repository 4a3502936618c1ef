package stats

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/log/backlogcache"
	"geminga/pkg/log/entrycache"
	"geminga/pkg/observe/series"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/topicstats"
)

const (
	// collectTimeout is how long a collection waits for topics. One that has not answered counts with its figures of before.
	collectTimeout = 2 * time.Second
	// topicsPerTask are asked at once; then their executor goes on with messages.
	topicsPerTask = 32
)

// Stats collects the figures of the broker and of all its topics, for metrics and for broker-stats. One collection runs at a
// time.
type Stats struct {
	Sources
	opts    *Options
	opened  time.Time
	builder *tableBuilder
	turn    chan struct{} // full while a collection runs; guards all below
	tables  []table
	serials uint64
	last    map[*serving.Loaded]*lastStats
	cpu     cpuMeter
}

// lastStats is the last answer of a topic to Stats.
type lastStats struct {
	meteredTopic
	asked atomic.Bool // and has not answered: it is not asked again, so nothing piles up behind a stuck executor
	stats atomic.Pointer[topicstats.Topic]
}

// snapshot is the figures of a broker at one time.
type snapshot struct {
	*Stats
	topicStats []topicRow // of open topics
	closed     []topicRow // of closed topics that store something
	subs       []subscriptionRow
	stale      int
	cache      entrycache.Stats
	backlog    backlogcache.Stats
}

type topicRow struct {
	*topicstats.Topic
	loaded *meteredTopic
}

type subscriptionRow struct {
	*topicstats.Subscription
	loaded *meteredTopic
	name   string
}

type consumerRow struct {
	*topicstats.Consumer
	of *subscriptionRow
}

type producerRow struct {
	*topicstats.Publisher
	loaded *meteredTopic
}

// blockedRow is a subscription with a backlog, for as long as the reason is the same.
type blockedRow struct{ *subscriptionRow }

func (r snapshot) id() series.ID        { return series.ID{} }
func (r topicRow) id() series.ID        { return r.loaded.id(r.loaded.serial, "") }
func (r subscriptionRow) id() series.ID { return r.loaded.id(r.Serial, r.name) }
func (r consumerRow) id() series.ID     { return series.ID{Serial: r.Serial} }
func (r producerRow) id() series.ID     { return series.ID{Serial: r.Serial} }
func (r blockedRow) id() series.ID      { return r.loaded.id(r.Serial, r.name+" "+string(r.BlockedOn)) }

func (r topicRow) metered() *meteredTopic        { return r.loaded }
func (r subscriptionRow) metered() *meteredTopic { return r.loaded }
func (r consumerRow) metered() *meteredTopic     { return r.of.loaded }
func (r producerRow) metered() *meteredTopic     { return r.loaded }

// Metrics is the broker's series.Source.
func (st *Stats) Metrics() (families []series.Family) {
	st.withSnapshot(func(r *snapshot) {
		tb := st.builder
		if st.tables == nil {
			st.tables = slices.Concat(tb.brokerTables(), tb.topicTables(), tb.ledgerTables(), tb.schemaTables(),
				tb.authenticationTables(), tb.classicTables())
		}
		for _, t := range st.tables {
			families = append(families, t(r)...)
		}
	})
	return families
}

// withSnapshot collects the figures of all topics, and calls use before the next collection may start.
func (st *Stats) withSnapshot(use func(*snapshot)) {
	st.turn <- struct{}{}
	defer func() { <-st.turn }()
	loaded := st.Topics.AllServing()
	st.refreshStats(loaded)
	r := &snapshot{Stats: st, topicStats: make([]topicRow, len(loaded)), cache: st.Topics.TopicEnv.Ledger.Cache.Stats()}
	r.backlog = st.Topics.TopicEnv.Ledger.Backlog.Stats()
	for i, lt := range loaded {
		last := st.last[lt]
		if last.asked.Load() {
			r.stale++
		}
		r.topicStats[i] = topicRow{last.stats.Load(), &last.meteredTopic}
	}
	r.closed = closedRows(&st.Sources, loaded, st.opts.Metrics.topicLimit()/2)
	for _, t := range r.allTopicRows() {
		for _, name := range slices.Sorted(maps.Keys(t.Subscriptions)) {
			r.subs = append(r.subs, subscriptionRow{t.Subscriptions[name], t.loaded, name})
		}
	}
	use(r)
}

func (st *Stats) refreshStats(loaded []*serving.Loaded) {
	var ask []*serving.Loaded
	all := make(map[*serving.Loaded]*lastStats, len(loaded))
	for _, lt := range loaded {
		last := st.last[lt]
		if last == nil {
			st.serials++
			last = &lastStats{
				meteredTopic: meteredTopic{name: lt.Name, fullName: lt.FullName, bundle: lt.Bundle, open: lt, serial: st.serials},
			}
			last.stats.Store(&topicstats.Topic{})
		}
		all[lt] = last
		if last.asked.CompareAndSwap(false, true) {
			ask = append(ask, lt)
		}
	}
	st.last = all
	o := topicstats.Options{Brief: true, NoPublishers: !st.opts.Metrics.Producers, NoConsumers: !st.opts.Metrics.Consumers}
	select {
	case <-askTopics(ask, o, func(i int, stats *topicstats.Topic) {
		all[ask[i]].stats.Store(stats)
		all[ask[i]].asked.Store(false)
	}):
	case <-time.After(collectTimeout):
	}
}

// askTopics calls answer for each topic, on its executor. The channel is closed when all have answered.
func askTopics(loaded []*serving.Loaded, o topicstats.Options, answer func(i int, st *topicstats.Topic)) <-chan struct{} {
	all := make(chan struct{})
	if len(loaded) == 0 {
		close(all)
	}
	var answered atomic.Int64
	var ask func(indexes []int)
	ask = func(indexes []int) {
		n := min(len(indexes), topicsPerTask)
		for _, i := range indexes[:n] {
			loaded[i].Stats(o, func(st *topicstats.Topic) {
				answer(i, st)
				if answered.Add(1) == int64(len(loaded)) {
					close(all)
				}
			})
		}
		if n < len(indexes) {
			loaded[indexes[0]].Exec.PostFunc(func() { ask(indexes[n:]) })
		}
	}
	byExecutor := map[*executor.Executor][]int{}
	for i, lt := range loaded {
		byExecutor[lt.Exec] = append(byExecutor[lt.Exec], i)
	}
	for exec, indexes := range byExecutor {
		exec.PostFunc(func() { ask(indexes) })
	}
	return all
}

func (r *snapshot) brokerRows() []snapshot              { return []snapshot{*r} }
func (r *snapshot) topicRows() []topicRow               { return r.topicStats }
func (r *snapshot) subscriptionRows() []subscriptionRow { return r.subs }

func (r *snapshot) ledgerRows() []topicRow {
	return slices.DeleteFunc(slices.Clone(r.topicStats), func(t topicRow) bool { return t.Activity == nil })
}

func (r *snapshot) allTopicRows() []topicRow { return slices.Concat(r.topicStats, r.closed) }
func (r *snapshot) storageRows() []topicRow  { return append(r.ledgerRows(), r.closed...) }

func (r *snapshot) cursorRows() []subscriptionRow {
	return slices.DeleteFunc(slices.Clone(r.subs), func(s subscriptionRow) bool {
		return !s.IsDurable || s.IsGroup || s.loaded.open == nil
	})
}

func (r *snapshot) blockedRows() (rows []blockedRow) {
	for i, s := range r.subs {
		if s.BlockedOn != "" {
			rows = append(rows, blockedRow{&r.subs[i]})
		}
	}
	slices.SortStableFunc(rows, func(a, b blockedRow) int { return cmp.Compare(b.Stalled, a.Stalled) }) // who gets free series first
	return rows
}

func (r *snapshot) groupRows() (rows []subscriptionRow) {
	for _, s := range r.subs {
		if s.IsGroup || s.ShareGroup != nil {
			rows = append(rows, s)
		}
	}
	return rows
}

func (r *snapshot) consumerRows() (rows []consumerRow) {
	for i, s := range r.subs {
		for j := range s.Consumers {
			rows = append(rows, consumerRow{&s.Consumers[j], &r.subs[i]})
		}
	}
	return rows
}

func (r *snapshot) producerRows() (rows []producerRow) {
	for _, t := range r.topicStats {
		for i := range t.Publishers {
			rows = append(rows, producerRow{&t.Publishers[i], t.loaded})
		}
	}
	return rows
}
