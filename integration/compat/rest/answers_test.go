package rest

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
)

var binDir = flag.String("bin", "../../../bin", "directory of the built daemons")

// step is a request and Pulsar's answer.
type step struct {
	Request, Send, Note string

	Status   int
	Headers  map[string]any
	Body     any
	KindOnly bool // of the body only the type counts
}

const (
	ordersStats  = "GET /admin/v2/persistent/acme/app/orders/stats"
	afterClients = "nobody connected"
)

func TestAnswers(t *testing.T) {
	o := harness.Options{Bin: *binDir, Bookies: 1, Brokers: 2, BrokerSets: []string{
		"advertisedAddress=127.0.0.1", "allowAutoNamespaceCreation=false", "defaultNumberOfNamespaceBundles=4",
		"defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0", "brokerDeleteInactiveTopicsEnabled=false",
		"ledgerStallTimeoutMillis=60000", // or a slow write starts a new ledger, and entry ids begin again
	}}
	t.Run("standalone", func(t *testing.T) {
		o.Dir = t.TempDir()
		p, url, err := harness.NewStandalone(o)
		check(t, err)
		askAll(t, &harness.Cluster{Brokers: []*harness.Proc{p}, URLs: []string{url}})
	})
	t.Run("cluster", func(t *testing.T) {
		o.Dir = t.TempDir()
		c, err := harness.NewCluster(o)
		check(t, err)
		askAll(t, c)
	})
}

func askAll(t *testing.T, c *harness.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	defer c.Kill()
	check(t, c.Start(ctx))
	for _, p := range c.Brokers {
		waitFor(ctx, t, p, "GET /admin/v2/brokers", `127.0.0.1`, len(c.Brokers))
	}
	accepted, asked, same, disconnect := readDifferences(t), 0, 0, func() {}
	for line := range strings.Lines(read(t, "testdata/pulsar-4.2.4.jsonl")) {
		var s step
		check(t, json.Unmarshal([]byte(line), &s))
		switch {
		case s.Note == afterClients:
			disconnect()
		case strings.HasSuffix(s.Request, "/load-report") && len(c.Brokers) > 1: // only a standalone has none
			s.Status, s.Body, s.KindOnly = http.StatusOK, map[string]any{}, true
		case s.Request == ordersStats:
			disconnect = connect(ctx, t, c)
		}
		status, header, body := ask(ctx, t, c.Brokers[asked%len(c.Brokers)], s.Request, s.Send)
		found := s.differences(status, header, body)
		asked++
		if len(found) == 0 {
			same++
		}
		for _, what := range found {
			what = strings.TrimSpace(s.Request+" "+s.Note) + ": " + what
			if i := slices.IndexFunc(accepted, func(d difference) bool { return d.pattern.MatchString(what) }); i >= 0 {
				accepted[i].seen = true
			} else {
				t.Error(what)
				if status >= 400 {
					t.Logf("%s", body)
				}
			}
		}
	}
	for _, d := range accepted {
		if !d.seen {
			t.Errorf("no difference any more: %s", d.pattern)
		}
	}
	t.Logf("%d of %d requests are answered as by Pulsar", same, asked)
}

// connect publishes 20 messages each to orders and parts, and leaves a consumer that has acknowledged three.
func connect(ctx context.Context, t *testing.T, c *harness.Cluster) (disconnect func()) {
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: c.URLs[0], Logger: plog.DefaultNopLogger()})
	check(t, err)
	t.Cleanup(client.Close)
	orders, err := client.CreateProducer(pulsar.ProducerOptions{Topic: "acme/app/orders", Name: "till", DisableBatching: true})
	check(t, err)
	parts, err := client.CreateProducer(pulsar.ProducerOptions{Topic: "acme/app/parts", DisableBatching: true})
	check(t, err)
	for i := range 20 {
		_, err = orders.Send(ctx, &pulsar.ProducerMessage{
			Payload: fmt.Append(nil, "order ", i), Key: fmt.Sprint("k", i%3), Properties: map[string]string{"n": fmt.Sprint(i)},
		})
		check(t, err)
		_, err = parts.Send(ctx, &pulsar.ProducerMessage{Payload: fmt.Append(nil, "part ", i)})
		check(t, err)
	}
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{
		Topic: orders.Topic(), SubscriptionName: "jobs", Type: pulsar.Shared, Name: "clerk", ReceiverQueueSize: 5,
		AckWithResponse: true,
	})
	check(t, err)
	for range 3 {
		m, err := consumer.Receive(ctx)
		check(t, err)
		check(t, consumer.Ack(m))
	}
	return func() {
		consumer.Close()
		orders.Close()
		parts.Close()
	}
}

func waitFor(ctx context.Context, t *testing.T, p *harness.Proc, request, word string, times int) {
	for {
		if _, _, body := ask(ctx, t, p, request, ""); strings.Count(string(body), word) == times {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func ask(ctx context.Context, t *testing.T, p *harness.Proc, request, send string) (int, http.Header, []byte) {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(ctx, method, "http://"+p.HTTP+path, strings.NewReader(send))
	check(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatalf("%v\n%s", err, p.Tail(60))
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	check(t, err)
	return resp.StatusCode, resp.Header, body
}

type difference struct {
	reason  string
	pattern *regexp.Regexp
	seen    bool
}

// readDifferences reads reasons, each followed by indented lines as the test prints them, in which * is any text.
func readDifferences(t *testing.T) (all []difference) {
	var reason string
	for line := range strings.SplitSeq(read(t, "testdata/differences.txt"), "\n") {
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '\t':
			pattern := strings.ReplaceAll(regexp.QuoteMeta(line[1:]), `\*`, ".*")
			all = append(all, difference{reason: reason, pattern: regexp.MustCompile("^" + pattern + "$")})
		default:
			reason = line
		}
	}
	return all
}

func TestDifferencesAreDocumented(t *testing.T) {
	page := read(t, "../../../docs/reference/compatibility.md")
	for _, d := range readDifferences(t) {
		if d.reason == "" || !strings.Contains(page, d.reason) {
			t.Errorf("docs/reference/compatibility.md does not say %q", d.reason)
		}
	}
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
