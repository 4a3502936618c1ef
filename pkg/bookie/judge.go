package bookie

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

// action is what a bookie does about an error of a replica.
type action uint8

// The actions.
const (
	actNone       action = iota // there is no error
	actRetry                    // nothing is broken: the log cannot be read for the moment, or too many files are open
	actAwaitSpace               // nothing is broken: try again when the disk has room
	actRestart                  // close the replica and open it again
	actRebuild                  // only this replica is damaged: rebuild it
	actExit                     // end the process
)

// transient reports whether the same attempt may succeed later.
func (a action) transient() bool { return a == actRetry || a == actAwaitSpace }

// judge decides on the error of an attempt that can be repeated, such as opening a replica.
func judge(err error) action {
	switch {
	case isAny(err, errUnread, vfs.ErrTooManyOpen):
		return actRetry
	case isAny(err, journal.ErrNoSpace, vfs.ErrNoSpace):
		return actAwaitSpace
	}
	return judgeFinal(err)
}

// judgeFinal decides on an error that waiting does not cure, such as one that has stopped a running replica. A sync that
// failed ends the process even if the cause was a full disk.
func judgeFinal(err error) action {
	switch {
	case err == nil:
		return actNone
	case isAny(err, errDiverged, errUnwritten):
		return actRestart
	case isAny(err, ErrDamaged, journal.ErrCorrupt):
		return actRebuild
	}
	return actExit
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// unread makes that of an error of reading, unless it says what is there: damage, or nothing.
func unread(err error) error {
	if err == nil || judgeFinal(err) == actRebuild || isAny(err, journal.ErrNotFound, raft.ErrLogNotFound) {
		return nil
	}
	return fmt.Errorf("%w: %w", errUnread, err)
}

// isLost says whether a record is damaged, or not here: its replica would fetch it from others.
func isLost(err error) bool {
	return isAny(err, journal.ErrCorrupt, journal.ErrNotFound)
}

// opensLater says whether the files of a replica of the metadata group are not to blame for an error: the disk is full, the process has too
// many files open, or another one has not let go of them yet.
func opensLater(err error) bool {
	return isAny(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, bolterrors.ErrTimeout)
}

// foundNoSpace says whether a write was refused because the disk, or a quota, is full. bbolt has then changed nothing: it writes what is
// new to pages that nothing refers to yet. A sync that fails is another matter, whatever its reason: what it leaves behind
// is not known.
func foundNoSpace(err error) bool {
	var path *fs.PathError
	return errors.As(err, &path) && path.Op == "write" && (errors.Is(path.Err, syscall.ENOSPC) || errors.Is(path.Err, syscall.EDQUOT))
}
