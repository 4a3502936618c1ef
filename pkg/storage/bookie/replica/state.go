package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/repair"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

// replicaState is the lifecycle of a replica on this bookie.
//
//	absent ──▶ running ◀──▶ waiting
//	  ▲           ▲
//	  │           └───────▶ rebuilding ──no other replica──▶ stopped
//	leaving ◀── any state, when the group's record no longer names this bookie
//
// A replica that is not running has one owner: Set.Run while it is absent, its recovery while it is waiting, rebuilding or
// stopped, and its removal, which first cancels the recovery, while it is leaving.
type replicaState uint8

const (
	absent replicaState = iota
	running
	waiting    // to be reopened unchanged
	rebuilding // damaged: it is rebuilt from the journal or from its leader
	stopped    // damaged and without peers: needs an operator
	leaving    // its data is being removed; nothing opens or rebuilds it
)

func (s replicaState) recovers() bool { return s == waiting || s == rebuilding }

// readErrorRetry is the pause before reopening a replica that a read error has stopped.
const readErrorRetry = 10 * time.Second

// slot is the state of one replica, guarded by Set.mu.
type slot struct {
	state    replicaState
	group    *Replica            // INVARIANT: not nil exactly while running
	cause    error               // why it is waiting, rebuilding or stopped
	record   *metadata.GroupInfo // the latest that named this bookie
	recovery *recovery           // nil until it first fails
	removing bool                // a removal is under way; it changes the state only once the metadata has confirmed it
}

