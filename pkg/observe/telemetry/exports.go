package telemetry

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"go.opentelemetry.io/contrib/bridges/otelslog"
	sdklog "go.opentelemetry.io/otel/sdk/log"
	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"geminga/pkg/observe/tracing"
)

const (
	scope = "geminga"

	// pointsPerExport keeps a request below the 4 MiB that a collector takes over gRPC, however many topics there are.
	pointsPerExport = 4096
	// spanQueue holds the spans of a few batches of 1,000 sampled messages; the SDK's default would not hold those of one.
	spanQueue = 8192
	// lastCollection and lastExport are how long a daemon that stops waits for them.
	lastCollection = 500 * time.Millisecond
	lastExport     = 2 * time.Second
)

// exports is everything that is pushed. Without OTEL_* variables it is empty and has no goroutine.
type exports struct {
	env      *environment
	outcomes *outcomes
	log      *slog.Logger
	tracer   *tracing.Tracer
	readers  []sdk.Reader
	closers  []func(context.Context) error
	closing  sync.WaitGroup
	shutdown sync.Once
}

func openExports(local *slog.Logger, res *resource.Resource, source *source) *exports {
	x := &exports{env: readEnvironment(local), log: slog.New(withTraceIDs{local.Handler()})}
	x.outcomes = newOutcomes(local, x.env.secrets)
	x.env.showToSDK(logs, func() { x.openLogs(res) })
	x.env.showToSDK(traces, func() { x.openTraces(res) })
	x.env.showToSDK(metrics, func() { x.openMetrics(source) })
	return x
}

func (x *exports) openMetrics(source *source) {
	for _, e := range openExporters(x, metrics, x.metricExporter) {
		x.readers = append(x.readers,
			sdk.NewPeriodicReader(e, sdk.WithMaxExportBatchSize(pointsPerExport), sdk.WithProducer(source.producer(e.Temporality))))
	}
}

func openExporters[E any](x *exports, s signal, open func(by string) (E, error)) (all []E) {
	for _, by := range x.env.routes[s] {
		e, err := open(by)
		if err != nil {
			x.log.Error("telemetry is not exported", "signals", s, "error", x.outcomes.text(err))
			continue
		}
		args := []any{"signal", s, "by", by}
		if endpoint := os.Getenv(s.variable("ENDPOINT")); by != byConsole && endpoint != "" {
			args = append(args, "endpoint", endpoint)
		}
		x.log.Info("telemetry is exported", args...)
		all = append(all, e)
	}
	return all
}

func (x *exports) openLogs(res *resource.Resource) {
	var options []sdklog.LoggerProviderOption
	for _, e := range openExporters(x, logs, x.logExporter) {
		options = append(options, sdklog.WithProcessor(sdklog.NewBatchProcessor(e)))
	}
	if len(options) == 0 {
		return
	}
	provider := sdklog.NewLoggerProvider(append(options, sdklog.WithResource(res))...)
	x.closers = append(x.closers, provider.Shutdown)
	x.log = slog.New(exportedLog{x.log.Handler(), otelslog.NewHandler(scope, otelslog.WithLoggerProvider(provider))})
}

func (x *exports) openTraces(res *resource.Resource) {
	var queue []sdktrace.BatchSpanProcessorOption
	if os.Getenv("OTEL_BSP_MAX_QUEUE_SIZE") == "" {
		queue = append(queue, sdktrace.WithMaxQueueSize(spanQueue))
	}
	var options []sdktrace.TracerProviderOption
	for _, e := range openExporters(x, traces, x.spanExporter) {
		options = append(options, sdktrace.WithBatcher(e, queue...))
	}
	if len(options) == 0 {
		return
	}
	provider := sdktrace.NewTracerProvider(append(options,
		sdktrace.WithResource(res), sdktrace.WithSampler(sdktrace.AlwaysSample()), sdktrace.WithIDGenerator(tracing.IDs{}))...)
	x.closers = append(x.closers, provider.Shutdown)
	x.tracer = &tracing.Tracer{Tracer: provider.Tracer(scope), Sampler: x.env.sampler}
}

// withReaders adds the readers that push to the options of a meter provider.
func (x *exports) withReaders(options ...sdk.Option) []sdk.Option {
	for _, r := range x.readers {
		options = append(options, sdk.WithReader(r))
	}
	return options
}

// Logger is Options.Logger, with the ids of a context's span, and exported if logs are.
func (t *Telemetry) Logger() *slog.Logger { return t.exports.log }

// Tracer is nil unless traces are exported.
func (t *Telemetry) Tracer() *tracing.Tracer { return t.exports.tracer }

// Stopping collects the metrics for their last export, which goes on in the background. A daemon calls it while what they
// observe is still open.
func (t *Telemetry) Stopping() {
	for _, r := range t.exports.readers {
		collecting, collected := context.WithTimeout(context.Background(), lastCollection)
		t.exports.closing.Go(func() {
			defer collected()
			ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), collectedKey{}, collected), lastExport)
			defer cancel()
			_ = r.Shutdown(ctx) // see Shutdown
		})
		<-collecting.Done()
	}
}

// Shutdown exports what is queued, for at most two seconds, and ends the providers. A collector that does not take it is
// no error of the daemon; the only error is that of ctx. Further calls do nothing.
func (t *Telemetry) Shutdown(ctx context.Context) error {
	t.exports.shutdown.Do(func() { t.endProviders(ctx) })
	return ctx.Err()
}

func (t *Telemetry) endProviders(ctx context.Context) {
	x := t.exports
	last, done := context.WithTimeout(ctx, lastExport)
	for _, shutdown := range append(x.closers, t.provider.Shutdown) {
		x.closing.Go(func() { _ = shutdown(last) })
	}
	go func() {
		x.closing.Wait()
		done()
	}()
	<-last.Done()
}
