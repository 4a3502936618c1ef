package stats_test

import (
	"context"
	"math"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"geminga/pkg/observe/telemetry"
	"geminga/pkg/testkit/brokertest"
)

func newTelemetry(t testing.TB) *telemetry.Telemetry {
	tel, err := telemetry.New(telemetry.Options{ServiceName: "brokerd"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tel.Shutdown(context.Background()) })
	return tel
}

func scrapeOf(t testing.TB, tel *telemetry.Telemetry) scraped {
	w := httptest.NewRecorder()
	tel.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return scraped{t, w.Body.String()}
}

type scraped struct {
	t    testing.TB
	text string
}

var absent = math.Inf(-1)

// sum adds the series that a query selects: a name, then texts that their labels contain or, after a "!", do not.
func (s scraped) sum(query string) (sum float64, n int) {
	words := strings.Fields(query)
	for line := range strings.Lines(s.text) {
		rest, ok := strings.CutPrefix(line, words[0])
		if !ok || rest[0] != '{' && rest[0] != ' ' || slices.ContainsFunc(words[1:], func(w string) bool {
			w, not := strings.CutPrefix(w, "!")
			return strings.Contains(rest, w) == not
		}) {
			continue
		}
		v, _ := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' '):]), 64)
		sum, n = sum+v, n+1
	}
	if n == 0 {
		return absent, 0
	}
	return sum, n
}

func (s scraped) has(want map[string]float64) {
	s.t.Helper()
	for query, v := range want {
		if got, _ := s.sum(query); got != v && !(math.Abs(got-v) < 1e-9) {
			s.t.Errorf("%s is %v, want %v", query, got, v)
		}
	}
}

// The instruments carry Pulsar's names and attributes, and count what happens.
func TestMetrics(t *testing.T) {
	tel := newTelemetry(t)
	s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.MeterProvider = tel.MeterProvider() })
	tel.SetSource(s.Stats.Metrics)
	p := brokertest.Connect(t, s)
	brokertest.Steps(t, s.Services().Catalog.CreatePartitions(t.Context(), brokertest.Parse(t, brokertest.Name(1)), 4), nil)
	p.Producer(brokertest.Name(1)+"-partition-3", 1, "")
	p.Publish(1, 0, "x")
	p.Publish(1, 1, "y")
	labels := ` {pulsar_domain="persistent",pulsar_namespace="public/default",pulsar_partition_index="3",pulsar_tenant="public",pulsar_topic="` +
		brokertest.Name(1) + `"}`
	classic := ` {cluster="standalone",namespace="public/default",topic="` + brokertest.Name(1) + `-partition-3"}`
	scrapeOf(t, tel).has(map[string]float64{
		"pulsar_broker_topic_message_incoming_count_total" + labels: 2,
		"pulsar_in_messages_total" + classic:                        2,
		"pulsar_broker_connection_create_operation_count_total":     1,
		"pulsar_broker_connection_count":                            2, // one active, one opened
		"pulsar_broker_topic_load_concurrent_usage":                 0,
		"pulsar_broker_request_topic_lookup_duration_seconds_count": 1,
		"pulsar_broker_topic_message_outgoing_count_total":          0,
	})
}
