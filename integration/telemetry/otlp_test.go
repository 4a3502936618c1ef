package telemetry

import (
	"encoding/json"
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/testkit/otlptest"
)

func startReceiver(t *testing.T) *otlptest.Receiver {
	r := otlptest.NewReceiver()
	r.Start()
	t.Cleanup(r.Close)
	return r
}

func awaitOTLP(t *testing.T, r *otlptest.Receiver, check func(*otlptest.Received) error) {
	t.Helper()
	if err := r.Await(testkit.Deadline(t, time.Minute), check); err != nil {
		t.Fatal(err)
	}
}

func startExporting(t *testing.T, endpoint, protocol string, brokerSets ...string) *harness.Cluster {
	return testkit.StartCluster(t, harness.Options{
		Bookies: 3, Brokers: 1, BookieSets: []string{"logFormat=json"},
		BrokerSets: append(brokerSets, "logFormat=json", "logLevel=debug", "clusterName=harness"),
		Env: []string{
			"OTEL_EXPORTER_OTLP_ENDPOINT=" + endpoint, "OTEL_EXPORTER_OTLP_PROTOCOL=" + protocol,
			"OTEL_TRACES_SAMPLER=parentbased_always_on",
			"OTEL_METRIC_EXPORT_INTERVAL=500", "OTEL_BSP_SCHEDULE_DELAY=100", "OTEL_BLRP_SCHEDULE_DELAY=100",
		},
	})
}

// Broker entry metadata makes the topic copy each entry, which must keep its trace.
func TestOTLP(t *testing.T) {
	r := startReceiver(t)
	c := startExporting(t, r.URL, "",
		"brokerEntryMetadataInterceptors=org.apache.pulsar.common.intercept.AppendBrokerTimestampMetadataInterceptor")
	t.Run("version", func(t *testing.T) { checkVersions(t, c, r) })
	t.Run("traces and logs", func(t *testing.T) {
		checkTraces(t, c, r)
		checkLogs(t, c, r)
	})
	t.Run("non-persistent", func(t *testing.T) { checkNonPersistentTrace(t, c, r) })
	t.Run("failed append", func(t *testing.T) { checkFailedTrace(t, c, r) })
	if err := c.Brokers[0].Term(time.Minute); err != nil {
		t.Fatal(err)
	}
	awaitRecord(t, r, func(l otlptest.Log) bool { return l.Body == "brokerd has stopped" })
}

// identityOf returns service.name and service.instance.id.
func identityOf(c *harness.Cluster, p *harness.Proc) (service, instance string) {
	if i := slices.Index(c.Brokers, p); i >= 0 {
		return "brokerd", strings.TrimPrefix(c.URLs[i], "pulsar://")
	}
	return "bookied", p.Name
}

func checkVersions(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) {
	version := testkit.MustAdmin(t, c.Brokers[0], "GET", "brokers/version", "")
	for _, p := range c.All() {
		service, instance := identityOf(c, p)
		var info otlptest.Metric
		awaitOTLP(t, r, func(got *otlptest.Received) error {
			if info = got.Metrics["geminga.build.info"][instance]; info.Total() != 1 {
				return fmt.Errorf("no build of %s", instance)
			}
			return nil
		})
		res, build := info.Resource, info.Points[0].Attributes
		if res["service.name"] != service || res["service.version"] != version || res["pulsar.cluster"] != "harness" ||
			build["version"] != version {
			t.Errorf("the admin API says %q, OTLP %+v", version, info)
		}
		printed := string(testkit.Must[[]byte](t)(exec.Command(p.Args[0], "--version").Output()))
		if want := fmt.Sprintf("%s %s (commit %s,", service, version, build["commit"]); !strings.HasPrefix(printed, want) {
			t.Errorf("--version prints %q, want %q", printed, want)
		}
		want := fmt.Sprintf("geminga_build_info{commit=%q,go_version=%q,version=%q} 1", build["commit"], build["go_version"], version)
		if !strings.Contains(testkit.ScrapeText(t, p), want) {
			t.Errorf("/metrics of %s has no %s", p.Name, want)
		}
	}
}

func awaitRecord(t *testing.T, r *otlptest.Receiver, is func(otlptest.Log) bool) {
	t.Helper()
	awaitOTLP(t, r, func(got *otlptest.Received) error {
		if !slices.ContainsFunc(got.Logs, is) {
			return fmt.Errorf("no such log record among %d", len(got.Logs))
		}
		return nil
	})
}

// checkLogs follows checkTraces.
func checkLogs(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) {
	awaitRecord(t, r, func(l otlptest.Log) bool { return l.Trace == traceID(1) })
	if !strings.Contains(c.Brokers[0].Tail(math.MaxInt), `"trace_id":"`+traceID(1)) {
		t.Error("no line of the broker names the trace")
	}
	for _, p := range c.All() {
		service, instance := identityOf(c, p)
		awaitRecord(t, r, func(l otlptest.Log) bool {
			return l.Body == service+" listens" && l.Severity == "INFO" && l.Resource["service.instance.id"] == instance &&
				l.Attributes["http"] == p.HTTP
		})
		lines := strings.Split(p.Tail(math.MaxInt), "\n")
		for _, text := range lines[1 : len(lines)-1] { // the first is the harness's, the last may be half written
			var line struct{ Process, Node string }
			if err := json.Unmarshal([]byte(text), &line); err != nil || line.Process != service || line.Node != instance {
				t.Errorf("%s logs %s", p.Name, text)
			}
		}
	}
}
