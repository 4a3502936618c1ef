package adminclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Errors that are no refusals.
var (
	ErrUnreachable = errors.New("no answer")
	ErrDowngrade   = errors.New("the broker redirects from https to http")
	ErrBadAnswer   = errors.New("the answer is not that of Pulsar's admin REST")
)

// Error is a broker's refusal.
type Error struct {
	Status int
	Reason string

	retryAfter time.Duration
}

func (e *Error) Error() string { return e.Reason }

// StatusOf returns the HTTP status of a refusal, and 0 for any other error.
func StatusOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	return 0
}

// IsNotFound reports whether the broker has answered that something does not exist.
func IsNotFound(err error) bool { return StatusOf(err) == http.StatusNotFound }

// refusal reads an error's body. Pulsar and proxies answer some with a page of HTML.
func refusal(resp *http.Response, body []byte) *Error {
	var answer struct{ Reason, Message string }
	_ = json.Unmarshal(body, &answer)
	text := strings.TrimSpace(string(body))
	switch {
	case answer.Reason != "":
		text = answer.Reason
	case answer.Message != "":
		text = answer.Message
	case text == "" || text[0] == '<':
		text = fmt.Sprintf("%d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	text, _, _ = strings.Cut(text, "\nStacktrace:")
	seconds, _ := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16) // a date counts as none
	return &Error{resp.StatusCode, fmt.Sprintf("%.2000s", strings.TrimSpace(text)), time.Duration(seconds) * time.Second}
}
