package telemetry

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// The collector passes on what it has decoded, to a receiver that the test can ask.
const collectorConfig = `
receivers:
  otlp: {protocols: {%s: {endpoint: "%s"}}}
exporters:
  otlp_http: {endpoint: "%s", sending_queue: {num_consumers: 1}}
service:
  telemetry: {metrics: {level: none}}
  pipelines:
    metrics: {receivers: [otlp], exporters: [otlp_http]}
    traces: {receivers: [otlp], exporters: [otlp_http]}
    logs: {receivers: [otlp], exporters: [otlp_http]}
`

func TestCollector(t *testing.T) {
	if *testkit.Otelcol == "" {
		t.Skip("make campaign WHAT=collector runs it")
	}
	for listener, protocol := range map[string]string{"grpc": "grpc", "http": "http/protobuf"} {
		t.Run(listener, func(t *testing.T) {
			r, dir, address := startReceiver(t), testkit.WorkDir(t), testkit.Must[string](t)(harness.FreeAddr())
			config := filepath.Join(dir, "collector.yaml")
			if err := os.WriteFile(config, fmt.Appendf(nil, collectorConfig, listener, address, r.URL), 0o644); err != nil {
				t.Fatal(err)
			}
			collector := &harness.Proc{
				Name: "otelcol", Args: []string{*testkit.Otelcol, "--config", config}, Log: filepath.Join(dir, "otelcol.log"),
			}
			if err := collector.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(collector.Kill)
			for ctx := testkit.Deadline(t, time.Minute); !strings.Contains(collector.Tail(100),
				"Everything is ready"); time.Sleep(50 * time.Millisecond) {
				if ctx.Err() != nil {
					t.Fatal(collector.Tail(100))
				}
			}
			c := startExporting(t, "http://"+address, protocol, "exposeConsumerLevelMetricsInPrometheus=true",
				"exposeProducerLevelMetricsInPrometheus=true", "exposeManagedCursorMetricsInPrometheus=true",
				"managedLedgerMaxEntriesPerLedger=70", "managedLedgerMinLedgerRolloverTimeMinutes=0")
			checkKnownWorkload(t, c, r)
			checkTraces(t, c, r)
			checkLogs(t, c, r)
			checkDocumentedMetrics(t, c, r)
			checkVersions(t, c, r)
		})
	}
}
