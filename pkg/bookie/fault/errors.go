package fault

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// Reasons why a bookie refuses to start or stops. Compare with errors.Is; each is wrapped with what to do about it.
var (
	// ErrNotInitialized: the data directory holds no cluster.json.
	ErrNotInitialized = errors.New("data directory is not initialized")
	// ErrExistingState: Init found something in the data directory.
	ErrExistingState = errors.New("data directory is not empty")
	// ErrWrongCluster: the data directory, a peer or a caller belongs to another cluster.
	ErrWrongCluster = errors.New("wrong cluster")
	// ErrIdentity: the cluster knows this bookie id with another instance, so the disk was wiped or swapped.
	ErrIdentity = errors.New("bookie id is taken by another instance")
	// ErrDamaged: a replica's log cannot be read or has lost what it acknowledged. Only that replica stops.
	ErrDamaged = errors.New("replica damaged")
	// ErrStalled: a leader took appends and applied none of them for too long.
	ErrStalled = errors.New("leader applies nothing")
	// ErrStore: a write to stable storage failed or did not return in time. The process must not go on.
	ErrStore = errors.New("stable storage failed")
)

// ErrUnavailable is the answer of a link without a usable connection.
var ErrUnavailable = errors.New("peer unavailable")

// ErrUnknownPeer says that a peer is not registered, or not yet.
var ErrUnknownPeer = errors.New("unknown bookie")

// ErrStopped is the answer of a group that has stopped.
var ErrStopped = errors.New("group stopped")

// ErrLogUnavailable says that the log cannot be read for the moment, and so it is not known what of it may go.
var ErrLogUnavailable = errors.New("the log cannot be read now")

// ErrLogDiverged is why a member restarts: see raftnode.HealLog.
var ErrLogDiverged = errors.New("the log disagrees with a snapshot that the leader sent; starting again mends it")

// ErrConfigNotStored says that raft goes by a configuration that is not in its log.
var ErrConfigNotStored = errors.New("a change of the group's replicas could not be written; starting again takes it back")

// ErrStateDiffers says that a replica's state is not what the majority has come to from the same log. Neither it nor its entries can be
// trusted.
var ErrStateDiffers = fmt.Errorf("%w: its state is not that of the majority", ErrDamaged)

// ErrNoOtherReplica says that a group has no other replica that could help a damaged one.
var ErrNoOtherReplica = errors.New("there is no other replica (\"bookied salvage\" says what can be saved when the bookie is stopped)")

// ErrClosed is the reason when a bookie closes before what was asked for came true.
var ErrClosed = errors.New("bookie is closed")

// CatchPanic makes an error of the panics and the faults with which bbolt answers to a damaged file, and raft to a damaged log.
func CatchPanic(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
	}()
	return f()
}
