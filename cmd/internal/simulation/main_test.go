//go:build synctests

package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

var (
	seedsFlag   = flag.String("simulation.seeds", "", "the seeds to run, with commas; default: those of testdata/seeds")
	forFlag     = flag.Duration("simulation.for", 0, "run fresh seeds for so long")
	hoursFlag   = flag.Float64("simulation.hours", 0, "run fresh seeds until they have simulated so many hours")
	lengthFlag  = flag.Duration("simulation.length", 8*time.Minute, "the simulated time in which a run has faults")
	faultsFlag  = flag.String("simulation.faults", "", "use only the faults whose names match this regular expression")
	workersFlag = flag.Int("simulation.workers", runtime.GOMAXPROCS(0), "how many runs go on at once")
	goOnFlag    = flag.Bool("simulation.continue", false, "go on after a run has failed")
	verboseFlag = flag.Bool("simulation.verbose", false, "add the clients' logs and the daemons' debug lines to the log of a run")

	childFlag = flag.String("simulation.child", "", "internal: the directory of the one run that this process makes")
)

// manyRuns is from how many runs on every path must have been reached.
const manyRuns = 60

// TestSimulation gives each run a process of its own. So a panic, a leak or a hang ends only that run, and still has a seed.
func TestSimulation(t *testing.T) {
	if *childFlag != "" {
		runChild(t)
		return
	}
	c := &campaign{t: t, began: time.Now(), fresh: *forFlag > 0 || *hoursFlag > 0}
	c.ctx, c.stop = context.WithCancel(t.Context())
	defer c.stop()
	if !c.fresh {
		c.seeds = fixedSeeds(t)
	}
	var workers sync.WaitGroup
	for range *workersFlag {
		workers.Go(func() {
			for seed, ok := c.next(); ok; seed, ok = c.next() {
				c.run(seed)
			}
		})
	}
	workers.Wait()
	c.report()
}

func fixedSeeds(t *testing.T) (seeds []uint64) {
	words := strings.Split(*seedsFlag, ",")
	if *seedsFlag == "" {
		words, *lengthFlag = nil, 3*time.Minute
		for line := range strings.Lines(string(sure(os.ReadFile("testdata/seeds")))) {
			line, _, _ = strings.Cut(line, "#")
			words = append(words, strings.Fields(line)...)
		}
		if testing.Short() {
			words, *lengthFlag = words[:1], time.Minute
		}
	}
	for _, word := range words {
		seed, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			t.Fatalf("the seed %q: %v", word, err)
		}
		seeds = append(seeds, seed)
	}
	return seeds
}

// campaign is many runs.
type campaign struct {
	t     *testing.T
	began time.Time
	fresh bool
	ctx   context.Context
	stop  context.CancelFunc // ends the runs that are under way

	mu           sync.Mutex
	seeds        []uint64
	total        tally
	runs, failed int
	cpu          time.Duration
}

func (c *campaign) next() (seed uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.ctx.Err() != nil:
		return 0, false
	case c.fresh:
		return rand.Uint64N(1e9), time.Since(c.began) < *forFlag || c.total.Simulated.Hours() < *hoursFlag
	case len(c.seeds) == 0:
		return 0, false
	}
	seed, c.seeds = c.seeds[0], c.seeds[1:]
	return seed, true
}

// scratchDirectory prefers memory, where the syncs of the metadata's database cost nothing.
func scratchDirectory() string {
	if dir, err := os.MkdirTemp("/dev/shm", "simulation"); err == nil {
		return dir
	}
	return sure(os.MkdirTemp("", "simulation"))
}

