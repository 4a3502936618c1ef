package bookieclient

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/bookierpc"
	"geminga/rpc/bookiepb"
)

// startSpans starts a span for each sampled entry of the batch, whose commands are pinned, and names them in the request.
func (s *stream) startSpans(se *session) {
	t := s.env.opts.Tracer
	if t == nil {
		return
	}
	for i, cmd := range s.batch.commands {
		for _, p := range cmd.entries {
			parent := tracing.MarkOf(p)
			if parent == nil {
				continue
			}
			name, rpc := tracing.RPC(bookiepb.Bookie_Append_FullMethodName)
			span := t.Child(*parent, name, rpc, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(
				attribute.String("server.address", se.address),
				attribute.Int64("geminga.ledger", int64(cmd.writer.ref.ID)),
				attribute.Int("geminga.append.entries", s.batch.entries),
			))
			cmd.spans = append(cmd.spans, span)
			s.body.Traces = tracing.AppendContext(s.body.Traces, i, span.SpanContext())
		}
	}
}

// endSpans ends the spans of the commands that the results have settled, one each.
func (s *stream) endSpans(results []bookiepb.PlainResult) {
	for i, cmd := range s.finished {
		if cmd.spans != nil {
			cmd.spans.End(bookierpc.Describe(results[i]))
		}
	}
}

// failSpans ends the spans that a session has left unanswered; a resend gets new ones. The context names one of them.
func (s *stream) failSpans(err error) context.Context {
	var open tracing.Spans
	s.mu.Lock()
	for _, cmd := range s.flight.all() {
		open, cmd.spans = append(open, cmd.spans...), nil
	}
	s.mu.Unlock()
	open.End(err)
	return open.Context(s.env.ctx)
}

// markRead attaches the source and time of a read to its entries, for tracing.
func (rd *reader) markRead(r *readState, address string, began int64) {
	if rd.opts.Tracer == nil {
		return
	}
	read := &tracing.Read{
		Method: bookiepb.Bookie_Read_FullMethodName, Address: address, Entries: len(r.entries), Tries: r.attempts,
		Began: time.Unix(0, began), Ended: time.Now(),
	}
	for i := range r.entries {
		p := &r.entries[i].Payload
		if p.Owner != read.Memory { // the next message
			read = new(*read)
			read.Memory = p.Owner
		}
		p.Owner = read
	}
}
