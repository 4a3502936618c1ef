package logerror

import (
	"errors"
	"fmt"
	"time"

	"geminga/pkg/storage/ledger"
)

var (
	// ErrLost says that a newer owner has taken the topic: nothing more will complete here.
	ErrLost = errors.New("managed ledger taken by a newer owner")
	// ErrClosed says that the managed ledger or cursor was closed, or its topic deleted, before the operation was done.
	ErrClosed = errors.New("managed ledger closed")
	// ErrBadPosition says that a position lies beyond the last confirmed entry.
	ErrBadPosition = errors.New("position beyond the last confirmed entry")
	// ErrBusy says that a cursor already has a Read outstanding.
	ErrBusy = errors.New("cursor is reading already")
	// ErrCorrupt says that a metadata record or a cursor's state does not decode.
	ErrCorrupt = errors.New("managed ledger record corrupt")
	// ErrCursorExists says that a cursor of that name is open already.
	ErrCursorExists = errors.New("cursor is open already")
	// ErrTooManyBatches says that a cursor has reached its limit of partly acknowledged batches.
	ErrTooManyBatches = errors.New("too many partly acknowledged batches")

	// ErrConflict says that a compare-and-set failed because somebody else has written the key.
	ErrConflict = errors.New("record changed by another owner")
	// ErrBadResponse says that a bookie has answered a read with other entries.
	ErrBadResponse = errors.New("answer holds entries that were not asked for")
)

// LostIfConflict turns ErrConflict into ErrLost, because only a newer owner writes the keys of a log.
func LostIfConflict(err error) error {
	if errors.Is(err, ErrConflict) {
		return fmt.Errorf("%w: %w", ErrLost, err)
	}
	return err
}

// Timeout is the error of an opening that has timed out. lastErr is nil if its last attempt got no answer.
func Timeout(limit time.Duration, lastErr error) error {
	if lastErr == nil {
		return fmt.Errorf("no answer within %s: %w", limit, ledger.ErrUnknown)
	}
	return fmt.Errorf("tried for %s: %w: %w", limit, ledger.ErrUnknown, lastErr)
}
