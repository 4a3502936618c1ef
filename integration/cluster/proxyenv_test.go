package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// Traffic within a cluster takes no proxy, and the export of telemetry does.
func TestProxyVariables(t *testing.T) {
	t.Parallel()
	const host, collector = "LocalHost", "collector.invalid:4318" // Go exempts only "localhost" and loopback's numbers from a proxy
	ctx := testkit.Deadline(t, 30*time.Second)
	exported := make(chan struct{})
	noteExport := sync.OnceFunc(func() { close(exported) })
	var complain sync.Once
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == collector {
			noteExport()
			return
		}
		complain.Do(func() { t.Errorf("the proxy is asked for %s %s", r.Method, r.RequestURI) })
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	env := []string{
		"HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "NO_PROXY=", "no_proxy=",
		"OTEL_EXPORTER_OTLP_ENDPOINT=http://" + collector, "OTEL_METRIC_EXPORT_INTERVAL=500",
	}
	named := "advertisedAddress=" + host
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Env: env, BookieSets: []string{named}})
	bookies := strings.ReplaceAll(strings.Join(c.Services(), ","), "127.0.0.1", host)
	var brokers []*harness.Proc
	for range 2 {
		brokers = append(brokers,
			launchReady(ctx, t, testkit.Must[*harness.Proc](t)(c.NewBroker(named, "metadataStoreUrl=bookied:"+bookies))))
	}
	testkit.PageShows(ctx, t, brokers[0], "/admin/v2/brokers", http.StatusOK, `","`)
	client := testkit.NewClient(t, c.URLs[0])
	for i := range 8 {
		sendOne(ctx, t, client, fmt.Sprintf("non-persistent://public/default/t%d", i))
	}
	sendOne(ctx, t, client, "stored")
	for _, b := range brokers { // each asks the other
		testkit.PageShows(ctx, t, b, "/admin/v2/non-persistent/public/default", http.StatusOK, "")
	}
	order := exec.CommandContext(ctx, c.Bookies[0].Args[0], "read-only", "--off", "--id", "bookie-1", "--bookies", bookies)
	order.Env = env
	if out, err := order.CombinedOutput(); err != nil {
		t.Errorf("read-only: %v: %s", err, out)
	}
	select {
	case <-exported:
	case <-ctx.Done():
		t.Error("no telemetry has come through the proxy")
	}
}
