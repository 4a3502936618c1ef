package balancer

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// storedReport is the value of a broker's two keys below /load/. The one that all brokers watch has no bundles.
type storedReport struct {
	balance.Report
	Incarnation string  `json:"incarnation"`
	CPU         float64 `json:"cpu"`    // cores in use
	Memory      float64 `json:"memory"` // bytes of live heap
	Balances    bool    `json:"balances"`
	Leaving     bool    `json:"leaving,omitempty"`
	Plan        int64   `json:"plan"` // the version of the last one that it has carried out

	Listeners map[string]ownership.Endpoints `json:"listeners,omitempty"`
	Hottest   map[string]float64             `json:"hottest,omitempty"` // traffic of the busiest bundle of each namespace, by key
}

// watchedReport is a report with the version of its record.
type watchedReport struct {
	storedReport
	version int64
}

const (
	maxReportBundles    = 1000
	maxReportNamespaces = 256
	// settleSamples are taken before the rates of a bundle that has just arrived count as known.
	settleSamples = 4
)

// report samples the load until ctx ends, and stores it when there is news. So an idle cluster writes next to nothing.
func (l *Balancer) report(ctx context.Context) {
	var (
		meter     loadMeter
		stored    storedReport
		storedAt  time.Time
		unsettled int
	)
	for ok := true; ok && !l.life.Leaving.Load(); ok = jobs.Receive(ctx, time.After(l.opts.Load().ReportEvery)) {
		o, done := l.opts.Load(), l.done.Load()
		sample := meter.sample(l, o)
		before := l.last.Swap(sample)
		if !maps.EqualFunc(before.bundles, sample.bundles, func(a, b sampledBundle) bool { return a.Epoch == b.Epoch }) {
			unsettled = settleSamples
		}
		if !l.owners.Clustered() {
			continue
		}
		r := l.newReport(sample, done)
		_, listed := l.reportOf(ownership.Member{ID: r.Broker, Incarnation: r.Incarnation})
		unsettled--
		if listed && unsettled < 0 && !r.replaces(&stored, time.Since(storedAt), o) {
			continue
		}
		if err := l.store(ctx, r); err != nil {
			l.log.Debug("load report is not stored", "error", err)
			continue
		}
		stored, storedAt = r, time.Now()
	}
}

// replaces reports whether r is worth storing. While there is traffic, each round of the leader gets new figures.
func (r *storedReport) replaces(old *storedReport, age time.Duration, o *LoadOptions) bool {
	return age >= o.ReportAtLeast || age >= o.Interval && r.Traffic() > 0 || r.Plan != old.Plan ||
		r.Differs(&old.Report, o.ReportChange) ||
		!maps.EqualFunc(r.Hottest, old.Hottest, func(_, _ float64) bool { return true })
}

func (l *Balancer) newReport(sample *loadSample, plan int64) storedReport {
	o := l.opts.Load()
	r := storedReport{
		Report: sample.total, Incarnation: l.self.Incarnation, CPU: sample.cpu, Memory: sample.memory, Balances: o.Enabled,
		Leaving: l.life.Leaving.Load(), Plan: plan, Listeners: l.owners.Listeners.OuterListeners(), Hottest: sample.hottest(),
	}
	for _, b := range sample.bundles {
		r.Bundles = append(r.Bundles, b.Bundle)
	}
	r.Broker, r.Bundles = l.self.ID, balance.Notable(r.Bundles, o.ReportBundles)
	return r
}

func (s *loadSample) hottest() map[string]float64 {
	hottest, seen := map[string]float64{}, map[naming.NamespaceName]bool{}
	for _, b := range slices.SortedFunc(maps.Values(s.bundles), func(a, b sampledBundle) int {
		return cmp.Or(cmp.Compare(b.Traffic(), a.Traffic()), cmp.Compare(a.Key, b.Key))
	}) {
		if !seen[b.namespace] && b.Traffic() > 0 && len(seen) < maxReportNamespaces {
			seen[b.namespace], hottest[b.Key] = true, b.Traffic()
		}
	}
	return hottest
}

