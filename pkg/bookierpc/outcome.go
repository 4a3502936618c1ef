package bookierpc

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// Errors of calls.
var (
	// ErrWrongCluster says that the bookie belongs to another cluster than the client.
	ErrWrongCluster = errors.New("bookie belongs to another cluster")

	ErrNotSent  = errors.New("not sent")           // the request never left this process
	ErrProtocol = errors.New("protocol violation") // the answer does not fit the request
)

// Verdict is what an outcome means for a caller that may try again.
type Verdict uint8

// The verdicts.
const (
	Settled   Verdict = iota // final; a retry cannot change it
	NotDone                  // nothing was done; try again, perhaps elsewhere
	Maybe                    // may have been done; only a repeatable request may be tried again
	NotHere                  // nothing was done; this bookie is the wrong one
	Elsewhere                // a read: ask another replica
)

// Outcome is the meaning of a result code.
type Outcome struct {
	Err     error
	Verdict Verdict
}

// OutcomeOf is the one table between the protocol's codes and the errors of our packages.
//
//nolint:revive // a table has as many branches as lines
func OutcomeOf(code bookiepb.Code) Outcome {
	switch code {
	case bookiepb.Code_OK:
		return Outcome{nil, Settled}
	case bookiepb.Code_UNKNOWN:
		return Outcome{ledger.ErrUnknown, Maybe}
	case bookiepb.Code_NOT_LEADER:
		return Outcome{ledger.ErrNotLeader, NotHere}
	case bookiepb.Code_OVERLOADED:
		return Outcome{ledger.ErrOverloaded, NotDone}
	case bookiepb.Code_NO_GROUP:
		return Outcome{ledger.ErrNoGroup, NotHere}
	case bookiepb.Code_NOT_NEXT:
		return Outcome{ledger.ErrNotNext, Settled}
	case bookiepb.Code_FENCED:
		return Outcome{ledger.ErrFenced, Settled}
	case bookiepb.Code_CLOSED:
		return Outcome{ledger.ErrClosed, Settled}
	case bookiepb.Code_NO_LEDGER:
		return Outcome{ledger.ErrNoLedger, Settled}
	case bookiepb.Code_EXISTS:
		return Outcome{ledger.ErrExists, Settled}
	case bookiepb.Code_NO_ENTRY:
		return Outcome{ledger.ErrNoEntry, Settled}
	case bookiepb.Code_UNREADABLE:
		return Outcome{ledger.ErrUnreadable, Elsewhere}
	case bookiepb.Code_BEHIND:
		return Outcome{ledger.ErrBehind, Elsewhere}
	case bookiepb.Code_BAD_REQUEST:
		return Outcome{ledger.ErrBadCommand, Settled}
	case bookiepb.Code_BAD_VERSION:
		return Outcome{metadata.ErrBadVersion, Settled}
	case bookiepb.Code_READ_ONLY:
		return Outcome{ledger.ErrReadOnly, NotDone}
	case bookiepb.Code_WRONG_CLUSTER:
		return Outcome{ErrWrongCluster, NotHere}
	}
	return Outcome{ledger.ErrUnknown, Maybe} // a code of a later version
}

// TransportError wraps a gRPC error, with ErrNotSent if the bookie certainly did not process the request.
func TransportError(address string, err error) error {
	switch status.Code(err) {
	case codes.FailedPrecondition:
		return fmt.Errorf("%w: %w: %s: %w", ErrNotSent, ErrWrongCluster, address, err)
	case codes.Unimplemented:
		return fmt.Errorf("%w: %s: %w", ErrNotSent, address, err)
	}
	return fmt.Errorf("%s: %w", address, err)
}

// Describe converts a result to an error with the bookie's details, or nil.
func Describe(r bookiepb.PlainResult) error {
	err := OutcomeOf(r.Code).Err
	if err == nil {
		return nil
	}
	if r.Message == "" {
		return fmt.Errorf("%w: ledger %d, last entry %d, epoch %d", err, r.Ledger, r.Last, r.Epoch)
	}
	return fmt.Errorf("%w: ledger %d, last entry %d, epoch %d: %s", err, r.Ledger, r.Last, r.Epoch, r.Message)
}
