package schema

import "time"

// Request is a kind of call of the registry.
type Request string

// The kinds.
const (
	RequestGet    Request = "get"
	RequestList   Request = "list"
	RequestPut    Request = "put"
	RequestDelete Request = "delete"
	RequestCheck  Request = "check"
)

// Observer is told of each call when it ends, on the caller's goroutine.
type Observer func(id ID, request Request, began time.Time, err error)

// Observe sets the observer, before the registry is used.
func (r *Registry) Observe(o Observer) { r.observer = o }

func (r *Registry) ended(id ID, request Request, began time.Time, err *error) {
	if r.observer != nil {
		r.observer(id, request, began, *err)
	}
}
