package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/testkit/authtest"
)

type guardedPort struct {
	t     *testing.T
	h     http.Handler
	log   authtest.AuditLog
	trail *audit.Trail
}

// newGuardedPort serves a real broker with the topic acme/n/t. The stranger is the admin of another tenant.
func newGuardedPort(t *testing.T, changes ...func(*Options)) *guardedPort {
	g, client := &guardedPort{t: t}, memoryBookies(t).Client()
	a, bad := auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}})
	s, err := broker.Open(t.Context(), broker.Options{
		Bookies: client, Store: client, Watch: client.Watch, Loops: 1, Logger: g.log.Logger(),
		Authenticator: a, Authorization: authz.Rules{Enabled: true, Superusers: []string{"root"}},
	}, pulsar.New(pulsar.Options{ListenAddress: "127.0.0.1:0"}))
	if err := cmp.Or(bad, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	o := optionsFor(BrokerOf(s))
	g.trail = s.Audit
	o.Authenticator, o.AuthenticateMetrics, o.Pprof = a, true, true
	o.Worker.AllowTenantCode = true
	for _, change := range changes {
		change(&o)
	}
	o.Status = func(context.Context) (any, error) { return "fine", nil }
	g.h = newHandler(t, o)
	g.run(`
		204 root PUT $A/tenants/acme {"adminRoles":["admin"]}
		204 root PUT $A/tenants/other {"adminRoles":["stranger"]}
		204 admin PUT $N {"bundles":{"numBundles":1}}
		204 admin POST $N/permissions/consumer ["consume"]
		204 admin POST $N/permissions/producer ["produce"]
		204 admin PUT $T/t`)
	return g
}

func (g *guardedPort) call(role, method, path, body string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
	if role != "nobody" {
		r.Header.Set("Authorization", "Bearer "+role)
	}
	g.h.ServeHTTP(w, r)
	return w
}

// run takes lines "status role METHOD path [body]".
func (g *guardedPort) run(script string) {
	g.t.Helper()
	script = strings.NewReplacer("$A", pathAdmin, "$N", pathAdmin+"/namespaces/acme/n", "$T",
		pathAdmin+"/persistent/acme/n").Replace(script)
	for line := range strings.Lines(strings.TrimSpace(script)) {
		f := append(strings.Fields(line), "")
		if w := g.call(f[1], f[2], f[3], f[4]); fmt.Sprint(w.Code) != f[0] {
			g.t.Errorf("%s: %d %s", f, w.Code, w.Body)
		}
	}
}

func TestEveryRouteAsEveryRole(t *testing.T) {
	text, err := os.ReadFile("testdata/pulsar-permissions.txt")
	if err != nil {
		t.Fatal(err)
	}
	inPulsar := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); f[0] != "#" {
			inPulsar[f[0]+" "+f[1]] = strings.Join(append(f[2:], "root"), " ")
		}
	}
	delete(inPulsar, "PUT /admin/v2/tenants/{tenant}") // Pulsar lets its admin try to create a tenant again
	byNeed := map[authz.Need]string{
		noCredentials: "nobody stranger consumer producer admin root",
		anybody:       "stranger consumer producer admin root", mayLookUp: "consumer producer admin root",
		mayProduce: "producer admin root",
		mayConsume: "consumer admin root", mayConsumeAll: "consumer admin root", tenantAdmin: "admin root", superuser: "root",
		authz.Functions: "admin root", authz.Sources: "admin root", authz.Sinks: "admin root", authz.Packages: "admin root",
	}
	names := strings.NewReplacer(anyDomain, "persistent", "{tenant}", "acme", "{namespace}", "n", "{topic}", "t")
	others := regexp.MustCompile(`\{\w+\}|\*`)
	g := newGuardedPort(t)
	for _, s := range allRoutes() {
		for _, r := range s.routes {
			var served []string
			for _, role := range []string{"nobody", "stranger", "consumer", "producer", "admin", "root"} {
				// No route that could take away the grants accepts this body.
				w := g.call(role, strings.Replace(r.method, "*", "PATCH", 1), others.ReplaceAllString(names.Replace(r.path), "1"),
					`[{"topic":"acme/n/t"}]`)
				if role == "nobody" && w.Code != http.StatusUnauthorized || role != "nobody" && w.Code != http.StatusForbidden {
					served = append(served, role)
				}
			}
			key := r.method + " " + r.path
			if got, want := strings.Join(served, " "), cmp.Or(inPulsar[key], byNeed[r.needs], byNeed[r.needs.WithoutACLs()], "a need"); got != want {
				t.Errorf("%s is served to %q, want %q", key, got, want)
			}
			delete(inPulsar, key)
		}
	}
	if len(inPulsar) > 0 {
		t.Errorf("not called: %v", inPulsar)
	}
}

