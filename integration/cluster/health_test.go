package cluster

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func hasSeries(ctx context.Context, t *testing.T, p *harness.Proc, lines ...string) {
	t.Helper()
	for _, line := range lines {
		testkit.PageShows(ctx, t, p, "/metrics", http.StatusOK, "\n"+regexp.QuoteMeta(line)+"\n")
	}
}

func loggedOnce(t *testing.T, p *harness.Proc, before int, text string) {
	t.Helper()
	if n := strings.Count(p.Tail(1 << 20)[before:], text); n != 1 {
		t.Errorf("%s has logged %q %d times", p.Name, text, n)
	}
}

func producerIsRefused(t *testing.T, client pulsar.Client, topic, reason string) {
	t.Helper()
	began := time.Now()
	_, err := client.CreateProducer(pulsar.ProducerOptions{Topic: topic})
	t.Logf("a new producer, after %v: %v", testkit.Round(time.Since(began)), err)
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the client is not told %q", reason)
	}
}

// Without deduplication: a producer that was made to send again would show as duplicates.
func TestStandaloneNamesItsFullDisk(t *testing.T) {
	t.Parallel()
	ctx, disk := testkit.Deadline(t, 3*time.Minute), testkit.SmallDisk(t, "512m")
	p, url := testkit.StartStandalone(t, "journalDirectory="+disk, "journalMaxSizeMB=16")
	client, topic := testkit.NewClient(t, url), testkit.TopicName(t)
	s := testkit.StartStream(ctx, t, client, topic, false)
	s.Progress(ctx, t, 100, "before the disk is full")
	before := len(p.Tail(1 << 20))

	testkit.FillDisk(t, filepath.Join(disk, testkit.Filler))
	testkit.SaysNotReady(ctx, t, p, "the disk of bookie bookie-1 is nearly full.*"+regexp.QuoteMeta(disk))
	hasSeries(ctx, t, p, `geminga_bookie_read_only{bookie="bookie-1",reason="disk"} 1`, "geminga_bookieclient_writable 0",
		`geminga_bookie_disk_size_bytes{bookie="bookie-1",dir="journal"} 5.36870912e+08`)
	testkit.PageShows(ctx, t, p, "/admin/v2/brokers/health", http.StatusServiceUnavailable, "nearly full")
	testkit.PageShows(ctx, t, p, "/status.html", http.StatusOK, "ok")
	testkit.PageShows(ctx, t, p, "/readyz?exclude=writes", http.StatusOK, `"warnings":.*nearly full`)
	testkit.PageShows(ctx, t, p, "/readyz?exclude=wrties", http.StatusBadRequest, "wrties")
	producerIsRefused(t, client, topic+"-new", "disk nearly full")

	if err := os.Remove(filepath.Join(disk, testkit.Filler)); err != nil {
		t.Fatal(err)
	}
	testkit.RoundTrip(ctx, t, client, topic+"-new")
	testkit.PageShows(ctx, t, p, "/readyz", http.StatusOK, `{"ready":true,"reasons":\[\]}`)
	s.Progress(ctx, t, 100, "there is room again")
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
	loggedOnce(t, p, before, "disk nearly full: no entries")
	loggedOnce(t, p, before, "no ledger can be created")
}

func TestFrozenBookiesAreNamed(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 4*time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1})
	broker, bookie := c.Brokers[0], c.Bookies[0]
	client, topic := testkit.NewClient(t, c.URLs[0]), testkit.TopicName(t)
	s := testkit.StartStream(ctx, t, client, topic, false)
	s.Progress(ctx, t, 100, "before bookies freeze")
	hasSeries(ctx, t, broker, `geminga_cluster_members{role="bookie",state="alive"} 3`)

	before := len(broker.Tail(1 << 20))
	testkit.Signal(t, syscall.SIGSTOP, c.Bookies[1:])
	lookup := make(chan string, 1) // the Go client shows the code of a failed lookup, and drops its text
	go func() { lookup <- testkit.LookupText(c.URLs[0], "persistent://public/elsewhere/topic") }()
	producerIsRefused(t, client, topic+"-new", "MetadataError")
	if text := <-lookup; !strings.Contains(text, "no answer from bookie-2, bookie-3") {
		t.Errorf("a lookup is told: %s", text)
	}
	testkit.SaysNotReady(ctx, t, bookie, "the metadata group has no leader")
	testkit.SaysNotReady(ctx, t, broker,
		"cannot create a ledger: the metadata group has no leader.*no answer from bookie-2, bookie-3")
	hasSeries(ctx, t, bookie, `geminga_bookie_leaderless_groups{bookie="bookie-1"} 4`,
		`geminga_cluster_members{role="bookie",state="gone"} 2`)
	hasSeries(ctx, t, broker, "geminga_bookieclient_writable 0", `geminga_bookieclient_bookies{state="silent"} 2`)
	loggedOnce(t, broker, before, "no ledger can be created")

	testkit.Signal(t, syscall.SIGCONT, c.Bookies[1:2])
	testkit.PageShows(ctx, t, broker, "/readyz", http.StatusOK, `"warnings":\["no answer from bookie-3"\]`)
	s.Progress(ctx, t, 100, "a majority is back")
	s.Stop()
	testkit.Signal(t, syscall.SIGCONT, c.Bookies[2:])
	for _, p := range c.All() {
		testkit.PageShows(ctx, t, p, "/readyz", http.StatusOK, `{"ready":true,"reasons":\[\]}`)
	}
	testkit.RoundTrip(ctx, t, client, topic+"-new")
	testkit.Verify(ctx, t, client, s.Log)
}

// A bookie that an operator has set read-only does not hold a rolling restart up.
func TestRollingRestartByReadyz(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 3*time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1})
	testkit.Must[string](t)(c.Order(ctx, "read-only", "bookie-3"))
	testkit.PageShows(ctx, t, c.Bookies[2], "/readyz", http.StatusOK, `"warnings":.*bookie-3 is set read-only`)
	client := testkit.NewClient(t, c.URLs[0])
	for _, p := range c.All() {
		if err := p.Term(30 * time.Second); err != nil {
			t.Fatal(err)
		}
		testkit.Restart(ctx, t, p)
		testkit.RoundTrip(ctx, t, client, testkit.TopicName(t))
	}
}
