package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/security/certs"
	"geminga/pkg/security/mtls"
)

func needsSecure(t *testing.T) {
	t.Helper()
	if !*testkit.Secure {
		t.Skip("needs -secure (make campaign WHAT=secure)")
	}
}

// startWithClient starts three bookies and two brokers with deduplication. The client of a secure cluster has a token whose role
// may only produce and consume in public/default.
func startWithClient(t *testing.T, secure bool) (*harness.Cluster, pulsar.Client) {
	t.Helper()
	c := testkit.StartCluster(t, harness.Options{
		Bookies: 3, Brokers: 2, Secure: secure, BrokerSets: []string{"brokerDeduplicationEnabled=true"},
	})
	if !secure {
		return c, testkit.NewClient(t, c.ServiceURL())
	}
	resp := testkit.Must[*http.Response](t)(
		c.Brokers[0].Client.Post("https://"+c.Brokers[0].HTTP+"/admin/v2/namespaces/public/default/permissions/app",
			"application/json", strings.NewReader(`["produce","consume"]`)))
	resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		t.Fatal(resp.Status)
	}
	token := testkit.RunDaemon(t, "brokerd", "tokens", "create", "--private-key", c.Secret("clients/token.key"), "--subject", "app")
	client := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
		URL: c.ServiceURL(), OperationTimeout: 30 * time.Second, Logger: plog.DefaultNopLogger(),
		TLSTrustCertsFilePath: c.Secret("clients/ca.pem"), TLSValidateHostname: true,
		Authentication: pulsar.NewAuthenticationToken(token),
	}))
	t.Cleanup(client.Close)
	return c, client
}

// handSecrets copies a process's files into a directory of its own, as an operator would, and returns that.
func handSecrets(t *testing.T, c *harness.Cluster, p *harness.Proc) string {
	t.Helper()
	kind, _, _ := strings.Cut(p.Name, "-")
	dir := c.Secret(p.Name)
	os.MkdirAll(dir, 0o700)
	for _, path := range testkit.Must[[]string](t)(filepath.Glob(c.Secret("cluster/" + kind + "/*"))) {
		err := certs.WriteFile(filepath.Join(dir, filepath.Base(path)), testkit.Must[[]byte](t)(os.ReadFile(path)), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func refusedByAllBookies(ctx context.Context, t *testing.T, c *harness.Cluster, e *mtls.Endpoint, reason string) {
	t.Helper()
	if err := e.Diagnose(ctx, c.Services()); strings.Count(fmt.Sprint(err), reason) != len(c.Bookies) {
		t.Errorf("want %q of each bookie: %v", reason, err)
	}
}

func checkGossipUnderstood(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, p := range c.All() {
		if testkit.TimesLogged(p, "ecrypt")+testkit.TimesLogged(p, "ncrypt") > 0 {
			t.Errorf("%s could not read some gossip", p.Name)
		}
	}
}

// TestSecureRotation replaces the CA and the gossip key under load, one process after the other.
func TestSecureRotation(t *testing.T) {
	needsSecure(t)
	ctx := testkit.Deadline(t, 5*time.Minute)
	c, client := startWithClient(t, true)
	c.Kill()
	for _, p := range c.All() {
		p.Args = append(p.Args, "--set", "clusterSecretsDirectory="+handSecrets(t, c, p))
	}
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	old := handSecrets(t, c, &harness.Proc{Name: "operator-old"})
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	s.Progress(ctx, t, 10_000, "warming up")
	s.Log.Gap()
	s.Progress(ctx, t, 30_000, "before the rotation")
	t.Logf("longest time without a receipt, no change (producers send every 50 ms): %v", s.Log.Gap().Round(time.Millisecond))
	for i, step := range []string{"trust", "switch", "drop"} {
		testkit.RunDaemon(t, "bookied", "certs", "rotate", "--dir", c.Secret("cluster"), "--step", step)
		for _, p := range c.All() {
			handSecrets(t, c, p)
			for testkit.TimesLogged(p, "reloaded the gossip keys") <= i || testkit.TimesLogged(p, "/ca.crt") <= i {
				s.Progress(ctx, t, 400, p.Name+" reads the files of "+step)
			}
		}
		s.Progress(ctx, t, 24_000, step) // three seconds or more, in which the old connections end
		t.Logf("longest time without a receipt, step %s: %v", step, s.Log.Gap().Round(time.Millisecond))
	}
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
	if s.Log.Failed() > 0 || testkit.TimesLogged(c.Bookies[0], "no longer trusted") == 0 {
		t.Error("a send has failed, or the connections of the old CA last")
	}
	checkGossipUnderstood(t, c)
	stale := testkit.Must[*mtls.Endpoint](t)(mtls.Open(mtls.Options{Options: certs.Options{
		CertFile: old + "/tls.crt", KeyFile: old + "/tls.key", TrustFile: c.Secret("cluster/operator/ca.crt"),
	}}))
	defer stale.Close()
	refusedByAllBookies(ctx, t, c, stale, "refuses the certificate")
	if out, err := c.Order(ctx, "read-only", "bookie-1"); err != nil {
		t.Errorf("the operator's new certificate: %v: %s", err, out)
	}
}

// TestSecureRunningCluster secures the links of an open cluster by three rolling restarts under load.
func TestSecureRunningCluster(t *testing.T) {
	needsSecure(t)
	ctx := testkit.Deadline(t, 6*time.Minute)
	c, client := startWithClient(t, false)
	if err := c.MakeSecrets(); err != nil {
		t.Fatal(err)
	}
	s := testkit.StartStream(ctx, t, client, testkit.TopicName(t), false)
	for _, phase := range []string{"accept", "send", "require"} {
		for _, p := range slices.Backward(c.All()) {
			if err := p.Term(time.Minute); err != nil {
				t.Fatal(err)
			}
			p.Args = append(p.Args, "--set", "clusterSecretsDirectory="+handSecrets(t, c, p), "--set", "clusterSecurityPhase="+phase)
			testkit.Restart(ctx, t, p)
			s.Progress(ctx, t, 2000, p.Name+" in phase "+phase)
		}
		t.Logf("longest time without a receipt, restarts with %s: %v", phase, s.Log.Gap().Round(time.Millisecond))
	}
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
	checkGossipUnderstood(t, c)
	refusedByAllBookies(ctx, t, c, nil, "it requires TLS")
}
