package telemetry

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.uber.org/goleak"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/testkit/otlptest"
)

// The variables of whoever runs the tests must not send anything to their backend.
func TestMain(m *testing.M) {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "OTEL_") {
			os.Unsetenv(name)
		}
	}
	m.Run()
}

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// openWith takes variables as NAME=value without OTEL_.
func openWith(t *testing.T, endpoint string, variables ...string) (*Telemetry, *logBuffer) {
	t.Helper()
	for _, v := range append([]string{"EXPORTER_OTLP_ENDPOINT=" + endpoint}, variables...) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv("OTEL_"+name, value)
	}
	log := &logBuffer{}
	return open(t, Options{
		ServiceName: "brokerd", Version: "1.2", Instance: "b1", Cluster: "c", Logger: slog.New(slog.NewTextHandler(log, nil)),
	}), log
}

func receiver(t *testing.T) *otlptest.Receiver {
	r := otlptest.NewReceiver()
	r.Start()
	t.Cleanup(r.Close)
	return r
}

// emit makes a span and a line in it, and returns the id of the trace.
func emit(tel *Telemetry) string {
	ctx, span := tel.Tracer().Start(context.Background(), "work")
	defer span.End()
	tel.Logger().DebugContext(ctx, "below the level")
	tel.Logger().With("client", "a\xffb").InfoContext(ctx, "worked", "error", errors.New("\xfe"))
	return span.SpanContext().TraceID().String()
}

