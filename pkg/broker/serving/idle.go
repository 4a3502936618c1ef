package serving

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/sys/jobs"
)

// idleCheck lies between two looks for idle topics. A topic is closed only after it was idle from one look to the next.
const idleCheck = 5 * time.Second

// idleTracker knows since when nobody has used a topic or asked for it.
type idleTracker struct {
	// Any goroutine.
	asked    atomic.Bool // since the last observe
	retiring atomic.Bool // Registry.retire is queued or running

	// Only the topic's executor.
	since time.Time
	uses  uint64 // as of since
}

// observe takes the result of topic.Usage.Idle. It returns since when the topic has been idle, or the zero time.
func (t *idleTracker) observe(idle bool, uses uint64) time.Time {
	switch asked := t.asked.Swap(false); {
	case !idle:
		t.since = time.Time{}
	case asked || uses != t.uses || t.since.IsZero():
		t.since, t.uses = time.Now(), uses
	}
	return t.since
}

type idleTopic struct {
	topic *Loaded
	since time.Time
}

// noteCrowdingLocked wakes closeIdleTopics if so many topics are open that too many may be idle.
func (ts *Registry) noteCrowdingLocked() {
	if most := ts.dynamic.Load().MaxIdleTopics; most > 0 && len(ts.mu.byName) > most {
		select {
		case ts.crowded <- struct{}{}:
		default:
		}
	}
}

func (ts *Registry) noteCrowding() {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.noteCrowdingLocked()
}

// closeIdleTopics keeps the number of open topics that nobody uses within MaxIdleTopics, until ctx ends. It leaves them to the
// sweeper, so without one it closes none: policies would no longer reach them.
func (ts *Registry) closeIdleTopics(ctx context.Context) {
	for jobs.Receive(ctx, ts.crowded) && jobs.Receive(ctx, time.After(idleCheck)) {
		most := ts.dynamic.Load().MaxIdleTopics
		if most > 0 && ts.catalog.Rules().SweepInterval > 0 && ts.MayDelete() && !ts.life.Leaving.Load() {
			began := time.Now()
			idle := ts.idleTopics(ctx)
			for _, t := range idle[:max(0, len(idle)-most)] {
				if t.since.Before(began) && t.topic.idle.retiring.CompareAndSwap(false, true) {
					ts.cleanups.Add(&jobs.Job{Start: func(finished func(error)) { ts.retire(t.topic, finished) }})
				}
			}
		}
		ts.noteCrowding()
	}
}

// idleTopics returns the persistent topics that nobody uses, first those that have been idle longest. It blocks.
func (ts *Registry) idleTopics(ctx context.Context) []idleTopic {
	all := slices.DeleteFunc(ts.All(nil), func(lt *Loaded) bool { return !lt.Name.IsPersistent() || lt.Sessions() > 0 })
	var mu sync.Mutex
	var idle []idleTopic
	answers := make(chan struct{}, len(all))
	for _, lt := range all {
		lt.Exec.PostFunc(func() {
			if since := lt.idleSince(); !since.IsZero() {
				mu.Lock()
				idle = append(idle, idleTopic{lt, since})
				mu.Unlock()
			}
			answers <- struct{}{}
		})
	}
	for range all {
		if !jobs.Receive(ctx, answers) {
			return nil
		}
	}
	slices.SortFunc(idle, func(a, b idleTopic) int { return a.since.Compare(b.since) })
	return idle
}

// idleSince returns the time of the first call since which nobody has used the topic or asked for it; zero if it is in use.
// On its executor.
func (lt *Loaded) idleSince() time.Time {
	if lt.topics.Serving(lt.FullName) != lt {
		return time.Time{}
	}
	return lt.idle.observe(lt.Topic.Usage().Idle())
}

// retire treats a topic that is still idle as one that the sweeper has opened: its policies act, and it closes unless somebody
// asks for it meanwhile. Its summary then spares the sweeper a visit.
func (ts *Registry) retire(lt *Loaded, finished func(error)) {
	done := func(err error) {
		lt.idle.asked.Store(true) // if it stays open, the others come first
		lt.idle.retiring.Store(false)
		finished(err)
	}
	lt.Exec.PostFunc(func() {
		since := lt.idleSince()
		ts.mu.Lock()
		unwanted := !since.IsZero() && time.Since(since) >= idleCheck && !lt.idle.asked.Load()
		lt.entry.onlyVisited = lt.entry.onlyVisited || unwanted
		ts.mu.Unlock()
		if !unwanted {
			done(nil)
			return
		}
		ts.enforce(lt, done)
	})
}

// wantedLocked notes that somebody has asked for the topic.
func (lt *Loaded) wantedLocked() {
	lt.entry.onlyVisited = false
	lt.idle.asked.Store(true)
}
