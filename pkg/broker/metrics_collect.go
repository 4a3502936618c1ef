package broker

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/executor"
	"geminga/pkg/managedledger"
	"geminga/pkg/series"
	"geminga/pkg/topic"
)

const (
	// collectTimeout is how long a collection waits for topics. One that has not answered counts with its figures of before.
	collectTimeout = 2 * time.Second
	// topicsPerTask are asked at once; then their executor goes on with messages.
	topicsPerTask = 32
)

// Stats collects the figures of the broker and of all its topics, for metrics and for broker-stats. One collection runs at a time.
type Stats struct {
	server  *Server // only read
	builder *tableBuilder
	turn    chan struct{} // full while a collection runs; guards all below, and lastStats.serial
	tables  []table
	serials uint64
}

// lastStats is what a topic has answered to the collector.
type lastStats struct {
	serial uint64
	asked  atomic.Bool // and has not answered: it is not asked again, so nothing piles up behind a stuck executor
	stats  atomic.Pointer[topic.Stats]
}

// reading is the figures of a broker at one time.
type reading struct {
	*Server
	hosts []topicRow
	subs  []subscriptionRow
	stale int
	cache managedledger.CacheStats
}

type topicRow struct {
	*topic.Stats
	h *hosted
}

type subscriptionRow struct {
	*topic.SubscriptionStats
	h    *hosted
	name string
}

type consumerRow struct {
	*topic.ConsumerStats
	of *subscriptionRow
}

type producerRow struct {
	*topic.PublisherStats
	h *hosted
}

// blockedRow is a subscription with a backlog, for as long as the reason is the same.
type blockedRow struct{ *subscriptionRow }

func (r reading) id() series.ID         { return series.ID{} }
func (r topicRow) id() series.ID        { return series.ID{Serial: r.h.last.serial} }
func (r subscriptionRow) id() series.ID { return series.ID{Serial: r.Serial} }
func (r consumerRow) id() series.ID     { return series.ID{Serial: r.Serial} }
func (r producerRow) id() series.ID     { return series.ID{Serial: r.Serial} }
func (r blockedRow) id() series.ID      { return series.ID{Serial: r.Serial, Detail: string(r.BlockedOn)} }

func (r topicRow) host() *hosted        { return r.h }
func (r subscriptionRow) host() *hosted { return r.h }
func (r consumerRow) host() *hosted     { return r.of.h }
func (r producerRow) host() *hosted     { return r.h }

// Metrics is the broker's series.Source.
func (s *Server) Metrics() []series.Family { return s.stats.families() }

func (st *Stats) families() (families []series.Family) {
	st.withReading(func(r *reading) {
		if tb := st.builder; st.tables == nil {
			st.tables = slices.Concat(tb.brokerTables(), tb.topicTables(), tb.ledgerTables(), tb.schemaTables(), tb.authenticationTables(), tb.classicTables())
		}
		for _, t := range st.tables {
			families = append(families, t(r)...)
		}
	})
	return families
}

// withReading asks all topics, and calls use before the next reading is taken.
func (st *Stats) withReading(use func(*reading)) {
	s := st.server
	st.turn <- struct{}{}
	defer func() { <-st.turn }()
	hosts := s.topics.allServing()
	st.refreshStats(hosts)
	r := &reading{Server: s, hosts: make([]topicRow, len(hosts)), cache: s.topicEnv.Ledger.Cache.Stats()}
	for i, h := range hosts {
		if h.last.serial == 0 {
			st.serials++
			h.last.serial = st.serials
			h.last.stats.CompareAndSwap(nil, &topic.Stats{})
		}
		if h.last.asked.Load() {
			r.stale++
		}
		last := h.last.stats.Load()
		r.hosts[i] = topicRow{last, h}
		for _, name := range slices.Sorted(maps.Keys(last.Subscriptions)) {
			r.subs = append(r.subs, subscriptionRow{last.Subscriptions[name], h, name})
		}
	}
	use(r)
}

func (st *Stats) refreshStats(hosts []*hosted) {
	var ask []*hosted
	for _, h := range hosts {
		if h.last.asked.CompareAndSwap(false, true) {
			ask = append(ask, h)
		}
	}
	o := topic.StatsOptions{Brief: true, NoPublishers: !st.server.opts.Metrics.Producers, NoConsumers: !st.server.opts.Metrics.Consumers}
	select {
	case <-askTopics(ask, o, func(i int, stats *topic.Stats) {
		ask[i].last.stats.Store(stats)
		ask[i].last.asked.Store(false)
	}):
	case <-time.After(collectTimeout):
	}
}

// askTopics calls answer for each topic, on its executor. The channel is closed when all have answered.
func askTopics(hosts []*hosted, o topic.StatsOptions, answer func(i int, st *topic.Stats)) <-chan struct{} {
	all := make(chan struct{})
	if len(hosts) == 0 {
		close(all)
	}
	var answered atomic.Int64
	var ask func(indexes []int)
	ask = func(indexes []int) {
		n := min(len(indexes), topicsPerTask)
		for _, i := range indexes[:n] {
			hosts[i].stats(o, func(st *topic.Stats) {
				if answer(i, st); answered.Add(1) == int64(len(hosts)) {
					close(all)
				}
			})
		}
		if n < len(indexes) {
			hosts[indexes[0]].exec.PostFunc(func() { ask(indexes[n:]) })
		}
	}
	byExecutor := map[*executor.Executor][]int{}
	for i, h := range hosts {
		byExecutor[h.exec] = append(byExecutor[h.exec], i)
	}
	for exec, indexes := range byExecutor {
		exec.PostFunc(func() { ask(indexes) })
	}
	return all
}

// allServing returns the open topics by name.
func (ts *topics) allServing() []*hosted {
	hosts := ts.all(nil)
	ts.mu.Lock()
	hosts = slices.DeleteFunc(hosts, func(h *hosted) bool { return h.state != hostedServing })
	ts.mu.Unlock()
	slices.SortFunc(hosts, func(a, b *hosted) int { return cmp.Compare(a.text, b.text) })
	return hosts
}

func (r *reading) brokerRows() []reading               { return []reading{*r} }
func (r *reading) topicRows() []topicRow               { return r.hosts }
func (r *reading) subscriptionRows() []subscriptionRow { return r.subs }

func (r *reading) ledgerRows() []topicRow {
	return slices.DeleteFunc(slices.Clone(r.hosts), func(t topicRow) bool { return t.Activity == nil })
}

func (r *reading) cursorRows() []subscriptionRow {
	return slices.DeleteFunc(slices.Clone(r.subs), func(s subscriptionRow) bool { return !s.IsDurable })
}

func (r *reading) blockedRows() (rows []blockedRow) {
	for i, s := range r.subs {
		if s.BlockedOn != "" {
			rows = append(rows, blockedRow{&r.subs[i]})
		}
	}
	slices.SortStableFunc(rows, func(a, b blockedRow) int { return cmp.Compare(b.Stalled, a.Stalled) }) // who gets free series first
	return rows
}

func (r *reading) consumerRows() (rows []consumerRow) {
	for i, s := range r.subs {
		for j := range s.Consumers {
			rows = append(rows, consumerRow{&s.Consumers[j], &r.subs[i]})
		}
	}
	return rows
}

func (r *reading) producerRows() (rows []producerRow) {
	for _, t := range r.hosts {
		for i := range t.Publishers {
			rows = append(rows, producerRow{&t.Publishers[i], t.h})
		}
	}
	return rows
}
