package otlptest

import (
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"

	logspb "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	metricspb "go.opentelemetry.io/proto/otlp/collector/metrics/v1"
	tracepb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"
	metrics "go.opentelemetry.io/proto/otlp/metrics/v1"
	traces "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// Received is what a Receiver has got. Ids are in hexadecimal, attributes as text.
type Received struct {
	Headers []http.Header // of each request
	Spans   []Span
	Logs    []Log
	Metrics map[string]map[string]Metric // the latest, by name and service.instance.id
}

// Span is one span.
type Span struct {
	Resource, Attributes           map[string]string
	Name, Trace, ID, Parent, State string
	Error                          string
	Links                          []string // span ids
	Start, End                     uint64   // Unix nanoseconds
}

// Log is one log record.
type Log struct {
	Resource, Attributes  map[string]string
	Body, Severity, Trace string
}

// Metric is one collection of one metric of one process.
type Metric struct {
	Resource          map[string]string
	Kind              string // counter, updowncounter, gauge or histogram
	Unit, Description string
	Points            []Point
}

// Point is one series of a metric.
type Point struct {
	Attributes map[string]string
	Value      float64 // of a histogram, its count
	Time       uint64
}

func (r *Received) add(m proto.Message) {
	switch m := m.(type) {
	case *tracepb.ExportTraceServiceRequest:
		for _, of := range m.ResourceSpans {
			r.addSpans(of)
		}
	case *logspb.ExportLogsServiceRequest:
		for _, of := range m.ResourceLogs {
			r.addLogs(of)
		}
	case *metricspb.ExportMetricsServiceRequest:
		for _, of := range m.ResourceMetrics {
			r.addMetrics(of)
		}
	}
}

func (r *Received) addSpans(of *traces.ResourceSpans) {
	resource := texts(of.Resource.GetAttributes())
	for _, scope := range of.ScopeSpans {
		for _, s := range scope.Spans {
			span := Span{
				Resource: resource, Attributes: texts(s.Attributes), Name: s.Name, State: s.TraceState, Error: s.Status.GetMessage(),
				Trace: hex.EncodeToString(s.TraceId), ID: hex.EncodeToString(s.SpanId), Parent: hex.EncodeToString(s.ParentSpanId),
				Start: s.StartTimeUnixNano, End: s.EndTimeUnixNano,
			}
			for _, l := range s.Links {
				span.Links = append(span.Links, hex.EncodeToString(l.SpanId))
			}
			r.Spans = append(r.Spans, span)
		}
	}
}

func (r *Received) addLogs(of *logs.ResourceLogs) {
	resource := texts(of.Resource.GetAttributes())
	for _, scope := range of.ScopeLogs {
		for _, l := range scope.LogRecords {
			r.Logs = append(r.Logs, Log{
				resource, texts(l.Attributes), l.Body.GetStringValue(), l.SeverityText, hex.EncodeToString(l.TraceId),
			})
		}
	}
}

func (r *Received) addMetrics(of *metrics.ResourceMetrics) {
	resource := texts(of.Resource.GetAttributes())
	instance := resource["service.instance.id"]
	for _, scope := range of.ScopeMetrics {
		for _, m := range scope.Metrics {
			points := pointsOf(m)
			if r.Metrics[m.Name] == nil {
				r.Metrics[m.Name] = map[string]Metric{}
			}
			if before := r.Metrics[m.Name][instance].Points; len(before) > 0 && len(points) > 0 && before[0].Time == points[0].Time {
				points = append(before, points...) // one collection in several requests
			}
			r.Metrics[m.Name][instance] = Metric{resource, kindOf(m), m.Unit, m.Description, points}
		}
	}
}

func kindOf(m *metrics.Metric) string {
	switch {
	case m.GetSum().GetIsMonotonic():
		return "counter"
	case m.GetSum() != nil:
		return "updowncounter"
	case m.GetGauge() != nil:
		return "gauge"
	case m.GetHistogram() != nil:
		return "histogram"
	}
	return "other"
}

func pointsOf(m *metrics.Metric) (out []Point) {
	for _, p := range slices.Concat(m.GetSum().GetDataPoints(), m.GetGauge().GetDataPoints()) {
		out = append(out, Point{texts(p.Attributes), float64(p.GetAsInt()) + p.GetAsDouble(), p.TimeUnixNano})
	}
	for _, p := range m.GetHistogram().GetDataPoints() {
		out = append(out, Point{texts(p.Attributes), float64(p.Count), p.TimeUnixNano})
	}
	return out
}

func texts(attributes []*common.KeyValue) map[string]string {
	out := map[string]string{}
	for _, a := range attributes {
		switch v := a.Value.GetValue().(type) {
		case *common.AnyValue_IntValue:
			out[a.Key] = strconv.FormatInt(v.IntValue, 10)
		case *common.AnyValue_BoolValue:
			out[a.Key] = strconv.FormatBool(v.BoolValue)
		default:
			out[a.Key] = a.Value.GetStringValue()
		}
	}
	return out
}

// Total adds up the series of a metric.
func (m Metric) Total() (sum float64) {
	for _, p := range m.Points {
		sum += p.Value
	}
	return sum
}
