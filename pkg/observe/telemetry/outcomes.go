package telemetry

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	sdklog "go.opentelemetry.io/otel/sdk/log"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"geminga/pkg/observe/tracing"
)

// warnEvery bounds the lines about a collector that comes and goes.
const warnEvery = time.Minute

// outcomes counts exports, and logs one line when they begin to fail and one when they work again.
type outcomes struct {
	log    *slog.Logger // is not exported itself
	redact *strings.Replacer

	mu       sync.Mutex
	counts   map[outcome]int64
	failing  map[signal]bool // and covered by a warning
	warned   time.Time
	outage   bool // nothing has succeeded since the warning
	announce bool // the warning has not been taken back
}

type outcome struct {
	signal signal
	result string
}

func newOutcomes(log *slog.Logger, secrets []string) *outcomes {
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may begin with another
	var pairs []string
	for _, s := range secrets {
		pairs = append(pairs, s, "***")
	}
	return &outcomes{log: log, redact: strings.NewReplacer(pairs...), counts: map[outcome]int64{}, failing: map[signal]bool{}}
}

// text is an error without the values of headers, which a server may echo.
func (o *outcomes) text(err error) string { return tracing.Text(o.redact.Replace(err.Error())) }

// note records the outcome of an export and returns nil, so that the SDK does not log each failure.
func (o *outcomes) note(s signal, err error) error {
	switch {
	case err == nil && o.succeeded(s):
		o.log.Info("OTLP export works again", "signal", s)
	case err != nil && o.failed(s):
		o.log.Warn("OTLP export fails; telemetry is dropped until it works again", "signal", s, "error", o.text(err))
	}
	return nil
}

// succeeded and failed report whether the outcome should be logged.
func (o *outcomes) succeeded(s signal) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.counts[outcome{s, "ok"}]++
	news := o.failing[s] && o.announce
	o.failing[s], o.outage, o.announce = false, false, o.announce && !news
	return news
}

func (o *outcomes) failed(s signal) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.counts[outcome{s, "failed"}]++
	if o.failing[s] || o.outage {
		o.failing[s] = true
		return false
	}
	if time.Since(o.warned) < warnEvery {
		return false
	}
	o.failing[s], o.outage, o.announce, o.warned = true, true, true, time.Now()
	return true
}

func (o *outcomes) observe(_ context.Context, to metric.Int64Observer) error {
	for _, s := range []signal{metrics, traces, logs} {
		for _, result := range []string{"ok", "failed"} {
			o.mu.Lock()
			n := o.counts[outcome{s, result}]
			o.mu.Unlock()
			to.Observe(n, metric.WithAttributes(attribute.String("signal", string(s)), attribute.String("outcome", result)))
		}
	}
	return nil
}

// collectedKey is the key of a context.CancelFunc that is called once the metrics have been collected.
type collectedKey struct{}

type notedMetrics struct {
	sdk.Exporter
	outcomes *outcomes
}

func (n notedMetrics) Export(ctx context.Context, m *metricdata.ResourceMetrics) error {
	if collected, ok := ctx.Value(collectedKey{}).(context.CancelFunc); ok {
		collected()
	}
	err := n.Exporter.Export(ctx, m)
	if ctx.Err() != context.Canceled { // the last export takes the place of one under way
		return n.outcomes.note(metrics, err)
	}
	return nil
}

type notedSpans struct {
	sdktrace.SpanExporter
	outcomes *outcomes
}

func (n notedSpans) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	return n.outcomes.note(traces, n.SpanExporter.ExportSpans(ctx, spans))
}

type notedLogs struct {
	sdklog.Exporter
	outcomes *outcomes
}

func (n notedLogs) Export(ctx context.Context, records []sdklog.Record) error {
	return n.outcomes.note(logs, n.Exporter.Export(ctx, records))
}
