package auth

import "errors"

// Errors that callers tell apart.
var (
	ErrNoCredentials = errors.New("no credentials of a method that this broker accepts")
	ErrExpired       = errors.New("the credentials have expired")
	ErrInvalidRoles  = errors.New("invalid roles")
	// ErrUnavailable is no verdict: the same credentials may be accepted later.
	ErrUnavailable = errors.New("the credentials cannot be checked now")
)

var (
	errNoRole      = errors.New("the credentials name no role")
	errRoleChanged = errors.New("the new credentials are those of another role")
)
