package tracing

import (
	"time"

	"go.opentelemetry.io/otel/trace"

	"geminga/pkg/storage/ledger"
)

// marked is the Owner of a sampled entry. So the context reaches the bookies' client through every queue and resend, and
// unsampled entries need no extra field.
type marked struct {
	ledger.Payload // passes Retain and Release on
	span           trace.SpanContext
}

// Mark returns the payload, with the same reference, marked so that its append is traced as a child of span.
func Mark(p ledger.Payload, span trace.SpanContext) ledger.Payload {
	return ledger.Payload{Data: p.Data, Owner: &marked{ledger.Payload{Owner: p.Owner}, span}}
}

// MarkOf returns what Mark was given, or nil.
func MarkOf(p ledger.Payload) *trace.SpanContext {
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
	Memory       ledger.Owner // of the entries, or nil
}

// Retain implements ledger.Owner.
func (r *Read) Retain() { ledger.Payload{Owner: r.Memory}.Retain() }

// Release implements ledger.Owner.
func (r *Read) Release() { ledger.Payload{Owner: r.Memory}.Release() }

// ForCache returns the payload without its Read: whoever finds it in the cache has not waited for that read.
func ForCache(p ledger.Payload) ledger.Payload {
	if r, ok := p.Owner.(*Read); ok {
		p.Owner = r.Memory
	}
	return p
}
