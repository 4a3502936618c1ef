package telemetry

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
	"geminga/pkg/testkit/otlptest"
)

// checkKnownWorkload is the first use of a cluster: 100 messages of 1,000 bytes are published and received, and 60 acknowledged.
func checkKnownWorkload(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) {
	ctx, client := testkit.Deadline(t, 2*time.Minute), testkit.NewClient(t, c.URLs[0])
	consumer := testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
		Topic: "known", SubscriptionName: "s", Type: pulsar.Shared, AckWithResponse: true,
	}))
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: "known", Name: "p", DisableBatching: true,
	}))
	for i := range 100 {
		testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: make([]byte, 1000)}))
		if m := testkit.Must[pulsar.Message](t)(consumer.Receive(ctx)); i < 60 {
			if err := consumer.Ack(m); err != nil {
				t.Fatal(err)
			}
		}
	}
	const entry = 1000 + 10 + 15 // payload; magic number, checksum and size; the client's metadata
	totals := map[float64]string{
		0: "consumer.message.redeliver.count topic.subscription.delayed.entry.count topic.publish.rate.limit.count",
		1: "topic.producer.count topic.consumer.count topic.subscription.count managed_ledger.count " +
			"managed_ledger.ledger.rollover.count",
		40: "managed_ledger.backlog.count consumer.message.unack.count geminga.broker.subscription.backlog",
		60: "consumer.message.ack.count",
		100: `message.incoming.count message.outgoing.count topic.message.incoming.count topic.message.outgoing.count
			producer.message.incoming.count consumer.message.outgoing.count topic.publish.latency managed_ledger.entry.size`,
		900:        "consumer.permit.count",
		40 * entry: "topic.storage.backlog.size",
		100 * entry: `message.incoming.size message.outgoing.size topic.message.incoming.size topic.message.outgoing.size
			producer.message.incoming.size consumer.message.outgoing.size topic.storage.logical.size managed_ledger.message.outgoing.logical.size`,
		3 * 100 * entry: "managed_ledger.message.outgoing.replicated.size",
		3:               "geminga.bookieclient.bookies",
		4:               "geminga.cluster.members",
	}
	_, broker := identityOf(c, c.Brokers[0])
	awaitOTLP(t, r, func(got *otlptest.Received) (err error) {
		for want, names := range totals {
			for name := range strings.FieldsSeq(names) {
				if !strings.HasPrefix(name, "geminga.") {
					name = "pulsar.broker." + name
				}
				if m, ok := got.Metrics[name][broker]; !ok || m.Total() != want {
					err = errors.Join(err, fmt.Errorf("%s: want %v, got %v", name, want, m.Points))
				}
			}
		}
		return err
	})
}

// documentedMetric is a row of docs/reference/metrics.md that has an OTLP name.
type documentedMetric struct {
	prometheus, name, kind, unit string
	attributes                   []string
}

// documentedMetrics returns them by name. Of two rows, the later is the one with all switches on.
func documentedMetrics(t *testing.T) map[string]documentedMetric {
	rows := map[string]documentedMetric{}
	text := string(testkit.Must[[]byte](t)(os.ReadFile("../../docs/reference/metrics.md")))
	for line := range strings.Lines(strings.NewReplacer("`", "", " ", "").Replace(text)) {
		if cell := strings.Split(line, "|"); len(cell) >= 8 && strings.Contains(cell[2], ".") {
			rows[cell[2]] = documentedMetric{cell[1], cell[2], cell[3], cell[4], strings.Split(cell[5], ",")}
		}
	}
	return rows
}

// check compares what a process has exported with the row, and with its /metrics before and after.
func (d *documentedMetric) check(m otlptest.Metric, before, after map[string]float64) error {
	if m.Kind != d.kind || m.Unit != d.unit || m.Description == "" {
		return fmt.Errorf("%s is a %s in %q (%q), documented as a %s in %q", d.name, m.Kind, m.Unit, m.Description, d.kind, d.unit)
	}
	for _, p := range m.Points {
		for key := range p.Attributes {
			if !slices.Contains(d.attributes, key) {
				return fmt.Errorf("%s has the undocumented attribute %s", d.name, key)
			}
		}
	}
	scraped := d.prometheus
	if d.kind == "histogram" {
		scraped += "_count"
	}
	a, ok := before[scraped]
	if b, v := after[scraped], m.Total(); d.prometheus != "" && (!ok || v < min(a, b) || v > max(a, b)) {
		return fmt.Errorf("%s is %v, and on /metrics %v before and %v after", d.name, v, a, b)
	}
	return nil
}

// useRareMetrics does what some metrics need to have a series: a schema, a seek by time, and a compaction.
func useRareMetrics(t *testing.T, c *harness.Cluster) {
	client, schema := testkit.NewClient(t, c.URLs[0]), pulsar.NewStringSchema(nil)
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "rare", Schema: schema}))
	consumer := testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
		Topic: "rare", SubscriptionName: "s", Schema: schema,
	}))
	testkit.Must[pulsar.MessageID](t)(producer.Send(testkit.Deadline(t, time.Minute), &pulsar.ProducerMessage{Value: "text"}))
	if err := consumer.SeekByTime(time.Now()); err != nil {
		t.Fatal(err)
	}
	url := "http://" + c.Brokers[0].HTTP + "/admin/v2/persistent/public/default/rare/compaction"
	request := testkit.Must[*http.Request](t)(http.NewRequestWithContext(testkit.Deadline(t, time.Minute), http.MethodPut, url, nil))
	testkit.Must[*http.Response](t)(http.DefaultClient.Do(request)).Body.Close()
}

// checkDocumentedMetrics wants every row to arrive, and nothing else. A gauge may go up and down between two scrapes, so a row
// is tried again until it has held once.
func checkDocumentedMetrics(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) {
	useRareMetrics(t, c)
	ctx, rows := testkit.Deadline(t, 2*time.Minute), documentedMetrics(t)
	scrape := func() map[string]map[string]float64 {
		all := map[string]map[string]float64{}
		for _, p := range c.All() {
			_, instance := identityOf(c, p)
			all[instance] = testkit.Must[map[string]float64](t)(torture.Watch{HTTP: p.HTTP}.Metrics(ctx))
		}
		return all
	}
	faults := map[string]error{}
	for name := range rows {
		faults[name] = fmt.Errorf("%s has not arrived", name)
	}
	for try := 0; try < 20 && len(faults) > 0; try++ {
		before, exported, after := scrape(), nextExport(t, c, r), scrape()
		for name, processes := range exported {
			row, ok := rows[name]
			if !ok && !strings.HasPrefix(name, "go.") {
				faults[name] = fmt.Errorf("%s is not documented", name)
			} else if faults[name] != nil {
				delete(faults, name)
				for instance, m := range processes {
					if err := row.check(m, before[instance], after[instance]); err != nil {
						faults[name] = err
					}
				}
			}
		}
	}
	for _, err := range faults {
		t.Error(err)
	}
	t.Logf("%d documented metrics", len(rows))
}

// nextExport returns metrics that every process has collected after the call.
func nextExport(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) (metrics map[string]map[string]otlptest.Metric) {
	now := uint64(time.Now().UnixNano())
	awaitOTLP(t, r, func(got *otlptest.Received) error {
		for _, p := range c.All() {
			_, instance := identityOf(c, p)
			if m, ok := got.Metrics["geminga.build.info"][instance]; !ok || m.Points[0].Time < now {
				return fmt.Errorf("%s exports no metrics", p.Name)
			}
		}
		metrics, got.Metrics = got.Metrics, map[string]map[string]otlptest.Metric{}
		return nil
	})
	return metrics
}
