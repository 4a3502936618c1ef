package security

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/security/auth"
)

// disclosed gathers everything that daemons answer, log and export.
type disclosed struct {
	mu   sync.Mutex
	text strings.Builder
}

func (d *disclosed) add(b []byte) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.text.Write(b)
	return d.text.String()
}

// TestAuthenticatedCluster: brokers call each other, a client outlives its tokens, and no secret shows anywhere.
func TestAuthenticatedCluster(t *testing.T) {
	const topic, hash = "/admin/v2/persistent/public/default/guarded", "$apr1$x.Y/z019$e2xzIfTxHVIsB24OFmiGF/"
	ctx, seen := testkit.Deadline(t, 3*time.Minute), &disclosed{}
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		seen.add(body)
	}))
	t.Cleanup(collector.Close)
	secret := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("PLANTED!", 4)))
	root := strings.TrimSpace(string(testkit.Must[[]byte](t)(
		exec.Command(*testkit.BinDir+"/brokerd", "tokens", "create", "-sk", secret, "-s", "root").Output())))
	c := testkit.StartCluster(t, harness.Options{
		Bookies: 1, Brokers: 2,
		BrokerSets: []string{
			"authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=root", "authenticationRefreshCheckSeconds=1",
			"authenticationProviders=AuthenticationProviderToken,AuthenticationProviderBasic", "tokenSecretKey=data:;base64," + secret,
			"basicAuthConf=data:,alice:" + hash, "brokerClientAuthenticationPlugin=AuthenticationToken",
			"brokerClientAuthenticationParameters=" + root,
			"managedLedgerPassword=PLANTED", "tlsKeyStorePassword=PLANTED", "logLevel=debug", "pprofEnabled=true",
			"tokenAllowedClockSkewSeconds=60",
		},
		Env: []string{
			"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL, "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf",
			"OTEL_EXPORTER_OTLP_HEADERS=key=PLANTED",
			"OTEL_TRACES_SAMPLER=always_on", "OTEL_METRIC_EXPORT_INTERVAL=500", "OTEL_BSP_SCHEDULE_DELAY=100",
			"OTEL_BLRP_SCHEDULE_DELAY=100",
		},
	})
	call := func(b *harness.Proc, authorization, request, body string, want int) string {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		req := testkit.Must[*http.Request](t)(http.NewRequestWithContext(ctx, method, "http://"+b.HTTP+path, strings.NewReader(body)))
		req.Header.Set("Authorization", authorization)
		resp := testkit.Must[*http.Response](t)(http.DefaultClient.Do(req))
		defer resp.Body.Close()
		answer := testkit.Must[[]byte](t)(io.ReadAll(resp.Body))
		seen.add(answer)
		if resp.StatusCode != want {
			t.Fatalf("%s: %d %s", request, resp.StatusCode, answer)
		}
		return string(answer)
	}
	await := func(what string, done func() bool) {
		t.Helper()
		for ; !done(); time.Sleep(100 * time.Millisecond) {
			if ctx.Err() != nil {
				t.Fatal("waited in vain for " + what)
			}
		}
	}
	first, asRoot, asAlice := c.Brokers[0], "Bearer "+root, "Basic YWxpY2U6MTIzNDU2"
	for _, b := range c.Brokers {
		await("gossip", func() bool { return strings.Contains(call(b, asRoot, "GET /admin/v2/brokers", "", 200), ",") })
	}
	call(first, asRoot, "PUT "+topic+"/partitions", "4", 204)
	call(first, asAlice, "GET "+topic+"/partitioned-stats", "", 403)
	call(first, asRoot, "POST /admin/v2/namespaces/public/default/permissions/alice", `["produce","consume"]`, 204)

	key := testkit.Must[auth.Key](t)(auth.ReadSecretKey(secret))
	shortLived := pulsar.NewAuthenticationTokenFromSupplier(func() (string, error) {
		return key.Sign("", auth.Claims{"sub": "root", "exp": time.Now().Unix() + 1}, nil)
	})
	client := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
		URL: c.URLs[0], Authentication: shortLived, Logger: plog.DefaultNopLogger(),
	}))
	defer client.Close()
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "guarded"}))
	accepted := func() string {
		_, rest, _ := strings.Cut(testkit.ScrapeText(t, first), "\npulsar_expiring_token_minutes_sum")
		line, _, _ := strings.Cut(rest, "\n")
		return line
	}
	before := accepted()
	await("a new token", func() bool { return accepted() != before })
	testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("m")}))
	producer.Close()

	for _, b := range c.Brokers {
		if stats := call(b, asAlice, "GET "+topic+"/partitioned-stats", "", 200); !strings.Contains(stats, `"msgInCounter":1`) {
			t.Errorf("%s: %s", b.Name, stats)
		}
		for _, path := range []string{
			testkit.ConfigurationPath + "/runtime", testkit.ConfigurationPath + "/values", "/status", "/debug/pprof/cmdline",
			"/admin/v2/brokers/health",
		} {
			for _, wrong := range []string{
				"", "Bearer PLANTED", asRoot + "AAAA", "Basic " + base64.StdEncoding.EncodeToString([]byte("PLANTED:PLANTED")),
			} {
				call(b, wrong, "GET "+path, "", 401)
			}
			call(b, asRoot, "GET "+path, "", 200)
		}
		call(b, asRoot, "POST "+testkit.ConfigurationPath+"/tokenSecretKey/PLANTED", "", 412)
		call(b, "", "GET /metrics", "", 200)
		for _, command := range []string{"config", "health"} {
			seen.add(testkit.Must[[]byte](t)(exec.Command(b.Args[0], append([]string{command}, b.Args[2:]...)...).CombinedOutput()))
		}
	}
	for _, exported := range []string{
		"/tokenSecretKey/", "pulsar.authentication.operation.count", "messaging.system", `reason="INVALID_TOKEN"} 10`,
	} {
		await(exported, func() bool { return strings.Contains(seen.add(nil), exported) })
	}
	for _, b := range c.Brokers {
		_, log, _ := strings.Cut(string(testkit.Must[[]byte](t)(os.ReadFile(b.Log))), "\n") // the harness writes the command line first
		seen.add([]byte(log))
	}
	anyToken, _, _ := strings.Cut(root, ".")
	for _, planted := range []string{"PLANTED", secret, hash, anyToken, asAlice} {
		if before, _, found := strings.Cut(seen.add(nil), planted); found {
			t.Errorf("%s shows after %q", planted, before[max(0, len(before)-200):])
		}
	}
}