// recovery lets a removal cancel the goroutine that owns a failed replica, and wait for it.
type recovery struct {
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// ready reports whether the replica knows its leader and has caught up. One that has no log yet, needs an operator or waits
// for disk space does not hold up readiness.
func (s *slot) ready() bool {
	if s.state.recovers() {
		return fault.Judge(s.cause) == fault.AwaitSpace
	}
	g := s.group
	if g == nil || g.Raft.LastIndex() == 0 {
		return true
	}
	return g.Backfiller.Ready() && g.Leader() != "" && (!g.Leads() || g.IsReady()) && !g.behind()
}

func (set *Set) peek(id ledger.GroupID) slot {
	set.mu.RLock()
	defer set.mu.RUnlock()
	if s := set.slots[id]; s != nil {
		return *s
	}
	return slot{}
}

// Cause returns why a replica does not run, or nil.
func (set *Set) Cause(id ledger.GroupID) error { return set.peek(id).cause }

func (set *Set) slotLocked(id ledger.GroupID) *slot {
	if set.slots[id] == nil {
		set.slots[id] = &slot{}
	}
	return set.slots[id]
}

// mayRunLocked is false once a removal or the bookie's shutdown has taken the replica over.
func (set *Set) mayRunLocked(s *slot) bool { return !set.closed && s.state != leaving }

// startRecoveryLocked starts the goroutine that owns a failed replica until it runs again.
func (set *Set) startRecoveryLocked(s *slot, owner func(context.Context)) {
	if !set.mayRunLocked(s) {
		return
	}
	if s.recovery == nil {
		s.recovery = &recovery{}
		s.recovery.ctx, s.recovery.cancel = context.WithCancel(set.Ctx)
	}
	r := s.recovery
	r.wg.Add(1)
	set.wg.Go(func() {
		defer r.wg.Done()
		owner(r.ctx)
	})
}

// open tries once to open a replica. It returns the state that the caller has to recover it from, if any.
func (set *Set) open(id ledger.GroupID) replicaState {
	info := *set.peek(id).record
	g, err := openReplica(set.Ctx, set.deps, info, set.Failed)
	if err != nil {
		return set.handle(id, fault.Judge(err), err)
	}
	set.mu.Lock()
	s := set.slots[id]
	keep := set.mayRunLocked(s) && g.Health.OK()
	if keep {
		s.state, s.group, s.cause = running, g, nil
	}
	set.mu.Unlock()
	if !keep {
		err := g.Health.Err() // before closing adds an error of its own
		g.close(context.Background())
		if errors.Is(err, fault.ErrStopped) {
			return absent
		}
		return set.handle(id, fault.JudgeFinal(err), err)
	}
	set.Opened(g)
	set.deps.Metrics.Groups.Add(1)
	set.deps.Log.Info("replica of group is running", "group", id, "replicas", info.Replicas)
	return running
}

// Failed stops one replica, or the bookie if the fault is not the replica's own. Raft's goroutines call it.
func (set *Set) Failed(id ledger.GroupID, err error) { set.handle(id, fault.JudgeFinal(err), err) }

// handle records an error of a replica. One that was running gets an owner here; otherwise the goroutine that is opening it
// owns it, and recovers it from the state returned.
func (set *Set) handle(id ledger.GroupID, act fault.Action, err error) replicaState {
	next := waiting
	switch act {
	case fault.None:
		return absent
	case fault.Exit:
		set.fail(err)
		return absent
	case fault.Retry, fault.AwaitSpace:
		set.deps.Log.Warn("a replica cannot be opened yet; retrying", "group", id, "error", err)
	case fault.Restart:
		set.deps.Log.Warn("restarting a replica", "group", id, "reason", err)
	case fault.Rebuild:
		set.deps.Log.Error("replica of group stopped; other replicas, if it has any, serve on", "group", id, "error", err)
		next = rebuilding
	}
	set.mu.Lock()
	defer set.mu.Unlock()
	s := set.slotLocked(id)
	if !set.mayRunLocked(s) {
		return absent
	}
	if next == waiting {
		s.state, s.cause = waiting, err
	} else if s.state != stopped { // an operator sees it as stopped until it runs
		s.state, s.cause = rebuilding, cmp.Or(s.cause, err) // the first cause decides what a rebuild may trust
	}
	if g := s.group; g != nil {
		s.group = nil
		set.deps.Metrics.Groups.Add(-1)
		set.startRecoveryLocked(s, func(ctx context.Context) {
			if set.shutDown(ctx, g, err) {
				set.retry(ctx, id, set.recover(ctx, id, next))
			}
		})
	}
	return next
}

// shutDown closes a failed replica, and empties a log that contradicts an installed snapshot. It reports whether to go on.
func (set *Set) shutDown(ctx context.Context, g *Replica, cause error) bool {
	if errors.Is(cause, fault.ErrStateDiffers) { // first, or a restart of the bookie would use the wrong state
		if err := grouplog.MarkWrongState(g.Store.Group, true); err != nil {
			set.deps.Log.Warn("cannot mark a replica as diverged", "group", g.ID, "error", err)
		}
	}
	g.close(context.Background())
	if !errors.Is(cause, fault.ErrLogDiverged) {
		return true
	}
	for {
		switch err := g.Store.Clear(g.FSM.Logged()); {
		case err == nil:
			return true
		case !fault.Judge(err).Retryable():
			set.fail(err)
			return false
		case jobs.Pause(ctx, repair.RepairRetry) != nil:
			return false
		}
	}
}

func (set *Set) retry(ctx context.Context, id ledger.GroupID, from replicaState) {
	for from.recovers() && jobs.Pause(ctx, repair.RepairRetry) == nil {
		from = set.recover(ctx, id, from)
	}
}

func (set *Set) recover(ctx context.Context, id ledger.GroupID, from replicaState) replicaState {
	if from == rebuilding && !set.rebuild(ctx, id) {
		return stopped
	}
	return set.open(id)
}

// rebuild repairs a damaged replica and reports whether to open it. It gives up no data before another leader has sent a
// snapshot.
func (set *Set) rebuild(ctx context.Context, id ledger.GroupID) bool {
	cause := set.Cause(id)
	r := &repair.Rebuild{
		Opts: set.deps.Opts, Group: set.deps.Journal.Group(uint32(id)), Links: set.deps.Links,
		Metrics: set.deps.Metrics, Log: set.deps.Log,
		Info: *set.peek(id).record, StatusOf: set.Ask, FirstUnusedGroup: set.FirstUnusedGroup,
		Members:  func() []string { return set.peek(id).record.Members() },
		Diverged: errors.Is(cause, fault.ErrStateDiffers), ReadFailed: errors.Is(cause, vfs.ErrUnreadable),
	}
	err := r.Run(ctx)
	set.mu.Lock()
	s := set.slots[id]
	wanted := set.mayRunLocked(s)
	if wanted && s.state != stopped && errors.Is(err, fault.ErrNoOtherReplica) {
		s.state, s.cause = stopped, fmt.Errorf("%w: %w", fault.ErrNoOtherReplica, cause)
	}
	set.mu.Unlock()
	if err == nil || !wanted || ctx.Err() != nil {
		return err == nil && wanted
	}
	set.deps.Log.Error("a damaged replica cannot be repaired", "group", id, "error", err)
	// the read error may be transient
	return errors.Is(errors.Join(err, cause), vfs.ErrUnreadable) && jobs.Pause(ctx, readErrorRetry) == nil
}
