package fault

import (
	"errors"

	"github.com/hashicorp/raft"

	"geminga/pkg/journal"
	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// CodeOf maps an error to its code on the wire. Order matters: a command with a wrong checksum is both malformed and
// unreadable, and its sender must see the permanent refusal.
func CodeOf(err error) bookiepb.Code {
	switch {
	case err == nil:
		return bookiepb.Code_OK
	case errors.Is(err, ledger.ErrNotNext):
		return bookiepb.Code_NOT_NEXT
	case errors.Is(err, ledger.ErrFenced):
		return bookiepb.Code_FENCED
	case errors.Is(err, ledger.ErrClosed):
		return bookiepb.Code_CLOSED
	case errors.Is(err, ledger.ErrNoLedger):
		return bookiepb.Code_NO_LEDGER
	case errors.Is(err, ledger.ErrExists):
		return bookiepb.Code_EXISTS
	}
	return codeOfService(err)
}

// codeOfService maps the errors that do not come from the ledger machine.
func codeOfService(err error) bookiepb.Code {
	switch {
	case errors.Is(err, ledger.ErrBadCommand), errors.Is(err, metadata.ErrBadTxn), errors.Is(err, metadata.ErrTooLarge):
		return bookiepb.Code_BAD_REQUEST
	case errors.Is(err, ledger.ErrNoEntry):
		return bookiepb.Code_NO_ENTRY
	case errors.Is(err, ledger.ErrUnreadable):
		return bookiepb.Code_UNREADABLE
	case errors.Is(err, ledger.ErrBehind):
		return bookiepb.Code_BEHIND
	case errors.Is(err, ledger.ErrNotLeader):
		return bookiepb.Code_NOT_LEADER
	case errors.Is(err, ledger.ErrNoGroup):
		return bookiepb.Code_NO_GROUP
	case errors.Is(err, ledger.ErrOverloaded):
		return bookiepb.Code_OVERLOADED
	case errors.Is(err, ledger.ErrReadOnly), errors.Is(err, ledger.ErrShutdown):
		return bookiepb.Code_READ_ONLY
	case errors.Is(err, metadata.ErrBadVersion):
		return bookiepb.Code_BAD_VERSION
	}
	return bookiepb.Code_UNKNOWN
}

// Failure is the result for an error that carries no ledger state. Last is NoEntry, since 0 is a valid entry.
func Failure(err error, leader string) *bookiepb.Result {
	return &bookiepb.Result{Code: CodeOf(err), Last: int64(ledger.NoEntry), Leader: leader, Message: err.Error()}
}

// Terminal reports whether a code ends an append stream.
func Terminal(c bookiepb.Code) bool {
	return c == bookiepb.Code_NOT_LEADER || c == bookiepb.Code_NO_GROUP || c == bookiepb.Code_BAD_REQUEST
}

// OKResult is the result of a successful call that concerns no ledger.
func OKResult() *bookiepb.Result { return &bookiepb.Result{Last: int64(ledger.NoEntry)} }

// Outcome translates raft's error. The outcome is unknown unless raft certainly did not replicate the proposal.
func Outcome(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ledger.ErrNotLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ledger.ErrOverloaded
	case errors.Is(err, ledger.ErrReadOnly), // refused by the proposer
		errors.Is(err, journal.ErrNoSpace): // a leader sends only what it has stored
		return ledger.ErrReadOnly
	}
	return ledger.ErrUnknown
}
