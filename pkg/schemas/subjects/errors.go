package subjects

import "errors"

// The registry wraps these with the cause.
var (
	ErrNoSubject      = errors.New("subject not found")
	ErrNoVersion      = errors.New("version not found")
	ErrNoSchema       = errors.New("schema not found")
	ErrSubjectDeleted = errors.New("the subject is soft-deleted; permanent=true deletes it for good")
	ErrSubjectLive    = errors.New("the subject must be soft-deleted first")
	ErrVersionDeleted = errors.New("the version is soft-deleted; permanent=true deletes it for good")
	ErrVersionLive    = errors.New("the version must be soft-deleted first")
	ErrIncompatible   = errors.New("the schema is incompatible with an earlier schema")
	ErrInvalid        = errors.New("invalid schema")
	ErrBadVersion     = errors.New("invalid version")
	ErrBadLevel       = errors.New("invalid compatibility level")
	ErrBadMode        = errors.New("invalid mode")
	ErrBadSubject     = errors.New("invalid subject")
	ErrNotPermitted   = errors.New("operation not permitted")
	ErrReferenced     = errors.New("another schema refers to it")
	ErrFull           = errors.New("the registry is full")
	ErrUnreadable     = errors.New("a record of the registry is damaged, or of a newer format")
)
