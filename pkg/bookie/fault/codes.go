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
	if err == nil {
		return bookiepb.Code_OK
	}
	for _, row := range codeTable {
		if errors.Is(err, row.err) {
			return row.code
		}
	}
	return bookiepb.Code_UNKNOWN
}

var codeTable = []struct {
	err  error
	code bookiepb.Code
}{
	{ledger.ErrNotNext, bookiepb.Code_NOT_NEXT},
	{ledger.ErrFenced, bookiepb.Code_FENCED},
	{ledger.ErrClosed, bookiepb.Code_CLOSED},
	{ledger.ErrNoLedger, bookiepb.Code_NO_LEDGER},
	{ledger.ErrExists, bookiepb.Code_EXISTS},
	{ledger.ErrBadCommand, bookiepb.Code_BAD_REQUEST},
	{metadata.ErrBadTxn, bookiepb.Code_BAD_REQUEST},
	{metadata.ErrTooLarge, bookiepb.Code_BAD_REQUEST},
	{ledger.ErrNoEntry, bookiepb.Code_NO_ENTRY},
	{ledger.ErrUnreadable, bookiepb.Code_UNREADABLE},
	{ledger.ErrBehind, bookiepb.Code_BEHIND},
	{ledger.ErrNotLeader, bookiepb.Code_NOT_LEADER},
	{ledger.ErrNoGroup, bookiepb.Code_NO_GROUP},
	{ledger.ErrOverloaded, bookiepb.Code_OVERLOADED},
	{ledger.ErrReadOnly, bookiepb.Code_READ_ONLY},
	{ledger.ErrShutdown, bookiepb.Code_READ_ONLY},
	{metadata.ErrBadVersion, bookiepb.Code_BAD_VERSION},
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
