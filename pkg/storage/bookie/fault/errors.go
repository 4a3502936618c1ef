package fault

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// Reasons why a bookie does not start, or stops.
var (
	ErrNotInitialized = errors.New("data directory is not initialized")
	ErrExistingState  = errors.New("data directory is not empty")
	ErrWrongCluster   = errors.New("wrong cluster")
	// ErrIdentity: the cluster knows this bookie id with another instance, so the disk was wiped or swapped.
	ErrIdentity = errors.New("bookie id is taken by another instance")
	// ErrDamaged: a replica's log cannot be read or has lost what it acknowledged. Only that replica stops.
	ErrDamaged = errors.New("replica damaged")
	ErrStalled = errors.New("leader applies nothing")
	// ErrStore: a write to stable storage failed or did not return in time. The process must not go on.
	ErrStore = errors.New("stable storage failed")
)

// ErrUnavailable means that there is no connection to a peer.
var ErrUnavailable = errors.New("peer unavailable")

// ErrUnknownPeer means that a peer is not registered.
var ErrUnknownPeer = errors.New("unknown bookie")

// ErrStopped is the answer of a group that has stopped.
var ErrStopped = errors.New("group stopped")

// ErrLogUnavailable is a transient read error. Nothing may be deleted from the log while it lasts.
var ErrLogUnavailable = errors.New("the log cannot be read now")

// ErrLogDiverged restarts a replica: see raftnode.HealLog.
var ErrLogDiverged = errors.New("the log disagrees with a snapshot that the leader sent; restarting the replica repairs it")

// ErrConfigNotStored means that raft uses a configuration that is not in its log.
var ErrConfigNotStored = errors.New("a change of the group's replicas could not be written; restarting the replica rolls it back")

// ErrStateDiffers means that a replica has diverged from the majority. Its entries cannot be trusted either.
var ErrStateDiffers = fmt.Errorf("%w: its state is not that of the majority", ErrDamaged)

// ErrNoOtherReplica means that a damaged replica has no peer to rebuild from.
var ErrNoOtherReplica = errors.New(
	"there is no other replica (\"bookied salvage\" says what can be saved when the bookie is stopped)")

// ErrClosed ends the calls that are waiting when the bookie closes.
var ErrClosed = errors.New("bookie is closed")

// CatchPanic returns ErrDamaged if f panics or faults, as bbolt and raft do on damaged files.
func CatchPanic(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
	}()
	return f()
}
