package client

import (
	"errors"
	"slices"

	"geminga/rpc/pulsarpb"
)

// Errors that callers tell apart. The details are wrapped around them.
var (
	ErrClosed      = errors.New("closed")
	ErrTimeout     = errors.New("timed out")
	ErrUnreachable = errors.New("no broker is reachable")
	ErrTooLarge    = errors.New("the message is too large")
	ErrNoSchema    = errors.New("no such schema")
	ErrDamaged     = errors.New("an entry cannot be read")
	ErrBadOption   = errors.New("invalid option")
)

// errDisconnected marks a retryable error.
var errDisconnected = errors.New("not connected")

// ServerError is a refusal by a broker.
type ServerError struct {
	Code    pulsarpb.ServerError
	Message string
}

func (e *ServerError) Error() string { return e.Code.String() + ": " + e.Message }

// HasCode reports whether err is a refusal with one of the codes.
func HasCode(err error, codes ...pulsarpb.ServerError) bool {
	e, ok := errors.AsType[*ServerError](err)
	return ok && slices.Contains(codes, e.Code)
}

// passing reports whether a first attempt is worth repeating.
func passing(err error) bool {
	if errors.Is(err, ErrUnreachable) {
		return false
	}
	return errors.Is(err, errDisconnected) ||
		HasCode(err, pulsarpb.ServerError_ServiceNotReady, pulsarpb.ServerError_TooManyRequests,
			pulsarpb.ServerError_MetadataError, pulsarpb.ServerError_PersistenceError, pulsarpb.ServerError_UnknownError)
}

// passingOnReconnect is more patient: the cluster may be restarting, and a broker may still count the old connection.
func passingOnReconnect(err error) bool {
	return passing(err) || errors.Is(err, ErrUnreachable) || errors.Is(err, ErrTimeout) ||
		HasCode(err, pulsarpb.ServerError_ProducerBusy, pulsarpb.ServerError_ConsumerBusy, pulsarpb.ServerError_ConsumerAssignError,
			pulsarpb.ServerError_ProducerBlockedQuotaExceededError, pulsarpb.ServerError_ProducerBlockedQuotaExceededException)
}
