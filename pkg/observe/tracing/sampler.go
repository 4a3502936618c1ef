package tracing

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/cespare/xxhash/v2"
	"go.opentelemetry.io/otel/trace"
)

// Sampler decides as OpenTelemetry's built-in samplers do, without allocating.
type Sampler struct {
	Ratio         float64 // of all trace ids
	ParentBased   bool    // the flag of a traceparent decides, and Ratio only for messages without one
	IgnoreParents bool    // no traceparent is looked at
}

// samples decides by the low half of a trace id.
func (s Sampler) samples(low uint64) bool { return low>>1 < uint64(s.Ratio*(1<<63)) }

// Parent is a W3C traceparent.
type Parent struct {
	trace trace.TraceID
	span  trace.SpanID
	flags [1]byte
}

// Parse reads version-trace-span-flags and reports whether it is valid. Later versions may have more fields.
func (p *Parent) Parse(b []byte) bool {
	const size = 55
	var version [1]byte
	if len(b) < size || b[2] != '-' || b[35] != '-' || b[52] != '-' || !unhex(version[:], b[:2]) || version[0] == 0xff {
		return false
	}
	if len(b) > size && (version[0] == 0 || b[size] != '-') {
		return false
	}
	return unhex(p.trace[:], b[3:35]) && unhex(p.span[:], b[36:52]) && unhex(p.flags[:], b[53:size]) &&
		p.trace.IsValid() && p.span.IsValid()
}

func unhex(dst, src []byte) bool {
	_, err := hex.Decode(dst, src)
	return err == nil
}

// Context returns the parent as sampled. A tracestate that does not parse is left out.
func (p *Parent) Context(tracestate []byte) trace.SpanContext {
	state, _ := trace.ParseTraceState(string(tracestate))
	return sampledContext(p.trace, p.span).WithTraceState(state)
}

// SamplesChild reports whether a message with this parent is traced.
func (s Sampler) SamplesChild(p *Parent) bool {
	if s.ParentBased {
		return trace.TraceFlags(p.flags[0]).IsSampled()
	}
	return s.samples(binary.BigEndian.Uint64(p.trace[8:]))
}

// Entry holds the fields that identify an entry.
type Entry struct {
	Topic       string
	Producer    []byte
	SequenceID  uint64
	PublishTime uint64
	Checksum    uint32 // differs between chunks, and where an application repeats its sequence ids
}

// SamplesRoot reports whether an entry without a traceparent is traced, and returns the ids of its first span. They are a hash
// of the entry, so any broker that delivers it at any later time computes the same ids.
func (s Sampler) SamplesRoot(e *Entry) (trace.SpanContext, bool) {
	var b [37]byte
	binary.LittleEndian.PutUint64(b[0:], xxhash.Sum64String(e.Topic))
	binary.LittleEndian.PutUint64(b[8:], xxhash.Sum64(e.Producer))
	binary.LittleEndian.PutUint64(b[16:], e.SequenceID)
	binary.LittleEndian.PutUint64(b[24:], e.PublishTime)
	binary.LittleEndian.PutUint32(b[32:], e.Checksum)
	hash := func(salt byte) uint64 {
		b[36] = salt
		return xxhash.Sum64(b[:])
	}
	low := hash(0)
	if !s.samples(low) {
		return trace.SpanContext{}, false
	}
	return sampledContext(traceID(hash(1), low), spanID(hash(2))), true
}
