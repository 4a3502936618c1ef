//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/sys/jobs"
)

// patience is how long anything may take in a cluster without faults.
const patience = 5 * time.Minute

// run is one seed: a cluster, the nemesis that breaks it, and the actors that use it.
type run struct {
	*cluster
	seed      uint64
	dir       string
	history   history
	ticks     atomic.Int64 // shows watchClock that time passes
	stopClock func()
	// unit scales the retentions and other policies, so that they act within the run.
	unit time.Duration

	mu     sync.Mutex
	tally  tally
	actors []*actor
}

func newRun(seed uint64, dir string) *run {
	s := &run{seed: seed, dir: dir, unit: time.Minute}
	if isMonth(seed) {
		s.unit = 6 * time.Hour
	}
	s.history.file = sure(os.Create(filepath.Join(dir, logFile)))
	return s
}

// workload is some clients, with the rules for what they must and must not see.
type workload interface {
	// work uses the cluster while it has faults. It returns soon after ctx has ended.
	work(ctx context.Context)
	// finish makes the last checks, in a cluster without faults.
	finish()
}

func (s *run) simulate() {
	director := s.newActor("run")
	s.cluster = newCluster(s)
	s.startClock()
	s.startAll()
	s.awaitReady(director)
	if isMonth(s.seed) {
		s.simulateMonth(director)
	} else {
		s.simulateFaults(director)
	}
	s.tally.Simulated += time.Since(epoch)
	s.stopAll()
	s.stopClock()
	time.Sleep(10 * time.Minute) // until what the kills have left waiting gives up; the bubble must be empty then
}

// simulateFaults leaves some workloads out, so that the time goes to more faults, and some brokers are idle when they meet one.
func (s *run) simulateFaults(director *actor) {
	teams := []*team{newTeam(s, "red")}
	if director.oneIn(2) {
		teams = append(teams, newTeam(s, "blue"))
	}
	var lasting []workload // they can go on in a restored cluster
	for _, w := range teams {
		lasting = append(lasting, w)
	}
	if director.oneIn(2) {
		lasting = append(lasting, newAccess(s))
	}
	if director.oneIn(3) {
		lasting = append(lasting, newLimited(s))
	}
	if director.oneIn(3) {
		lasting = append(lasting, newScalableTeam(s))
	}
	if director.oneIn(4) {
		lasting = append(lasting, newTypedTeam(s))
	}
	all := slices.Clone(lasting)
	if !director.oneIn(4) {
		all = append(all, newStreams(s), newOperator(s))
	}

	ctx, stop := context.WithCancel(context.Background())
	working := each(all, func(w workload) { w.work(ctx) })
	newNemesis(s).strikeFor(*lengthFlag)
	stop()
	director.await(working)
	director.await(each(all, workload.finish))
	s.audit(teams)
	if director.oneIn(4) {
		s.loseAllDisks(director)
		director.await(each(lasting, workload.finish))
	} else {
		auditor{s.newActor("auditor")}.deleteEverything()
	}
}

func (s *run) audit(teams []*team) {
	a := auditor{s.newActor("auditor")}
	for _, w := range teams {
		a.compareLimit(w.namespace)
	}
	a.compareLedgers()
}

// each returns a channel that is closed when f has returned for all.
func each[T any](all []T, f func(T)) <-chan struct{} {
	var wg sync.WaitGroup
	for _, one := range all {
		wg.Go(func() { f(one) })
	}
	return inBackground(wg.Wait)
}

func inBackground(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}

// startClock shows that time passes, and fails the run when an actor is stuck in a cluster without faults.
func (s *run) startClock() {
	ctx, stop := context.WithCancel(context.Background())
	s.stopClock = stop
	go func() {
		for jobs.Pause(ctx, time.Second) == nil {
			s.ticks.Add(1)
			if a, what := s.stuckActor(); a != nil {
				a.Fatalf("no progress for %v in a cluster without faults: %s", patience, what)
			}
		}
	}()
}

func (s *run) stuckActor() (_ *actor, what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.actors {
		if a.waitsFor != "" && time.Since(a.waitsSince) > patience && s.calmFor() > patience {
			return a, a.waitsFor
		}
	}
	return nil, ""
}

// actor is a sequence of steps, with random numbers of its own: its choices depend on the seed, and not on what others have drawn.
type actor struct {
	*run
	name   string
	random *rand.Rand

	waitsFor   string // guarded by run.mu
	waitsSince time.Time
}

func (s *run) newActor(name string) *actor {
	h := fnv.New64a()
	h.Write([]byte(name))
	a := &actor{run: s, name: name, random: rand.New(rand.NewPCG(s.seed, h.Sum64()))}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.actors = append(s.actors, a)
	return a
}

func (a *actor) note(format string, args ...any) {
	a.history.add(event{who: a.name, text: fmt.Sprintf(format, args...)}, true)
}

// begin notes a step. It must end, at the latest, when the cluster has been without faults for patience.
func (a *actor) begin(format string, args ...any) (end func()) {
	a.note(format, args...)
	a.mu.Lock()
	defer a.mu.Unlock()
	outer := a.waitsFor
	a.waitsFor, a.waitsSince = fmt.Sprintf(format, args...), time.Now()
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.waitsFor, a.waitsSince = outer, time.Now()
	}
}

// await leaves time for the failure of a single actor, which says more.
func (a *actor) await(done <-chan struct{}) {
	select {
	case <-done:
	case <-time.After(12 * patience):
		a.Fatalf("the workloads do not end")
	}
}

// Fatalf ends the process, from any goroutine.
func (a *actor) Fatalf(format string, args ...any) {
	a.note("FAILS: "+format, args...)
	fmt.Printf("%s: %.1500s\n\n%s\n", a.name, fmt.Sprintf(format, args...), a.history.explain(a.name))
	os.Exit(1)
}

func (*actor) Helper() {}

func (a *actor) must(err error) {
	if err != nil {
		a.Fatalf("%v", err)
	}
}

func (a *actor) oneIn(n int) bool { return a.random.IntN(n) == 0 }

func (a *actor) between(least, most time.Duration) time.Duration {
	return least + time.Duration(a.random.Int64N(int64(most-least)))
}

func pick[T any](a *actor, from ...T) T { return from[a.random.IntN(len(from))] }

// retry repeats an attempt until it succeeds, and reports whether one has failed.
func (a *actor) retry(attempt func(ctx context.Context) error) (repeated bool) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return repeated
		}
		repeated = true
		a.note("try again after: %v", err)
		time.Sleep(a.between(time.Second, 5*time.Second))
	}
}
