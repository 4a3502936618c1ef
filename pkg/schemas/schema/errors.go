package schema

import (
	"errors"

	"geminga/pkg/storage/metastore"
)

// The registry wraps these with the cause: compare with errors.Is.
var (
	// ErrNotFound: the topic has no schema, or not this version.
	ErrNotFound = errors.New("schema not found")
	// ErrIncompatible: the strategy does not allow the schema beside the topic's versions.
	ErrIncompatible = errors.New("incompatible schema")
	// ErrInvalid: the schema is malformed or past a limit.
	ErrInvalid = errors.New("invalid schema")
	// ErrUnavailable: the metadata did not answer in time. A change may have been made; the call may be repeated.
	ErrUnavailable = metastore.NewRetryableLocally("schema registry unavailable")
)

var (
	errDamaged = errors.New("unreadable schema record")
	// errHeadMoved and errUncertain make withHead read the head again.
	errHeadMoved = errors.New("the schema was changed meanwhile")
	errUncertain = errors.New("the outcome of a commit is unknown")
)