func (l *Balancer) store(ctx context.Context, r storedReport) error {
	whole, err := json.Marshal(r)
	if err != nil {
		return err
	}
	r.Bundles, r.Hottest = nil, nil
	brief, _ := json.Marshal(r) // a part of what has been encoded
	id := metadata.Escape(r.Broker)
	txn := metadata.Txn{}.Then(metadata.Put(metadata.BrokerLoadsPrefix+id, brief),
		metadata.Put(metadata.BundleLoadsPrefix+id, whole))
	_, err = l.meta.Commit(ctx, txn)
	return err
}

// reportsChanged is the callback of the watch on reports. One that does not decode counts as missing.
func (l *Balancer) reportsChanged(items []metadata.Item, _ bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, item := range items {
		delete(l.mu.reports, item.Key)
		if r := (watchedReport{version: item.Version}); json.Unmarshal(item.Value, &r.storedReport) == nil {
			l.mu.reports[item.Key] = r
		}
	}
}

// reportOf returns what a broker has reported since its start. A build without a load balancer reports nothing.
func (l *Balancer) reportOf(m ownership.Member) (storedReport, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r, ok := l.mu.reports[metadata.BrokerLoadsPrefix+metadata.Escape(m.ID)]; ok && r.Incarnation == m.Incarnation {
		return r.storedReport, true
	}
	return storedReport{}, false
}

// allBrokersReport is true if every live broker reports its load, which shows that it understands splits.
func (l *Balancer) allBrokersReport() bool {
	silent := func(m ownership.Member) bool {
		_, ok := l.reportOf(m)
		return !ok
	}
	return l.owners.Settled() && !slices.ContainsFunc(l.owners.Live(), silent)
}

// notLeaving returns the brokers that are not leaving, and their loads. One that reports nothing counts as average.
func (l *Balancer) notLeaving(live []ownership.Member) (members []ownership.Member, loads []balance.Report) {
	var silent []ownership.Member
	var sum balance.Report
	for _, m := range live {
		switch r, ok := l.reportOf(m); {
		case r.Leaving || m.ID == l.self.ID && l.life.Leaving.Load():
		case ok:
			members, loads = append(members, m), append(loads, r.Report)
			sum.Rates, sum.Topics, sum.Cores = sum.Plus(r.Rates), sum.Topics+r.Topics, sum.Cores+r.Cores
		default:
			silent = append(silent, m)
		}
	}
	n := max(1, len(loads))
	for _, m := range silent {
		loads = append(loads, balance.Report{
			Broker: m.ID, Rates: balance.Rates{Messages: sum.Traffic() / float64(n)}, Topics: sum.Topics / n, Cores: sum.Cores / n,
		})
	}
	return append(members, silent...), loads
}

// Candidate returns the broker that should take a bundle which nobody owns.
func (l *Balancer) Candidate(key string, live []ownership.Member) ownership.Member {
	o := l.opts.Load()
	members, loads := l.notLeaving(live)
	ns, _ := ownership.BundleOfKey(key)
	if racks := balance.PreferredRacks(l.self.PreferredRacks(ns), loads); len(racks) > 0 {
		members, loads = inRacks(racks, members, loads)
		live = members
	}
	if !o.Enabled || len(members) == 0 {
		return ownership.Candidate(key, live)
	}
	return ownership.WeightedCandidate(key, members, balance.Weights(loads, o.Options))
}

func inRacks(racks []string, members []ownership.Member, loads []balance.Report) (in []ownership.Member, of []balance.Report) {
	for i, load := range loads {
		if slices.Contains(racks, load.Rack) {
			in, of = append(in, members[i]), append(of, load)
		}
	}
	return in, of
}

// fullReports reads the reports of these brokers with their bundles.
func (l *Balancer) fullReports(ctx context.Context, of []ownership.Member) (reports []storedReport, _ error) {
	items, err := l.meta.List(ctx, metadata.BundleLoadsPrefix)
	for _, item := range items {
		var r storedReport
		if json.Unmarshal(item.Value, &r) == nil && slices.ContainsFunc(of, func(m ownership.Member) bool {
			return m.ID == r.Broker && m.Incarnation == r.Incarnation
		}) {
			reports = append(reports, r)
		}
	}
	return reports, err
}