func TestPathsOutsideTheTable(t *testing.T) {
	newGuardedPort(t).run(`
		200 nobody GET /healthz
		200 nobody GET /readyz
		200 nobody GET /status.html
		401 nobody GET /healthz/../status
		401 nobody GET /nothing
		401 nobody GET /metrics
		200 stranger GET /metrics
		403 admin GET /status
		200 root GET /status
		403 admin GET /debug/pprof/heap
		403 admin GET /debug/pprof/cmdline
		200 root GET /debug/pprof/cmdline
		403 stranger HEAD $T/t/stats`)
}

func TestGrantsReachNoFurtherThanTheirNames(t *testing.T) {
	newGuardedPort(t).run(`
		204 admin PUT $T/a+b/partitions 2
		204 admin POST $T/a+b/permissions/one ["consume"]
		204 one PUT $T/a%20b-partition-1/subscription/s
		403 one GET $T/a%2Bb/subscriptions
		403 one GET $T/a+b-partition-1-s-DLQ/subscriptions
		403 one GET $A/non-persistent/acme/n/a+b/subscriptions
		403 one GET $T
		403 consumer GET $T/x%2Fy/stats
		403 stranger GET $A/namespaces/acme%2Fother/n
		204 stranger PUT $A/namespaces/other/n
		204 stranger PUT $A/persistent/other/n/t
		403 stranger POST $A/namespaces/grantPermissionsOnTopics [{"topic":"other/n/t","role":"x","actions":["produce"]},{"topic":"acme/n/t"}]
		403 x GET $A/persistent/other/n/t/stats
		204 admin POST $N/permissions/subscription/s ["one"]
		403 consumer POST $T/a+b/subscription/s/skip_all
		403 consumer POST $T/a+b/subscription/%2573/skip_all
		403 consumer POST $N/unsubscribe/s
		403 consumer POST $N/clearBacklog
		403 consumer POST $T/a+b/all_subscription/expireMessages/1
		204 consumer POST $N/clearBacklog/mine
		204 one POST $T/a+b/subscription/s/skip_all`)
}

func TestTheCompactorsSubscriptionIsForAdmins(t *testing.T) {
	newGuardedPort(t).run(`
		403 consumer DELETE $T/t/subscription/__compaction
		403 consumer DELETE $T/t/subscription/%255F_compaction?force=true
		403 consumer PUT $T/t/subscription/__compaction
		403 consumer GET $T/t/subscription/__compaction/position/1
		403 consumer POST $T/t/subscription/__compaction/skip_all
		403 consumer POST $N/unsubscribe/__compaction
		403 consumer POST $N/0x00000000_0xffffffff/unsubscribe/__compaction
		204 admin POST $N/permissions/subscription/__compaction ["consumer"]
		403 consumer DELETE $T/t/subscription/__compaction
		404 admin DELETE $T/t/subscription/__compaction
		204 consumer PUT $T/t/subscription/__compaction2`)
}

func TestGrantsEnd(t *testing.T) {
	newGuardedPort(t).run(`
		204 admin DELETE $N/permissions/producer
		403 producer GET $T/t/stats
		204 admin POST $T/t/permissions/one ["consume"]
		204 admin DELETE $T/t
		204 admin PUT $T/t
		204 admin POST $T/t/permissions/two ["consume"]
		403 one GET $T/t/stats
		204 admin DELETE $T/t
		204 admin DELETE $N
		204 admin PUT $N
		204 admin POST $N/permissions/two ["consume"]
		403 consumer GET $T
		204 root POST $A/tenants/acme {"adminRoles":["next"]}
		403 admin GET $N
		200 next GET $N`)
}
