package serving

import (
	"fmt"
	"log/slog"
	"runtime/pprof"
	"strings"
	"sync"
	"time"
)

const (
	// stuckAfter is well beyond the timeouts of opening and closing, so that an outage of the bookies ends those with an error first.
	stuckAfter = 2 * time.Minute
	// The time is counted in steps, so that a process that was suspended does not report what it had no time to finish.
	stuckSteps = 4

	stacksInterval = time.Hour
	maxStackBytes  = 256 << 10
	maxStuckLogged = 20 // topics at a time
)

// The steps in which a topic can be stuck.
const (
	stepPolicies = "opening: reading its policies"
	stepRecovery = "opening: recovering its log and subscriptions"
	stepClosing  = "closing"
	stepDeleting = "being deleted"
)

// StuckTopics reports topics that do not finish opening or closing. A topic is watched from the start of that work, so waiting
// for its turn does not count. The timers run on no executor, because a blocked executor is one of the possible causes.
type StuckTopics struct {
	log *slog.Logger
	mu  struct {
		sync.Mutex
		watched      map[*Loaded]*watchedTopic
		stuck        int
		stacksLogged time.Time
	}
}

type watchedTopic struct {
	step   string
	timer  *time.Timer
	waited int // up to stuckSteps
	logged bool
}

func newStuckTopics(log *slog.Logger) *StuckTopics {
	s := &StuckTopics{log: log}
	s.mu.watched = map[*Loaded]*watchedTopic{}
	return s
}

// watch starts the clock of a topic. If the clock already runs, watch only notes the step.
func (s *StuckTopics) watch(lt *Loaded, step string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.mu.watched[lt]
	if w == nil {
		w = &watchedTopic{}
		w.timer = time.AfterFunc(stuckAfter/stuckSteps, func() { s.check(lt, w) })
		s.mu.watched[lt] = w
	}
	w.step = step
}

// finished ends the watch of a topic.
func (s *StuckTopics) finished(lt *Loaded) {
	s.mu.Lock()
	w := s.mu.watched[lt]
	delete(s.mu.watched, lt)
	if w != nil && w.waited == stuckSteps {
		s.mu.stuck--
	}
	s.mu.Unlock()
	if w == nil {
		return
	}
	w.timer.Stop()
	if w.logged {
		s.log.Info("topic is no longer stuck", "topic", lt.FullName)
	}
}

func (s *StuckTopics) check(lt *Loaded, w *watchedTopic) {
	s.mu.Lock()
	if s.mu.watched[lt] != w {
		s.mu.Unlock()
		return
	}
	w.waited++
	if w.waited < stuckSteps {
		w.timer.Reset(stuckAfter / stuckSteps)
		s.mu.Unlock()
		return
	}
	s.mu.stuck++
	w.logged = s.mu.stuck <= maxStuckLogged
	logged, step := w.logged, w.step
	withStacks := logged && (s.mu.stacksLogged.IsZero() || time.Since(s.mu.stacksLogged) >= stacksInterval)
	if withStacks {
		s.mu.stacksLogged = time.Now()
	}
	s.mu.Unlock()
	if logged {
		s.log.Error("topic is stuck", "topic", lt.FullName, "step", step, "for", stuckAfter)
	}
	if withStacks {
		var profile strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // this form groups equal stacks, and has no values of arguments
		logStacks(s.log, profile.String(), maxStackBytes)
	}
}

// logStacks writes a record for each stack, because collectors of logs cut long lines. The profile has the rarest stacks last.
// If it is too long, those are the ones to keep.
func logStacks(log *slog.Logger, profile string, room int) {
	stacks := strings.Split(strings.TrimSpace(profile), "\n\n")
	for i := len(stacks) - 1; i >= 0; i-- {
		room -= len(stacks[i])
		if room < 0 {
			log.Error("goroutine stacks are left out", "count", i+1)
			return
		}
		log.Error("goroutine stack", "stack", stacks[i])
	}
}

// Count returns how many topics are stuck now.
func (s *StuckTopics) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.stuck
}

// Warnings are for the broker's health. They name no topic, because anybody may read the health.
func (s *StuckTopics) Warnings() []string {
	n := s.Count()
	if n == 0 {
		return nil
	}
	return []string{fmt.Sprintf("topics that have not finished opening or closing for %.0f minutes: %d; "+
		`search the broker's log for "topic is stuck"`, stuckAfter.Minutes(), n)}
}
