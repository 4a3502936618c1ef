package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/mend"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
	"geminga/pkg/vfs"
)

// replicaState is where a replica is in its life on this bookie.
//
//	absent ──▶ running ◀──▶ waiting
//	  ▲           ▲
//	  │           └───────▶ rebuilding ──no other replica──▶ stopped
//	leaving ◀── any state, when the group's record no longer names this bookie
//
// One goroutine at a time owns a replica that does not run: the one that follows the records while it is absent, its
// recovery while it is waiting, rebuilding or stopped, and its removal, which first ends the recovery, while it is leaving.
type replicaState uint8

const (
	absent replicaState = iota
	running
	waiting    // to be opened again as it is
	rebuilding // damaged: it is rebuilt from the journal or from its leader
	stopped    // damaged, and no other replica can help: an operator has to
	leaving    // its data is being removed; nothing opens or rebuilds it
)

func (s replicaState) recovers() bool { return s == waiting || s == rebuilding }

// unreadRetry is how long a stopped replica whose disk does not read waits before it is opened again.
const unreadRetry = 10 * time.Second

// slot is all that is known of one replica. The lock of the set guards it.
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

// ready reports whether the replica knows its leader and has caught up. Nobody waits for one that has no log yet, needs
// an operator, or needs room on a full disk.
func (s *slot) ready() bool {
	if s.state.recovers() {
		return fault.Judge(s.cause) == fault.AwaitSpace
	}
	g := s.group
	if g == nil || g.Raft.LastIndex() == 0 {
		return true
	}
	return g.Filler.Serves() && g.Leader() != "" && (!g.Leads() || g.IsReady()) && !g.behind()
}

// peek returns a copy of a slot.
func (gs *Set) peek(id ledger.GroupID) slot {
	gs.mu.RLock()
	defer gs.mu.RUnlock()
	if s := gs.slots[id]; s != nil {
		return *s
	}
	return slot{}
}

// Cause returns why a replica does not run, or nil.
func (gs *Set) Cause(id ledger.GroupID) error { return gs.peek(id).cause }

func (gs *Set) slotLocked(id ledger.GroupID) *slot {
	if gs.slots[id] == nil {
		gs.slots[id] = &slot{}
	}
	return gs.slots[id]
}

// mayRunLocked is false once a removal or the bookie's shutdown has taken the replica over.
func (gs *Set) mayRunLocked(s *slot) bool { return !gs.closed && s.state != leaving }

// ownLocked starts the goroutine that owns a failed replica until it runs again.
func (gs *Set) ownLocked(s *slot, owner func(context.Context)) {
	if !gs.mayRunLocked(s) {
		return
	}
	if s.recovery == nil {
		s.recovery = &recovery{}
		s.recovery.ctx, s.recovery.cancel = context.WithCancel(gs.Ctx)
	}
	r := s.recovery
	r.wg.Add(1)
	gs.wg.Go(func() {
		defer r.wg.Done()
		owner(r.ctx)
	})
}

// open tries once to open a replica. It returns the state that the caller has to recover it from, if any.
func (gs *Set) open(id ledger.GroupID) replicaState {
	info := *gs.peek(id).record
	g, err := openGroup(gs.deps, info)
	if err != nil {
		return gs.handle(id, fault.Judge(err), err)
	}
	gs.mu.Lock()
	s := gs.slots[id]
	keep := gs.mayRunLocked(s) && g.Health.OK()
	if keep {
		s.state, s.group, s.cause = running, g, nil
	}
	gs.mu.Unlock()
	if !keep {
		err := g.Health.Err() // before closing adds an error of its own
		g.close(context.Background())
		return gs.handle(id, fault.JudgeFinal(err), err)
	}
	gs.Opened(g)
	gs.deps.Metrics.Opened(1)
	gs.deps.Log.Info("replica of group is running", "group", id, "replicas", info.Replicas)
	return running
}

// Failed stops one replica, or the bookie if the fault is not the replica's own. Raft's goroutines call it.
func (gs *Set) Failed(id ledger.GroupID, err error) { gs.handle(id, fault.JudgeFinal(err), err) }

