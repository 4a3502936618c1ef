package migration

import "errors"

// Errors that end a command of either kind of migration.
var (
	ErrBlocked = errors.New("the migration is blocked")
	ErrStalled = errors.New("the migration has made no progress")
	ErrNoMove  = errors.New("no migration is in progress")
)
