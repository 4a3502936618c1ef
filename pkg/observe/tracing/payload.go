package tracing

import (
	"time"

	"go.opentelemetry.io/otel/trace"

	"geminga/pkg/sys/sharedbuf"
)

// marked is the Owner of a sampled entry. So the context reaches the bookies' client through every queue and resend, and
// unsampled entries need no extra field.
type marked struct {
	sharedbuf.Payload // passes Retain and Release on
	span              trace.SpanContext
}

// Mark returns the payload, with the same reference, marked so that its append is traced as a child of span.
func Mark(p sharedbuf.Payload, span trace.SpanContext) sharedbuf.Payload {
	return sharedbuf.Payload{Data: p.Data, Owner: &marked{sharedbuf.Payload{Owner: p.Owner}, span}}
}

// MarkOf returns what Mark was given, or nil.
func MarkOf(p sharedbuf.Payload) *trace.SpanContext {
	if m, ok := p.Owner.(*marked); ok {
		return &m.span
	}
	return nil
}

// Read is the Owner of the entries that one read brought from a bookie. Only their content tells whether any of them is
// sampled, so the span of the read is made when one is delivered.
type Read struct {
	Method       string
	Address      string
	Entries      int
	Tries        int
	Began, Ended time.Time
	Memory       sharedbuf.Owner // of the entries, or nil
}

// Retain implements sharedbuf.Owner.
func (r *Read) Retain() { sharedbuf.Payload{Owner: r.Memory}.Retain() }

// Release implements sharedbuf.Owner.
func (r *Read) Release() { sharedbuf.Payload{Owner: r.Memory}.Release() }

// ForCache returns the payload without its Read: whoever finds it in the cache has not waited for that read.
func ForCache(p sharedbuf.Payload) sharedbuf.Payload {
	if r, ok := p.Owner.(*Read); ok {
		p.Owner = r.Memory
	}
	return p
}
