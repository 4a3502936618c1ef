package fault

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/vfs"
)

// Action is what a bookie does about an error of a replica.
type Action uint8

// The actions.
const (
	None       Action = iota // there is no error
	Retry                    // nothing is broken: the log cannot be read for the moment, or too many files are open
	AwaitSpace               // nothing is broken: try again when the disk has room
	Restart                  // close the replica and open it again
	Rebuild                  // only this replica is damaged: rebuild it
	Exit                     // end the process
)

// Retryable reports whether the same attempt may succeed later.
func (a Action) Retryable() bool { return a == Retry || a == AwaitSpace }

// Judge decides on the error of an attempt that can be repeated, such as opening a replica.
func Judge(err error) Action {
	switch {
	case isAny(err, ErrLogUnavailable, vfs.ErrTooManyOpen):
		return Retry
	case isAny(err, journal.ErrNoSpace, vfs.ErrNoSpace):
		return AwaitSpace
	}
	return JudgeFinal(err)
}

// JudgeFinal decides on an error that waiting does not cure, such as one that has stopped a running replica. A sync that
// failed ends the process even if the cause was a full disk.
func JudgeFinal(err error) Action {
	switch {
	case err == nil:
		return None
	case isAny(err, ErrLogDiverged, ErrConfigNotStored):
		return Restart
	case isAny(err, ErrDamaged, journal.ErrCorrupt):
		return Rebuild
	}
	return Exit
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// AsUnavailable wraps a transient read error in ErrLogUnavailable. It returns nil for "damaged" and "not found".
func AsUnavailable(err error) error {
	if err == nil || JudgeFinal(err) == Rebuild || isAny(err, journal.ErrNotFound, raft.ErrLogNotFound) {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrLogUnavailable, err)
}

// IsLost reports whether a record is damaged or missing, and so must be fetched from a peer.
func IsLost(err error) bool {
	return isAny(err, journal.ErrCorrupt, journal.ErrNotFound)
}

// BoltBusy reports whether an error of bbolt is transient: a full disk, too many open files, or a locked file.
func BoltBusy(err error) bool {
	return isAny(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, bolterrors.ErrTimeout)
}

// BoltNoSpace reports whether a write met a full disk or quota. bbolt copies on write, so its file is intact. That does not
// hold for a failed sync.
func BoltNoSpace(err error) bool {
	var path *fs.PathError
	return errors.As(err, &path) && path.Op == "write" &&
		(errors.Is(path.Err, syscall.ENOSPC) || errors.Is(path.Err, syscall.EDQUOT))
}