// flush is Shutdown without its limit, which a busy machine could exceed.
func flush(t *testing.T, tel *Telemetry) {
	for _, shutdown := range append(tel.exports.closers, tel.provider.Shutdown) {
		if err := shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

func TestAllSignalsAreExportedOverTLS(t *testing.T) {
	for protocol, contentType := range map[string]string{byGRPC: "application/grpc", "": "application/x-protobuf"} {
		t.Run(contentType, func(t *testing.T) {
			r := otlptest.NewReceiver()
			r.StartTLS()
			t.Cleanup(r.Close)
			ca := filepath.Join(t.TempDir(), "ca.pem")
			os.WriteFile(ca,
				append([]byte("\uFEFF"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw})...), 0o600)
			tel, log := openWith(t, r.URL, "EXPORTER_OTLP_PROTOCOL="+protocol, "EXPORTER_OTLP_CERTIFICATE="+ca,
				"EXPORTER_OTLP_COMPRESSION=gzip",
				"EXPORTER_OTLP_HEADERS=Authorization=Bearer%20hunter2", "EXPORTER_OTLP_INSECURE=true", "SERVICE_NAME=orders",
				"RESOURCE_ATTRIBUTES=zone=a")
			tel.SetSource(growing())
			trace := emit(tel)
			if !strings.Contains(scrape(t, tel), `version="1.2"} 1`) || !strings.Contains(log.String(), "trace_id="+trace) {
				t.Errorf("no version in /metrics, or no trace in\n%s", log)
			}
			flush(t, tel)
			r.Update(func(got *otlptest.Received) {
				if len(got.Spans) != 1 || len(got.Logs) == 0 || got.Metrics["go.memory.used"] == nil || got.Metrics["a.pushed"] == nil {
					t.Fatalf("%+v\n%s", got, log)
				}
				line := got.Logs[len(got.Logs)-1]
				if line.Body != "worked" || line.Trace != trace || line.Attributes["client"] != "a\uFFFDb" ||
					got.Logs[len(got.Logs)-2].Severity != "INFO" {
					t.Errorf("%+v", got.Logs)
				}
				for _, res := range []map[string]string{
					line.Resource, got.Spans[0].Resource, got.Metrics["geminga.build.info"]["b1"].Resource,
				} {
					if res["service.name"] != "orders" || res["service.version"] != "1.2" || res["pulsar.cluster"] != "c" || res["zone"] != "a" {
						t.Errorf("resource %v", res)
					}
				}
				for _, h := range got.Headers {
					if h.Get("Authorization") != "Bearer hunter2" || h.Get("Content-Type") != contentType {
						t.Errorf("headers %v", h)
					}
				}
			})
		})
	}
}

func TestNothingRunsWithoutVariables(t *testing.T) {
	before := goleak.IgnoreCurrent()
	if tel, log := openWith(t, ""); tel.Tracer() != nil || log.String() != "" {
		t.Errorf("a tracer, or a line: %s", log)
	}
	goleak.VerifyNone(t, before)
}

func TestVariables(t *testing.T) {
	r := receiver(t)
	for _, c := range []struct{ variables, exported, says string }{
		{"SDK_DISABLED=TRUE", "", ""},
		{"SDK_DISABLED=0", "mtl", "counts as false"},
		{"EXPORTER_OTLP_TIMEOUT=0 BSP_EXPORT_TIMEOUT=0 BLRP_SCHEDULE_DELAY=0 METRIC_EXPORT_TIMEOUT=0", "mtl", ""},
		{"METRIC_EXPORT_INTERVAL=0", "mtl", "the default holds"},
		{"EXPORTER_OTLP_TIMEOUT=-1", "", "from 0 to"},
		{"EXPORTER_OTLP_COMPRESSION=GZIP EXPORTER_OTLP_PROTOCOL=GRPC EXPORTER_OTLP_HEADERS=a=b,", "mtl", ""},
		{"TRACES_EXPORTER=zipkin,otlp", "mtl", "zipkin has no effect"},
		{"TRACES_SAMPLER=xray", "mtl", "xray is not supported"},
		{"METRICS_EXPORTER=prometheus LOGS_EXPORTER=none", "t", ""},
		{"EXPORTER_OTLP_ENDPOINT= EXPORTER_OTLP_LOGS_ENDPOINT=" + r.URL + "/v1/logs", "l", ""},
		{"EXPORTER_OTLP_ENDPOINT= TRACES_EXPORTER=console", "t", "by=console"},
		{"TRACES_SAMPLER=always_off", "ml", ""},
		{"TRACES_SAMPLER=some", "ml", "OTEL_TRACES_SAMPLER: "},
		{"TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=NaN", "ml", "not a number from 0 to 1"},
		{"TRACES_EXPORTER=file", "ml", "none of otlp, console, none"},
		{"EXPORTER_OTLP_ENDPOINT=" + r.Listener.Addr().String(), "", "is not a URL"},
		{"EXPORTER_OTLP_ENDPOINT=http://me:hunter2@" + r.Listener.Addr().String(), "", "put credentials into"},
		{"EXPORTER_OTLP_PROTOCOL=http", "", "none of http/protobuf, grpc"},
		{"EXPORTER_OTLP_PROTOCOL=http/json", "mtl", "only traces are sent as http/json"},
		{"EXPORTER_OTLP_HEADERS=a=b,key:hunter2", "", "item 2 is not name=value"},
		{"EXPORTER_OTLP_LOGS_HEADERS=key=hunter2%", "mt", "OTEL_EXPORTER_OTLP_LOGS_HEADERS"},
		{"EXPORTER_OTLP_COMPRESSION=zstd", "", "none of none, gzip"},
		{"EXPORTER_OTLP_CERTIFICATE=doc.go", "", "holds no certificate"},
		{"EXPORTER_OTLP_CLIENT_CERTIFICATE=doc.go EXPORTER_OTLP_CLIENT_KEY=hunter2", "", "PEM files of a pair"},
		{"METRIC_EXPORT_INTERVAL=10s", "tl", "milliseconds"},
		{"BSP_MAX_QUEUE_SIZE=2000000000", "ml", "from 1 to 1048576"},
		{"CONFIG_FILE=otel.yaml", "mtl", "OTEL_CONFIG_FILE has no effect"},
	} {
		t.Run("", func(t *testing.T) {
			_, log := openWith(t, r.URL, strings.Fields(c.variables)...)
			text, exported := log.String(), ""
			for _, s := range []string{"metrics", "traces", "logs"} {
				if strings.Contains(text, `is exported" signal=`+s) {
					exported += s[:1]
				}
			}
			if exported != c.exported || strings.Contains(text, "hunter2") ||
				c.says != "" && strings.Count(text, c.says) != 1 || c.says == "" && strings.Contains(text, "ERROR") {
				t.Errorf("%s: want %q and %q:\n%s", c.variables, c.exported, c.says, text)
			}
		})
	}
}

func TestSamplerVariables(t *testing.T) {
	r := receiver(t)
	for variables, want := range map[string]tracing.Sampler{
		"": {ParentBased: true},
		"TRACES_SAMPLER=always_on PROPAGATORS=none":                       {Ratio: 1, IgnoreParents: true},
		"TRACES_SAMPLER=parentbased_traceidratio TRACES_SAMPLER_ARG=0.01": {Ratio: 0.01, ParentBased: true},
	} {
		t.Run(variables, func(t *testing.T) {
			if tel, _ := openWith(t, r.URL, strings.Fields(variables)...); tel.Tracer().Sampler != want {
				t.Errorf("got %+v", tel.Tracer().Sampler)
			}
		})
	}
}

func TestRefusalIsOneLineWithoutTheSecret(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "bad token "+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), http.StatusUnauthorized)
	}))
	defer s.Close()
	tel, log := openWith(t, s.URL, "EXPORTER_OTLP_HEADERS=Authorization=Bearer%20hunter2")
	emit(tel)
	flush(t, tel)
	text := log.String()
	if strings.Count(text, "WARN") != 1 || !strings.Contains(text, "bad token ***") || strings.Contains(text, "hunter2") {
		t.Error(text)
	}
}