func (c *campaign) run(seed uint64) {
	dir := scratchDirectory()
	defer os.RemoveAll(dir)
	args := []string{"-test.run=^TestSimulation$", "-simulation.child=" + dir, fmt.Sprint("-simulation.seeds=", seed)}
	for _, name := range []string{"simulation.length", "simulation.faults", "simulation.verbose"} {
		args = append(args, fmt.Sprintf("-%s=%s", name, flag.Lookup(name).Value))
	}
	child := exec.CommandContext(c.ctx, os.Args[0], args...)
	// One processor is faster, since a bubble has little to do at the same time.
	child.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400")
	output, err := child.CombinedOutput()

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return
	}
	c.runs++
	if err != nil {
		c.failed++
		if !*goOnFlag {
			c.stop()
		}
		c.t.Errorf("seed %d fails: %s\nThe whole log is %s. To repeat the run: make simulation SEEDS=%d",
			seed, firstLines(output, 120), keepLog(dir, seed, output), seed)
		return
	}
	var one tally
	must(json.Unmarshal(sure(os.ReadFile(filepath.Join(dir, tallyFile))), &one))
	c.total.add(&one)
	c.cpu += child.ProcessState.UserTime() + child.ProcessState.SystemTime()
}

func firstLines(text []byte, n int) []byte {
	lines := bytes.SplitAfter(text, []byte("\n"))
	return bytes.Join(lines[:min(n, len(lines))], nil)
}

func keepLog(dir string, seed uint64, output []byte) (path string) {
	log, _ := os.ReadFile(filepath.Join(dir, logFile))
	path = filepath.Join(os.TempDir(), fmt.Sprintf("simulation-%d.log", seed))
	must(os.WriteFile(path, slices.Concat(log, output), 0o600))
	return path
}

func (c *campaign) report() {
	hours := c.total.Simulated.Hours()
	c.t.Logf("%d of %d runs passed in %v. They simulated %.1f hours, %.2f for each minute of a core.\n%s",
		c.runs-c.failed, c.runs, time.Since(c.began).Round(time.Second), hours, hours/c.cpu.Minutes(), &c.total)
	if missed := c.total.unreached(); len(missed) > 0 && c.runs-c.failed >= manyRuns && *faultsFlag == "" {
		c.t.Errorf("no run has reached these paths:\n%s", strings.Join(missed, "\n"))
	}
}

func runChild(t *testing.T) {
	s := newRun(sure(strconv.ParseUint(*seedsFlag, 10, 64)), *childFlag)
	go watchClock(s)
	bubble.Test(t, func(*testing.T) { s.simulate() })
	must(os.WriteFile(filepath.Join(*childFlag, tallyFile), sure(json.Marshal(&s.tally)), 0o600))
}

// watchClock ends a run whose virtual time stands still. That happens while a goroutine waits for a sync.Mutex whose holder waits for
// the clock, or while one spins. A busy machine looks like the latter, so that gets much longer.
func watchClock(s *run) {
	const blockedChecks, spinningChecks = 5, 600 // not durations, so that a machine that was suspended fails nothing
	var all, culprits []string
	for still, blocked, last := 0, 0, int64(-1); blocked < blockedChecks && still < spinningChecks; {
		time.Sleep(time.Second)
		if now := s.ticks.Load(); now != last {
			still, blocked, last = 0, 0, now
			continue
		}
		still++
		stacks := make([]byte, 16<<20)
		all = strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n")
		culprits = slices.DeleteFunc(slices.Clone(all), func(stack string) bool { return !holdsClock(stack) })
		blocked++
		if len(culprits) == 0 || slices.ContainsFunc(culprits, isWorking.MatchString) {
			blocked = 0
		}
	}
	fmt.Printf("virtual time stands still, because of these goroutines:\n%s\n\nAll goroutines:\n%s\n",
		strings.Join(culprits, "\n\n"), strings.Join(all, "\n\n"))
	os.Exit(1)
}

var isWorking = regexp.MustCompile(`^.*\[(runnable|running|syscall|GC )`)

func holdsClock(stack string) bool {
	header, _, _ := strings.Cut(stack, "\n")
	return strings.Contains(header, "bubble") && !strings.Contains(header, "(durable)")
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func sure[T any](v T, err error) T {
	must(err)
	return v
}
