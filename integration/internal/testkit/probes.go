package testkit

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
)

// WaitReadyz polls the readiness endpoint until its answer is as wanted, and returns that.
func WaitReadyz(ctx context.Context, t *testing.T, addr, wanted string, good func(status int, body string) bool) string {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	last := ""
	for {
		if resp, err := http.Get("http://" + addr + "/readyz"); err == nil {
			body, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			last = fmt.Sprint(resp.StatusCode, " ", string(body))
			if good(resp.StatusCode, string(body)) {
				return last
			}
		}
		select {
		case <-ctx.Done():
			t.Fatalf("/readyz never answered %s; last: %s", wanted, last)
		case <-tick.C:
		}
	}
}

// WaitStatus polls the readiness endpoint for a status.
func WaitStatus(ctx context.Context, t *testing.T, addr string, want int) {
	t.Helper()
	WaitReadyz(ctx, t, addr, fmt.Sprint(want), func(status int, _ string) bool { return status == want })
}

// PageShows waits until a page of a process has a status and matches a pattern.
//
//nolint:revive // the context and the test are two of its six arguments
func PageShows(ctx context.Context, t *testing.T, p *harness.Proc, path string, status int, pattern string) {
	t.Helper()
	for want := regexp.MustCompile(pattern); ; time.Sleep(200 * time.Millisecond) {
		resp := Must[*http.Response](t)(http.Get("http://" + p.HTTP + path))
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

// SaysNotReady waits until /readyz and /status give the reason.
func SaysNotReady(ctx context.Context, t *testing.T, p *harness.Proc, reason string) {
	t.Helper()
	PageShows(ctx, t, p, "/readyz", http.StatusServiceUnavailable, reason)
	PageShows(ctx, t, p, "/status", http.StatusOK, `"ready":false.*`+reason)
}

// ScrapeText returns the page /metrics.
func ScrapeText(t *testing.T, p *harness.Proc) string {
	resp := Must[*http.Response](t)((&http.Client{Transport: p.Client.Transport, Timeout: time.Minute}).Get("http://" + p.HTTP + "/metrics"))
	defer resp.Body.Close()
	return string(Must[[]byte](t)(io.ReadAll(resp.Body)))
}

// MetricSum adds up the series of a metric.
func MetricSum(t *testing.T, p *harness.Proc, name string) (sum float64) {
	for line := range strings.Lines(ScrapeText(t, p)) {
		fields := strings.Fields(line)
		if strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ") {
			sum += Must[float64](t)(strconv.ParseFloat(fields[len(fields)-1], 64))
		}
	}
	return sum
}