func TestOutagesAreLoggedOnce(t *testing.T) {
	o := newOutcomes(nil, nil)
	if !o.failed(logs) || o.failed(metrics) || o.failed(logs) || !o.succeeded(metrics) || o.succeeded(logs) {
		t.Error("an outage is not one line, and its end another")
	}
	if o.failed(logs) || o.succeeded(logs) || o.failed(logs) {
		t.Error("a collector that comes and goes fills the log")
	}
	o.warned = o.warned.Add(-warnEvery)
	if !o.failed(logs) {
		t.Error("a later outage is not logged")
	}
}

func TestSilentCollectorHoldsNothingUp(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, protocol := range []string{byGRPC, byHTTP} {
		t.Run(protocol, func(t *testing.T) {
			url, silent, err := otlptest.Silent()
			if err != nil {
				t.Fatal(err)
			}
			defer silent.Close()
			tel, log := openWith(t, url, "EXPORTER_OTLP_PROTOCOL="+protocol, "EXPORTER_OTLP_TIMEOUT=600000", "METRIC_EXPORT_INTERVAL=10",
				"BSP_MAX_QUEUE_SIZE=1000")
			before := heap()
			for range 20_000 {
				emit(tel)
			}
			if grown := heap() - before - int64(len(log.String())); grown > 12<<20 {
				t.Errorf("the heap has grown by %d bytes", grown)
			}
			began := time.Now()
			tel.Stopping()
			if err := tel.Shutdown(t.Context()); err != nil || time.Since(began) > 15*time.Second { // an export may take 30 s
				t.Errorf("%v after %v", err, time.Since(began))
			}
		})
	}
}

func TestManySeriesFitACollectorsLimit(t *testing.T) {
	const series = 10_000
	r := receiver(t)
	tel, log := openWith(t, r.URL, "EXPORTER_OTLP_PROTOCOL=grpc")
	c, _ := tel.MeterProvider().Meter("m").Int64Counter("x")
	for i := range series {
		c.Add(t.Context(), 1, metric.WithAttributes(attribute.Int("i", i), attribute.String("topic", strings.Repeat("t", 500))))
	}
	flush(t, tel)
	r.Update(func(got *otlptest.Received) {
		if n := got.Metrics["x"]["b1"].Total(); n != series {
			t.Errorf("%v series arrived\n%s", n, log)
		}
	})
}
