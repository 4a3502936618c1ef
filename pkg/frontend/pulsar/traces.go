package pulsar

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/topic"
)

// maxTracedPerEntry is the clients' default size of a batch. It bounds how long one entry can occupy its loop.
const maxTracedPerEntry = 1000

var errNoReceipt = errors.New("the connection was closed before the receipt")

// sampled is a message that is traced.
type sampled struct {
	context trace.SpanContext // its traceparent; or if it has none, the ids of its publish span
	root    bool              // it has none
	index   int32             // in its batch, or -1
}

// sample returns the messages of an entry that are traced. It allocates nothing when there are none.
func sample(by tracing.Sampler, topic string, s *entryformat.Section, m *entryformat.Metadata) (out []sampled) {
	hasParent := false
	if !by.IgnoreParents {
		s.TraceContexts(m, func(c entryformat.TraceContext) bool {
			var p tracing.Parent
			if p.Parse(c.Parent) {
				hasParent = true
				if by.SamplesChild(&p) {
					out = append(out, sampled{context: p.Context(c.State), index: c.Index})
				}
			}
			return len(out) < maxTracedPerEntry
		})
	}
	if hasParent || by.Ratio == 0 {
		return out
	}
	e := tracing.Entry{
		Topic: topic, Producer: m.ProducerName, SequenceID: m.SequenceID, PublishTime: m.PublishTime, Checksum: s.Checksum,
	}
	if ids, ok := by.SamplesRoot(&e); ok {
		return []sampled{{context: ids, root: true, index: -1}}
	}
	return nil
}

// attributes describe the message, whose entry is the one that c's loop has parsed last.
func (s *sampled) attributes(c *conn, lt *serving.Loaded, operation string, more ...attribute.KeyValue) trace.SpanStartOption {
	all := append(make([]attribute.KeyValue, 0, 7+len(more)),
		attribute.String("messaging.system", "pulsar"),
		attribute.String("messaging.operation.name", operation),
		attribute.String("messaging.destination.name", tracing.Text(lt.FullName)),
		attribute.String("client.address", c.Remote),
		attribute.Int("geminga.entry.size", len(c.state.section.Body)),
	)
	if m := &c.state.meta; m.Batch {
		all = append(all, attribute.Int("messaging.batch.message_count", int(m.NumMessages)))
	}
	if s.index >= 0 {
		all = append(all, attribute.Int("geminga.batch.index", int(s.index)))
	}
	return trace.WithAttributes(append(all, more...)...)
}

func messageIDAttribute(p ledger.Position) attribute.KeyValue {
	return attribute.String("messaging.message.id", fmt.Sprintf("%d:%d", p.Ledger, p.Entry))
}

// tracePublish starts a span for each sampled message of the SEND that was just parsed. The entry is stored once, so
// that is traced below the first of them, and the others link to it.
func (c *conn) tracePublish(p *producer, m *topic.Message) {
	t := c.server.opts.Tracer
	messages := sample(t.Sampler, p.Loaded.FullName, &c.state.section, &c.state.meta)
	if len(messages) == 0 {
		return
	}
	name := "publish " + tracing.Text(p.Loaded.FullName)
	spans := make(tracing.Spans, len(messages))
	var links []trace.Link
	for i, s := range messages {
		start := t.Child
		if s.root {
			start = t.Root
		}
		spans[i] = start(s.context, name, trace.WithSpanKind(trace.SpanKindServer), trace.WithLinks(links...),
			s.attributes(c, p.Loaded, "publish", attribute.String("pulsar.producer.name", tracing.Text(p.name))))
		if i == 0 && len(messages) > 1 {
			links = []trace.Link{{SpanContext: spans[0].SpanContext()}}
		}
	}
	m.Token, m.Payload = &spans, tracing.Mark(m.Payload, spans[0].SpanContext())
}

// traceReceipt ends the spans of tracePublish.
func (c *conn) traceReceipt(r *topic.Receipt) {
	token := r.Token.(*tracing.Spans)
	spans, err := *token, r.Err
	*token = nil // the topic's slice of receipts keeps the pointer
	if err == nil && c.IsClosed {
		err = errNoReceipt
	}
	switch {
	case r.Err != nil:
		spans.End(err)
	case r.Position == topic.NoPosition:
		spans.End(err, attribute.Bool("geminga.duplicate", true))
	default:
		spans.End(err, messageIDAttribute(r.Position))
	}
	ctx := spans.Context(context.Background())
	if err != nil {
		c.server.log.DebugContext(ctx, "sampled message got no receipt", "remote", c.Remote, "sequence", r.SequenceID, "error", err)
	} else {
		c.server.log.DebugContext(ctx, "sampled message published", "remote", c.Remote, "sequence", r.SequenceID)
	}
}

// traceDelivery records a span for each sampled message of an entry that was just written to the connection.
func (c *conn) traceDelivery(k *consumer, d *delivery) {
	t, st, data := c.server.opts.Tracer, c.state, d.Entry.Payload.Data
	if t.Sampler.Ratio == 0 && !entryformat.MayHaveTraceContext(data) {
		return
	}
	if st.section.Parse(data) == nil && st.meta.Parse(st.section.Metadata) == nil {
		if messages := sample(t.Sampler, k.loaded.FullName, &st.section, &st.meta); len(messages) > 0 {
			c.recordDelivery(k, d, slices.DeleteFunc(messages, d.acknowledged))
		}
	}
	st.section, st.meta = entryformat.Section{}, entryformat.Metadata{} // they would keep the buffer of a read alive
}

// acknowledged reports that the client will skip a message of a batch that comes again.
func (d *delivery) acknowledged(s sampled) bool {
	word := int(s.index / 64)
	return d.AckSet != nil && s.index >= 0 && (word >= len(d.AckSet) || d.AckSet[word]>>(s.index%64)&1 == 0)
}

func (c *conn) recordDelivery(k *consumer, d *delivery, messages []sampled) {
	t := c.server.opts.Tracer
	began, ended, source := time.Unix(0, d.dispatched), trace.WithTimestamp(time.Now()), "memory"
	read, _ := d.Entry.Payload.Owner.(*tracing.Read)
	if read != nil {
		began, source = read.Began, "bookie"
	}
	name := "deliver " + tracing.Text(k.loaded.FullName)
	attributes := []attribute.KeyValue{
		messageIDAttribute(d.Entry.Position),
		attribute.String("messaging.destination.subscription.name", tracing.Text(k.subscription)),
		attribute.String("pulsar.consumer.name", tracing.Text(d.consumer.Name)),
		attribute.Int("geminga.redelivery.count", int(d.Redelivery)),
		attribute.String("geminga.read.source", source),
	}
	for _, s := range messages {
		span := t.Child(s.context, name, trace.WithSpanKind(trace.SpanKindProducer), trace.WithTimestamp(began),
			s.attributes(c, k.loaded, "deliver", attributes...))
		if read != nil {
			method, rpc := tracing.RPC(read.Method)
			t.Child(span.SpanContext(), method, rpc, trace.WithSpanKind(trace.SpanKindClient), trace.WithTimestamp(began),
				trace.WithAttributes(
					attribute.String("server.address", read.Address),
					attribute.Int("geminga.read.entries", read.Entries),
					attribute.Int("geminga.read.tries", read.Tries),
				)).End(trace.WithTimestamp(read.Ended))
		}
		span.End(ended)
	}
}
