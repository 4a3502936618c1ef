package sharedlog

import (
	"geminga/pkg/storage/ledger"
)

// Bookies is what a managed ledger needs from the storage. All methods may be called from any goroutine and return at
// once; every done is called exactly once, on another goroutine, never inline. Implementations retry what can be retried;
// an outcome that stays unknown is ledger.ErrUnknown.
type Bookies interface {
	// Create makes an empty ledger with a fresh id in a healthy group. It uses the group avoid (0: none) only if
	// there is no other.
	Create(epoch ledger.Epoch, avoid ledger.GroupID, done func(ledger.Ref, error))
	// Append queues entries [first, first+len(entries)) after earlier appends to ref, and reports progress to w. It
	// retains the payloads for as long as it needs them; the caller keeps the slice.
	Append(ref ledger.Ref, epoch ledger.Epoch, first ledger.EntryID, entries []ledger.Payload, w ledger.Waiter)
	// Abandon drops queued and unanswered appends of ref: their waiters get no further calls, except those that
	// have already begun.
	Abandon(ref ledger.Ref)
	// Fence raises the epoch and returns the last entry and the size.
	Fence(ref ledger.Ref, epoch ledger.Epoch, done func(ledger.Extent, error))
	// Close fixes the ledger's last entry. It retries until it gets an answer or is shut down.
	Close(ref ledger.Ref, last ledger.EntryID, done func(error))
	// Delete removes the ledger. It succeeds if the ledger does not exist.
	Delete(ref ledger.Ref, done func(error))
	// Read returns entries from first on: at least one, at most max, none beyond confirmed. Their payloads belong to
	// the receiver, who releases them.
	Read(ref ledger.Ref, first, confirmed ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error))
}
