package integration

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/harness"
	"geminga/integration/torture"
	"geminga/rpc/pulsarpb"
)

// pageShows waits until a page of a process has a status and matches a pattern.
func pageShows(ctx context.Context, t *testing.T, p *harness.Proc, path string, status int, pattern string) {
	t.Helper()
	for want := regexp.MustCompile(pattern); ; time.Sleep(200 * time.Millisecond) {
		resp := must[*http.Response](t)(http.Get("http://" + p.HTTP + path))
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode == status && want.Match(body) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%s of %s is not %d with %q, but %d: %.3000s", path, p.Name, status, pattern, resp.StatusCode, body)
		}
	}
}

func saysNotReady(ctx context.Context, t *testing.T, p *harness.Proc, reason string) {
	t.Helper()
	pageShows(ctx, t, p, "/readyz", http.StatusServiceUnavailable, reason)
	pageShows(ctx, t, p, "/status", http.StatusOK, `"ready":false.*`+reason)
}

func hasSeries(ctx context.Context, t *testing.T, p *harness.Proc, lines ...string) {
	t.Helper()
	for _, line := range lines {
		pageShows(ctx, t, p, "/metrics", http.StatusOK, "\n"+regexp.QuoteMeta(line)+"\n")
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
	if t.Logf("a new producer, after %v: %v", round(time.Since(began)), err); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the client is not told %q", reason)
	}
}

func lookupText(url, topic string) string {
	c, err := torture.Join(strings.TrimPrefix(url, "pulsar://"), "")
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	return fmt.Sprint(c.Ask(torture.Lookup(topic), pulsarpb.BaseCommand_LOOKUP_RESPONSE))
}

// Without deduplication: a producer that was made to send again would show as duplicates.
func TestStandaloneNamesItsFullDisk(t *testing.T) {
	t.Parallel()
	ctx, disk := deadline(t, 3*time.Minute), smallDisk(t, "512m")
	p, url := startStandalone(t, "journalDirectory="+disk, "journalMaxSizeMB=16")
	client, topic := newClient(t, url), topicName(t)
	s := startStream(ctx, t, client, topic, false)
	s.progress(ctx, t, 100, "before the disk is full")
	before := len(p.Tail(1 << 20))

	fillDisk(t, filepath.Join(disk, filler))
	saysNotReady(ctx, t, p, "the disk of bookie bookie-1 is nearly full.*"+regexp.QuoteMeta(disk))
	hasSeries(ctx, t, p, `geminga_bookie_read_only{bookie="bookie-1",reason="disk"} 1`, "geminga_bookieclient_writable 0",
		`geminga_bookie_disk_size_bytes{bookie="bookie-1",dir="journal"} 5.36870912e+08`)
	pageShows(ctx, t, p, "/admin/v2/brokers/health", http.StatusServiceUnavailable, "nearly full")
	pageShows(ctx, t, p, "/status.html", http.StatusOK, "ok")
	pageShows(ctx, t, p, "/readyz?exclude=writes", http.StatusOK, `"warnings":.*nearly full`)
	pageShows(ctx, t, p, "/readyz?exclude=wrties", http.StatusBadRequest, "wrties")
	producerIsRefused(t, client, topic+"-new", "disk nearly full")

	if err := os.Remove(filepath.Join(disk, filler)); err != nil {
		t.Fatal(err)
	}
	roundTrip(ctx, t, client, topic+"-new")
	pageShows(ctx, t, p, "/readyz", http.StatusOK, `{"ready":true,"reasons":\[\]}`)
	s.progress(ctx, t, 100, "there is room again")
	s.stop()
	verify(ctx, t, client, s.log)
	loggedOnce(t, p, before, "disk nearly full: no entries")
	loggedOnce(t, p, before, "no ledger can be created")
}

func TestFrozenBookiesAreNamed(t *testing.T) {
	t.Parallel()
	ctx := deadline(t, 4*time.Minute)
	c := startCluster(t, harness.Options{Bookies: 3, Brokers: 1})
	broker, bookie := c.Brokers[0], c.Bookies[0]
	client, topic := newClient(t, c.URLs[0]), topicName(t)
	s := startStream(ctx, t, client, topic, false)
	s.progress(ctx, t, 100, "before bookies freeze")
	hasSeries(ctx, t, broker, `geminga_cluster_members{role="bookie",state="alive"} 3`)

	before := len(broker.Tail(1 << 20))
	signal(t, syscall.SIGSTOP, c.Bookies[1:])
	lookup := make(chan string, 1) // the Go client shows the code of a failed lookup, and drops its text
	go func() { lookup <- lookupText(c.URLs[0], "persistent://public/elsewhere/topic") }()
	producerIsRefused(t, client, topic+"-new", "MetadataError")
	if text := <-lookup; !strings.Contains(text, "no answer from bookie-2, bookie-3") {
		t.Errorf("a lookup is told: %s", text)
	}
	saysNotReady(ctx, t, bookie, "the metadata group has no leader")
	saysNotReady(ctx, t, broker, "cannot create a ledger: the metadata group has no leader.*no answer from bookie-2, bookie-3")
	hasSeries(ctx, t, bookie, `geminga_bookie_leaderless_groups{bookie="bookie-1"} 4`, `geminga_cluster_members{role="bookie",state="gone"} 2`)
	hasSeries(ctx, t, broker, "geminga_bookieclient_writable 0", `geminga_bookieclient_bookies{state="silent"} 2`)
	loggedOnce(t, broker, before, "no ledger can be created")

	signal(t, syscall.SIGCONT, c.Bookies[1:2])
	pageShows(ctx, t, broker, "/readyz", http.StatusOK, `"warnings":\["no answer from bookie-3"\]`)
	s.progress(ctx, t, 100, "a majority is back")
	s.stop()
	signal(t, syscall.SIGCONT, c.Bookies[2:])
	for _, p := range c.All() {
		pageShows(ctx, t, p, "/readyz", http.StatusOK, `{"ready":true,"reasons":\[\]}`)
	}
	roundTrip(ctx, t, client, topic+"-new")
	verify(ctx, t, client, s.log)
}

// A bookie that an operator has set read-only does not hold a rolling restart up.
func TestRollingRestartByReadyz(t *testing.T) {
	t.Parallel()
	ctx := deadline(t, 3*time.Minute)
	c := startCluster(t, harness.Options{Bookies: 3, Brokers: 1})
	must[string](t)(c.Order(ctx, "read-only", "bookie-3"))
	pageShows(ctx, t, c.Bookies[2], "/readyz", http.StatusOK, `"warnings":.*bookie-3 is set read-only`)
	client := newClient(t, c.URLs[0])
	for _, p := range c.All() {
		if err := p.Term(30 * time.Second); err != nil {
			t.Fatal(err)
		}
		restart(ctx, t, p)
		roundTrip(ctx, t, client, topicName(t))
	}
}
