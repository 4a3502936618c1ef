package balancer

import (
	"context"
	"maps"
	"slices"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// storedPlan is the value of metadata.LoadPlanKey.
type storedPlan struct {
	Leader string          `json:"leader"`
	Orders []balance.Order `json:"orders"`
}

// planTime is how long brokers work on a plan. One that has not finished in twice the time is left out of the next ones.
const planTime = time.Minute

// leadership is what the leader keeps between its rounds. None of it must outlive the leader.
type leadership struct {
	planner     balance.Planner
	plan        int64     // the version
	since       time.Time // of that version
	brokers     []string  // incarnations
	stableSince time.Time // since when no order was under way, and no broker came or went
	round       time.Time
}

func (l *Balancer) lead(ctx context.Context) {
	var state leadership
	for jobs.Receive(ctx, time.After(l.opts.Load().ReportEvery)) {
		o := l.opts.Load()
		members := slices.DeleteFunc(l.owners.Live(), func(m ownership.Member) bool {
			r, _ := l.reportOf(m)
			return !r.Balances || r.Leaving
		})
		leads := ownership.Candidate(metadata.LeftoversPrefix, members).ID == l.self.ID && l.owners.Settled()
		l.Counts.Leads.Store(leads)
		if !leads {
			state = leadership{}
			continue
		}
		members = l.upToDate(&state, members)
		if time.Since(state.stableSince) < settleSamples*o.ReportEvery || time.Since(state.round) < o.Interval {
			continue
		}
		state.round = time.Now()
		if err := l.planRound(ctx, &state, members); err != nil {
			l.log.Debug("no plan for the load in this round", "error", err)
		}
		l.deleteReportsOfGone(ctx)
	}
}

// upToDate returns the brokers that have executed the last plan. It resets stableSince while their reports are unreliable.
func (l *Balancer) upToDate(state *leadership, members []ownership.Member) (done []ownership.Member) {
	now := time.Now()
	if version := l.plan.Load().Version; version != state.plan {
		state.plan, state.since, state.stableSince = version, now, now
	}
	var brokers []string
	for _, m := range members {
		if r, _ := l.reportOf(m); r.Plan >= state.plan {
			done, brokers = append(done, m), append(brokers, m.Incarnation)
		}
	}
	slices.Sort(brokers)
	if !slices.Equal(brokers, state.brokers) || len(done) < len(members) && now.Sub(state.since) < 2*planTime {
		state.brokers, state.stableSince = brokers, now
	}
	return done
}

func (l *Balancer) planRound(ctx context.Context, state *leadership, members []ownership.Member) error {
	stored, err := l.fullReports(ctx, members)
	if err != nil {
		return err
	}
	reports := make([]balance.Report, len(stored))
	for i := range stored {
		reports[i] = stored[i].Report
	}
	o := l.opts.Load().Options
	o.Split = o.Split && l.allBrokersReport()
	const fitInRecord = 1000
	if o.MaxMoves == 0 || o.MaxMoves > fitInRecord {
		o.MaxMoves = fitInRecord
	}
	orders := state.planner.Plan(reports, o)
	if len(orders) == 0 {
		return nil
	}
	return l.meta.Put(ctx, metadata.LoadPlanKey, state.plan, storedPlan{l.self.ID, orders}, metastore.ErrConflict)
}

// deleteReportsOfGone keeps reports from piling up when brokers get new names at each start. A live broker stores its own again.
func (l *Balancer) deleteReportsOfGone(ctx context.Context) {
	l.mu.Lock()
	reports := maps.Clone(l.mu.reports)
	l.mu.Unlock()
	for _, m := range l.owners.Live() {
		delete(reports, metadata.BrokerLoadsPrefix+metadata.Escape(m.ID))
	}
	for key, r := range reports {
		txn := metadata.Txn{}.If(key, r.version).Then(metadata.Delete(key),
			metadata.Delete(metadata.BundleLoadsPrefix+metadata.Escape(r.Broker)))
		if _, err := l.meta.Commit(ctx, txn); err != nil {
			return // until the next round
		}
	}
}
