package perf

import (
	"context"
	"fmt"
	"slices"
	"time"

	"geminga/integration/perf/load"
	"geminga/integration/perf/peers"
	"geminga/integration/perf/scenario"
)

// visit is all runs on one peer in one shape. Only one peer runs at a time, and none beside a build: an idle JVM uses
// CPU time, and a cluster that is paused elects new leaders.
type visit struct {
	peer     *peers.Peer
	shape    scenario.Cluster
	pairings []*pairing

	running *peers.Running
	notes   []string      // on its warm-up
	share   time.Duration // of the series' time; 0: no limit
	began   time.Time
}

func visitsOf(plans [][]*pairing) (visits []*visit) {
	for _, p := range slices.Concat(plans...) {
		if p.target.Peer == nil || p.NotRun != "" || p.scenario.Rounds == 0 {
			continue
		}
		i := slices.IndexFunc(visits, func(v *visit) bool { return v.peer == p.target.Peer && v.shape == p.scenario.Cluster })
		if i < 0 {
			i, visits = len(visits), append(visits, &visit{peer: p.target.Peer, shape: p.scenario.Cluster})
		}
		visits[i].pairings = append(visits[i].pairings, p)
	}
	return visits
}

// estimate is the seconds that the visits may need. Only the ratio of two counts.
func estimate(visits ...*visit) (seconds float64) {
	const aroundRun = 4 * time.Second
	for _, v := range visits {
		seconds += 1.5 * v.peer.Warm.Seconds()
		for _, p := range v.pairings {
			seconds += float64(p.scenario.Rounds) * (p.scenario.Warmup + p.scenario.Duration + aroundRun).Seconds()
		}
	}
	return seconds
}

// hasTime lets a first round overdraw the visit's share by half, at the cost of later visits' further rounds.
func (v *visit) hasTime(p *pairing) bool {
	if len(p.Runs) == 0 {
		return v.share == 0 || time.Since(v.began) < v.share*3/2
	}
	return v.share == 0 || time.Since(v.began)+p.took < v.share
}

func (s *Series) visitPeers(ctx context.Context, visits []*visit) error {
	for i, v := range visits {
		if end, limited := ctx.Deadline(); limited {
			const reserve = 0.95 // for a last run that takes longer than the one before
			v.share = max(1, time.Duration(reserve*float64(time.Until(end))*estimate(v)/estimate(visits[i:]...)))
		}
		if err := s.visit(ctx, v); err != nil || ctx.Err() != nil {
			return err
		}
	}
	return nil
}

// visit gives every scenario its first round before any has a second.
func (s *Series) visit(ctx context.Context, v *visit) error {
	defer v.stop()
	v.began = time.Now()
	for round, more := 0, true; more; round++ {
		more = false
		for _, p := range v.pairings {
			if round >= p.scenario.Rounds {
				continue
			}
			s.visitOnce(ctx, v, p)
			if ctx.Err() != nil {
				return nil
			}
			more, s.done = true, s.done+1
			if err := s.save(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Series) visitOnce(ctx context.Context, v *visit, p *pairing) {
	if p.failed() || p.NotRun != "" {
		return
	}
	if !v.hasTime(p) {
		if len(p.Runs) == 0 {
			p.NotRun = "there was no time left"
		}
		return
	}
	if err := s.startPeer(ctx, v); err != nil {
		if ctx.Err() == nil {
			s.println(fmt.Sprintf("%s did not start: %v", p.Name, err))
			v.fail(err)
		}
		return
	}
	began := time.Now()
	p.target = p.target.At(v.running, v.shape)
	result, _ := s.run(ctx, p, fmt.Sprint("round ", len(p.Runs)+1), false)
	if ctx.Err() != nil {
		return
	}
	result.Notes = append(result.Notes, v.notes...)
	p.Runs, p.took = append(p.Runs, result), time.Since(began)
	if p.failed() {
		v.stop() // the other scenarios get a peer that is whole
	}
}

func (s *Series) startPeer(ctx context.Context, v *visit) (err error) {
	if v.running != nil {
		return nil
	}
	last := v.pairings[len(v.pairings)-1] // of two Kafkas the one that takes more load
	s.Progress(fmt.Sprintf("starting %s, %v", last.Name, v.shape))
	v.running, err = v.peer.Start(ctx, peers.Options{Cache: s.Cache, Data: s.Data, Copies: v.shape.Copies(), CPUs: s.CPUs})
	if err != nil {
		return err
	}
	t := last.target.At(v.running, v.shape)
	t.Warm = v.peer.Warm
	if v.share > 0 {
		t.Warm = min(t.Warm, v.share/3)
	}
	v.notes = s.warm(ctx, t)
	if v.notes == nil && t.Warm > 0 {
		v.notes = []string{fmt.Sprintf("It had %v of load to warm up.", t.Warm.Round(time.Second))}
	}
	return nil
}

// fail marks the scenarios that have no result yet, and leaves the others no time for more.
func (v *visit) fail(err error) {
	v.share = 1
	for _, p := range v.pairings {
		if len(p.Runs) == 0 && p.NotRun == "" {
			p.Runs = []load.Result{{Invalid: fmt.Sprintf("it did not start: %.300v", err)}}
		}
	}
}

func (v *visit) stop() {
	if v.running != nil {
		_ = v.running.Stop() // what is left goes with the series' directory
		v.running = nil
	}
}
