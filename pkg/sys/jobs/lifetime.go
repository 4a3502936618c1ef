package jobs

import (
	"context"
	"sync"
	"time"
)

// This file has goroutine groups that their owner can wait for, and waits bounded by a context. A Group starts nothing after End,
// so none of its goroutines outlives Finish. Everything is safe for concurrent use.

// Group is a sync.WaitGroup that can be closed to new goroutines.
type Group struct {
	mu    sync.Mutex
	ended bool
	wg    sync.WaitGroup
}

// Go runs f on a new goroutine, or returns false after End.
func (l *Group) Go(f func()) bool {
	if !l.admit() {
		return false
	}
	go func() { // not under the lock, which all of a broker's reads share: starting a goroutine may wake a thread
		defer l.wg.Done()
		f()
	}()
	return true
}

func (l *Group) admit() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.ended {
		l.wg.Add(1)
	}
	return !l.ended
}

// End closes the group, and reports whether it was open.
func (l *Group) End() (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, l.ended = !l.ended, true
	return first
}

// Finish closes the group and waits for its goroutines.
func (l *Group) Finish() { l.FinishBy(context.Background()) }

// FinishBy is Finish bounded by ctx. It reports whether all goroutines have returned.
func (l *Group) FinishBy(ctx context.Context) bool {
	l.End()
	return WaitBy(ctx, l.wg.Wait)
}

// WaitBy calls wait and reports whether it returned before ctx ended. If not, it is left running.
func WaitBy(ctx context.Context, wait func()) bool {
	if ctx.Done() == nil {
		wait()
		return true
	}
	ended := make(chan struct{})
	go func() {
		wait()
		close(ended)
	}()
	select {
	case <-ended:
		return true
	case <-ctx.Done():
		return false
	}
}

// Signal wakes the reader of a channel of capacity one. It never blocks.
func Signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Pause waits unless ctx ends first.
func Pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// AtRate returns how long n bytes take at a rate in bytes per second.
func AtRate(n, rate int64) time.Duration {
	return time.Duration(float64(n) / float64(rate) * float64(time.Second))
}

// Until returns a context that is also cancelled when stop is closed.
func Until(ctx context.Context, stop <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// While polls until cond is false or ctx ends.
func While(ctx context.Context, interval time.Duration, cond func() bool) (err error) {
	for err == nil && cond() {
		err = Pause(ctx, interval)
	}
	return err
}

// Ticks yields at an interval, and whenever wake is signalled, until ctx ends. wake may be nil.
func Ticks(ctx context.Context, interval time.Duration, wake <-chan struct{}) func(yield func() bool) {
	return func(yield func() bool) {
		tick := time.Tick(interval)
		for {
			select {
			case <-tick:
			case <-wake:
			case <-ctx.Done():
			}
			if ctx.Err() != nil || !yield() {
				return
			}
		}
	}
}
