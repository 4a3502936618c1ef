package statelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/sys/executor"
)

const (
	// tickSpacing keeps many scattered deadlines from causing a scan of the machine for each.
	tickSpacing = 50 * time.Millisecond
	// reloadPause is how long a partition that could not be loaded answers with that error before it is tried again.
	reloadPause = time.Second
)

// Partition is the machine of one log, from its loading until this broker no longer owns it.
type Partition[M Machine] struct {
	Index   int
	Lease   Lease
	Logger  *slog.Logger
	Machine M // only for steps

	set       *Set[M]
	exec      *executor.Executor
	life      context.Context // its cause is what waiting requests get
	end       context.CancelCauseFunc
	ready     chan struct{}
	forgotten chan struct{}

	// These belong to the executor.
	log     *recordLog
	answers []func() // of the step under way
	confirm bool     // it must write, even without changes
	timer   *executor.Timer
	timerAt time.Time
}

func newPartition[M Machine](s *Set[M], exec *executor.Executor, index int, lease Lease) *Partition[M] {
	p := &Partition[M]{
		Index: index, Lease: lease, Logger: s.env.Logger.With("coordinator", s.layout.Name, "partition", index),
		set: s, exec: exec, ready: make(chan struct{}), forgotten: make(chan struct{}),
	}
	p.life, p.end = context.WithCancelCause(context.Background())
	stop := context.AfterFunc(s.life, func() { p.end(ErrNotCoordinator) })
	context.AfterFunc(p.life, func() { stop() })
	return p
}

// Context ends with the partition.
func (p *Partition[M]) Context() context.Context { return p.life }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (p *Partition[M]) leaseEnded() bool { return isClosed(p.Lease.Ended) }

func (p *Partition[M]) serves() bool {
	return isClosed(p.ready) && p.life.Err() == nil && !p.leaseEnded()
}

// run is the life of a partition. It returns when the log is closed.
func (p *Partition[M]) run() {
	opened := make(chan error, 1)
	p.exec.PostFunc(func() { p.open(func(err error) { opened <- err }) })
	var err error
	select {
	case err = <-opened:
	case <-p.life.Done():
		p.closeLog()
		return
	}
	if err == nil {
		close(p.ready)
		var chores sync.WaitGroup
		if do := p.set.hooks.Chores; do != nil {
			chores.Go(func() { do(p) })
		}
		select {
		case <-p.Lease.Ended:
			p.end(ErrNotCoordinator)
		case <-p.life.Done():
		}
		chores.Wait()
	} else {
		p.Logger.Warn("cannot load a coordinator", "error", err)
		p.lost(err)
	}
	p.closeLog()
	if err != nil && !p.leaseEnded() {
		<-time.After(reloadPause)
	}
}

func (p *Partition[M]) open(done func(error)) {
	s := p.set
	p.Machine = s.hooks.New(p.Index)
	p.log = &recordLog{exec: p.exec, lost: p.lost, paused: s.env.Paused, snapshot: func() []byte { return p.Machine.Snapshot() }}
	env := managedledger.Env{
		Bookies: s.env.Bookies, Archive: s.env.Archive, Store: s.env.Store, Executor: p.exec, Epoch: p.Lease.Epoch, Logger: s.env.Logger,
	}
	p.log.open(env, s.layout.key(p.Index), p.replay, func(err error) {
		if err == nil {
			p.step(p.resume)
			p.Logger.Info("loaded a coordinator", "epoch", p.Lease.Epoch)
		}
		done(err)
	})
}

func (p *Partition[M]) resume(now time.Time) {
	if !p.log.restored() || p.set.hooks.ResumeRestored == nil {
		p.Machine.Resume(now)
		return
	}
	p.set.hooks.ResumeRestored(p.Machine, now)
	p.Confirm()
}

func (p *Partition[M]) replay(records []byte, isSnapshot bool) error {
	if isSnapshot {
		p.Machine = p.set.hooks.New(p.Index)
	}
	return p.Machine.Apply(records)
}

// lost ends the partition because its log has failed. Any goroutine.
func (p *Partition[M]) lost(err error) {
	if errors.Is(err, logerror.ErrLost) {
		p.end(ErrNotCoordinator)
		p.Lease.Lost()
		return
	}
	p.end(fmt.Errorf("the log of the coordinator: %w", err))
}

func (p *Partition[M]) closeLog() {
	closed := make(chan struct{})
	p.exec.PostFunc(func() {
		p.stopTimer()
		p.log.close(func() { close(closed) })
	})
	<-closed
}

// Post runs a step on the executor, unless the partition has ended by then. Any goroutine.
func (p *Partition[M]) Post(do func(now time.Time)) { p.exec.PostFunc(func() { p.step(do) }) }

// Confirm makes the answers of this step wait for a write, which proves that no successor has changed what they say.
func (p *Partition[M]) Confirm() { p.confirm = true }

// WhenStored calls done on the executor when this step and all before it are on a quorum; never if the partition ends first.
func (p *Partition[M]) WhenStored(done func()) { p.answers = append(p.answers, done) }

// step runs a change or a read of the machine, and stores what it has changed. The answers that it gives wait for that.
func (p *Partition[M]) step(do func(now time.Time)) {
	if p.life.Err() != nil {
		return
	}
	now := time.Now()
	do(now)
	changes := p.Machine.Changes()
	if len(changes) > 0 || p.confirm {
		p.log.append(changes)
	}
	if stepped := p.set.hooks.Stepped; stepped != nil {
		stepped(p, len(changes) > 0)
	}
	for _, answer := range p.answers {
		p.log.whenStored(answer)
	}
	p.answers, p.confirm = nil, false
	p.schedule(now)
}

func (p *Partition[M]) schedule(now time.Time) {
	due := p.Machine.Due()
	if due.IsZero() {
		return
	}
	wait := max(due.Sub(now), tickSpacing)
	if p.timer != nil && !now.Add(wait).Before(p.timerAt) {
		return
	}
	p.stopTimer()
	p.timerAt = now.Add(wait)
	p.timer = p.exec.After(wait, executor.Func(func() {
		p.timer = nil
		p.step(p.Machine.Tick)
	}))
}

func (p *Partition[M]) stopTimer() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}

// Ask runs a step on a partition's executor, and waits for its answer, which a later step may give.
func Ask[T any, M Machine](ctx context.Context, p *Partition[M], do func(now time.Time, answer func(T))) (T, error) {
	result := make(chan T, 1)
	p.Post(func(now time.Time) {
		do(now, func(v T) { p.WhenStored(func() { result <- v }) })
	})
	return receive(ctx, p.life, result)
}

// Peek is Ask whose answer does not wait for the log: for figures, and for a step that calls WhenStored itself.
func Peek[T any, M Machine](ctx context.Context, p *Partition[M], do func(now time.Time, answer func(T))) (T, error) {
	result := make(chan T, 1)
	p.Post(func(now time.Time) { do(now, func(v T) { result <- v }) })
	return receive(ctx, p.life, result)
}

func receive[T any](ctx, life context.Context, result <-chan T) (zero T, _ error) {
	select {
	case v := <-result:
		return v, nil
	case <-life.Done():
		return zero, context.Cause(life)
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
