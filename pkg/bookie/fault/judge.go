package fault

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"geminga/pkg/journal"
	"geminga/pkg/vfs"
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

// Transient reports whether the same attempt may succeed later.
func (a Action) Transient() bool { return a == Retry || a == AwaitSpace }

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

// AsUnavailable makes that of an error of reading, unless it says what is there: damage, or nothing.
func AsUnavailable(err error) error {
	if err == nil || JudgeFinal(err) == Rebuild || isAny(err, journal.ErrNotFound, raft.ErrLogNotFound) {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrLogUnavailable, err)
}

// IsLost reports whether a record is damaged, or not here: its replica would fetch it from others.
func IsLost(err error) bool {
	return isAny(err, journal.ErrCorrupt, journal.ErrNotFound)
}

// BoltBusy reports whether the files of a replica of the metadata group are not to blame for an error: the disk is full, the process has too
// many files open, or another one has not let go of them yet.
func BoltBusy(err error) bool {
	return isAny(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, bolterrors.ErrTimeout)
}

// BoltNoSpace reports whether a write was refused because the disk, or a quota, is full. bbolt has then changed nothing: it writes what is
// new to pages that nothing refers to yet. A sync that fails is another matter, whatever its reason: what it leaves behind
// is not known.
func BoltNoSpace(err error) bool {
	var path *fs.PathError
	return errors.As(err, &path) && path.Op == "write" && (errors.Is(path.Err, syscall.ENOSPC) || errors.Is(path.Err, syscall.EDQUOT))
}
