package schemaregistry

import (
	"errors"

	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/security/origin"
	"geminga/pkg/storage/metadata"
)

var (
	errBadRequest      = errors.New("bad request")
	errUnauthenticated = errors.New("authentication required")
	errNoRoute         = errors.New("no such path")
	errMethod          = errors.New("method not allowed")
	errTooLarge        = errors.New("the request is too large")
	errNoLevel         = errors.New("the subject has no compatibility level of its own")
	errNoMode          = errors.New("the subject has no mode of its own")
)

const codeUnavailable = 50301

var codeTable = []struct {
	err  error
	code int
}{
	{auth.ErrUnavailable, codeUnavailable},
	{errBadRequest, 400},
	{errUnauthenticated, 40101},
	{authz.ErrDenied, 40301},
	{origin.ErrForeign, 40301},
	{errNoRoute, 404},
	{errMethod, 405},
	{errTooLarge, 413},
	{subjects.ErrNoSubject, 40401},
	{subjects.ErrNoVersion, 40402},
	{subjects.ErrNoSchema, 40403},
	{subjects.ErrSubjectDeleted, 40404},
	{subjects.ErrSubjectLive, 40405},
	{subjects.ErrVersionDeleted, 40406},
	{subjects.ErrVersionLive, 40407},
	{errNoLevel, 40408},
	{errNoMode, 40409},
	{subjects.ErrIncompatible, 40901},
	{schema.ErrIncompatible, 40901},
	{subjects.ErrInvalid, 42201},
	{schema.ErrInvalid, 42201},
	{metadata.ErrTooLarge, 42201},
	{subjects.ErrBadVersion, 42202},
	{subjects.ErrBadLevel, 42203},
	{subjects.ErrBadMode, 42204},
	{subjects.ErrNotPermitted, 42205},
	{subjects.ErrFull, 42205},
	{subjects.ErrReferenced, 42206},
	{subjects.ErrBadSubject, 42208},
	{subjects.ErrUnreadable, 50001},
}

type failure struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

// failureOf takes an error that it does not know for a retryable one, as those of the metadata are.
func failureOf(err error) failure {
	for _, row := range codeTable {
		if errors.Is(err, row.err) {
			return failure{row.code, err.Error()}
		}
	}
	return failure{codeUnavailable, err.Error()}
}

func (f failure) status() int {
	if f.Code < 1000 {
		return f.Code
	}
	return f.Code / 100
}