// handle records an error of a replica. One that was running gets an owner here; otherwise the goroutine that is opening it
// owns it, and recovers it from the state returned.
func (gs *Set) handle(id ledger.GroupID, act fault.Action, err error) replicaState {
	next := waiting
	switch act {
	case fault.None:
		return absent
	case fault.Exit:
		gs.fail(err)
		return absent
	case fault.Retry, fault.AwaitSpace:
		gs.deps.Log.Warn("a replica cannot be opened yet; it is tried again", "group", id, "error", err)
	case fault.Restart:
		gs.deps.Log.Warn("replica of group starts again", "group", id, "reason", err)
	case fault.Rebuild:
		gs.deps.Log.Error("replica of group stopped; other replicas, if it has any, serve on", "group", id, "error", err)
		next = rebuilding
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	s := gs.slotLocked(id)
	if !gs.mayRunLocked(s) {
		return absent
	}
	if next == waiting {
		s.state, s.cause = waiting, err
	} else if s.state != stopped { // an operator sees it as stopped until it runs
		s.state, s.cause = rebuilding, cmp.Or(s.cause, err) // the first cause decides what a rebuild may trust
	}
	if g := s.group; g != nil {
		s.group = nil
		gs.deps.Metrics.Opened(-1)
		gs.ownLocked(s, func(ctx context.Context) {
			if gs.shutDown(ctx, g, err) {
				gs.retry(ctx, id, gs.recover(ctx, id, next))
			}
		})
	}
	return next
}

// shutDown closes a failed replica, and empties a log that contradicts an installed snapshot. It reports whether to go on.
func (gs *Set) shutDown(ctx context.Context, g *Replica, cause error) bool {
	if errors.Is(cause, fault.ErrStateDiffers) { // first, or a restart of the bookie would use the wrong state
		if err := grouplog.MarkWrongState(g.Store.Group, true); err != nil {
			gs.deps.Log.Warn("it cannot be written down that a replica is wrong", "group", g.ID, "error", err)
		}
	}
	g.close(context.Background())
	if !errors.Is(cause, fault.ErrLogDiverged) {
		return true
	}
	for {
		switch err := g.Store.Clear(g.FSM.Logged.Load()); {
		case err == nil:
			return true
		case !fault.Judge(err).Transient():
			gs.fail(err)
			return false
		case lifetime.Pause(ctx, mend.RepairRetry) != nil:
			return false
		}
	}
}

// retry recovers a replica until it runs or there is nothing left to try.
func (gs *Set) retry(ctx context.Context, id ledger.GroupID, from replicaState) {
	for from.recovers() && lifetime.Pause(ctx, mend.RepairRetry) == nil {
		from = gs.recover(ctx, id, from)
	}
}

func (gs *Set) recover(ctx context.Context, id ledger.GroupID, from replicaState) replicaState {
	if from == rebuilding && !gs.rebuild(ctx, id) {
		return stopped
	}
	return gs.open(id)
}

// rebuild repairs a damaged replica and reports whether to open it. It gives up no data before another leader has sent a snapshot.
func (gs *Set) rebuild(ctx context.Context, id ledger.GroupID) bool {
	cause := gs.Cause(id)
	r := &mend.Rebuild{
		Opts: gs.deps.Opts, Journal: gs.deps.Journal, Links: gs.deps.Links, Metrics: gs.deps.Metrics, Log: gs.deps.Log,
		Info: *gs.peek(id).record, Ask: gs.Ask, FirstUnusedGroup: gs.FirstUnusedGroup,
		Members:  func() []string { return gs.peek(id).record.Members() },
		Differed: errors.Is(cause, fault.ErrStateDiffers), Unread: errors.Is(cause, vfs.ErrUnreadable),
	}
	err := r.Run(ctx)
	gs.mu.Lock()
	s := gs.slots[id]
	wanted := gs.mayRunLocked(s)
	if wanted && s.state != stopped && errors.Is(err, fault.ErrNoOtherReplica) {
		s.state, s.cause = stopped, fmt.Errorf("%w: %w", fault.ErrNoOtherReplica, cause)
	}
	gs.mu.Unlock()
	if err == nil || !wanted || ctx.Err() != nil {
		return err == nil && wanted
	}
	gs.deps.Log.Error("a damaged replica cannot be repaired", "group", id, "error", err)
	return errors.Is(errors.Join(err, cause), vfs.ErrUnreadable) && lifetime.Pause(ctx, unreadRetry) == nil // the disk may read again
}
