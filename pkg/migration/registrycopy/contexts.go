package registrycopy

import (
	"context"
	"slices"
	"strings"
)

// A context is a separate set of subjects with ids of its own. ":.test:orders" is the subject orders in the context .test.

const defaultContext = ":.:"

// contextOf returns the prefix with both colons, or "" for the default context.
func contextOf(subject string) string {
	name, _, qualified := strings.Cut(strings.TrimPrefix(subject, ":."), ":")
	if !qualified || name == "" || !strings.HasPrefix(subject, ":.") {
		return ""
	}
	return ":." + name + ":"
}

// contextID names a schema in a whole registry.
type contextID struct {
	context string
	id      int
}

func (v version) contextID() contextID { return contextID{contextOf(v.Subject), v.ID} }

// resolve returns the version that one of v's references names. A subject without a context is in that of v.
func (v version) resolve(r reference) key {
	if !strings.HasPrefix(r.Subject, ":.") {
		r.Subject = contextOf(v.Subject) + r.Subject
	}
	return key{strings.TrimPrefix(r.Subject, defaultContext), r.Version}
}

// allContexts returns the query parameter that lists the subjects of all contexts. It is empty if the registry has only the default
// one, because a registry that knows no contexts would take the parameter as an ordinary prefix.
func (r *Registry) allContexts(ctx context.Context) (string, error) {
	var names []string
	if err := r.getIfSet(ctx, "/contexts", &names); !slices.ContainsFunc(names, func(name string) bool { return name != "." }) {
		return "", err
	}
	return "&subjectPrefix=:*:", nil
}
