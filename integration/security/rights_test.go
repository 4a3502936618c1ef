package security

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/auth"
	"geminga/rpc/pulsarpb"
)

// guarded is a standalone that authorizes, with the superuser root and the proxy role proxy.
type guarded struct {
	t      *testing.T
	broker *harness.Proc
	url    string
	key    auth.Key
}

func startGuarded(t *testing.T, sets ...string) *guarded {
	secret := "data:;base64," + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("guarded!", 4)))
	p, url := testkit.StartStandalone(t,
		append(sets, "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=root", "proxyRoles=proxy",
			"authenticationProviders=AuthenticationProviderToken", "tokenSecretKey="+secret)...)
	return &guarded{t, p, url, testkit.Must[auth.Key](t)(auth.ReadSecretKey(secret))}
}

func (g *guarded) token(role string) string {
	return testkit.Must[string](g.t)(g.key.Sign("", auth.Claims{"sub": role}, nil))
}

func (g *guarded) call(status int, role, request, body string) string {
	g.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req := testkit.Must[*http.Request](g.t)(http.NewRequestWithContext(testkit.Deadline(g.t, time.Minute), method,
		"http://"+g.broker.HTTP+"/admin/v2/"+path, strings.NewReader(body)))
	req.Header.Set("Authorization", "Bearer "+g.token(role))
	resp := testkit.Must[*http.Response](g.t)(http.DefaultClient.Do(req))
	defer resp.Body.Close()
	answer := string(testkit.Must[[]byte](g.t)(io.ReadAll(resp.Body)))
	if resp.StatusCode != status {
		g.t.Errorf("%s as %s: %d %s, want %d", request, role, resp.StatusCode, answer, status)
	}
	return answer
}

func (g *guarded) client(role string) pulsar.Client {
	c := testkit.Must[pulsar.Client](g.t)(pulsar.NewClient(pulsar.ClientOptions{
		URL: g.url, Authentication: pulsar.NewAuthenticationToken(g.token(role)), Logger: plog.DefaultNopLogger(),
	}))
	g.t.Cleanup(c.Close)
	return c
}

func TestOnlyAdminsDeleteCompactedMessages(t *testing.T) {
	t.Parallel()
	const topic, keys = "persistent/public/default/prices", 20
	g, ctx := startGuarded(t), testkit.Deadline(t, time.Minute)
	g.call(204, "root", "POST namespaces/public/default/permissions/app", `["produce","consume"]`)
	client := g.client("app")
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: "prices", DisableBatching: true,
	}))
	for i := range 2 * keys {
		testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Key: fmt.Sprint(i % keys), Payload: []byte("v")}))
	}
	g.call(204, "root", "PUT "+topic+"/compaction", "")
	for !strings.Contains(g.call(200, "root", "GET "+topic+"/compaction", ""), "SUCCESS") && ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
	}
	compacted := func() (n int) {
		r := testkit.Must[pulsar.Reader](t)(client.CreateReader(pulsar.ReaderOptions{
			Topic: "prices", StartMessageID: pulsar.EarliestMessageID(), ReadCompacted: true,
		}))
		defer r.Close()
		for ; r.HasNext(); n++ {
			testkit.Must[pulsar.Message](t)(r.Next(ctx))
		}
		return n
	}

	g.call(403, "app", "DELETE "+topic+"/subscription/__compaction", "")
	g.call(403, "app", "PUT "+topic+"/subscription/__compaction", "")
	g.call(403, "app", "POST namespaces/public/default/unsubscribe/__compaction", "")
	_, err := client.Subscribe(pulsar.ConsumerOptions{Topic: "prices", SubscriptionName: "__compaction"})
	if err == nil || !strings.Contains(err.Error(), "AuthorizationError") {
		t.Errorf("subscribing: %v", err)
	}
	if n := compacted(); n != keys {
		t.Errorf("%d compacted messages, want %d", n, keys)
	}
	g.call(204, "root", "POST tenants/public", `{"adminRoles":["ops"],"allowedClusters":["standalone"]}`)
	g.call(204, "ops", "DELETE "+topic+"/subscription/__compaction", "")
	if n := compacted(); n != 2*keys {
		t.Errorf("%d messages after the tenant's admin has deleted the compacted ones, want all %d", n, 2*keys)
	}
}

// askAsProxy connects as a proxy does, and returns what a PRODUCER for the topic gets: "" for success, else the error.
func (g *guarded) askAsProxy(role string, connect *pulsarpb.CommandConnect, topic string) string {
	g.t.Helper()
	c := testkit.Must[*torture.Client](g.t)(torture.Dial(strings.TrimPrefix(g.url, "pulsar://"), ""))
	defer c.Close()
	connect.ClientVersion, connect.ProtocolVersion = new("test"), new(int32(protocol.Version))
	connect.AuthMethodName, connect.AuthData = new("token"), []byte(g.token(role))
	frame := testkit.Must[[]byte](g.t)(protocol.AppendCommand(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: connect,
	}))
	if _, err := c.Ask(frame, pulsarpb.BaseCommand_CONNECTED); err != nil {
		return "at CONNECT: " + err.Error()
	}
	testkit.Must[int](g.t)(c.Write(torture.Producer(topic, 1)))
	if e := testkit.Must[*pulsarpb.BaseCommand](g.t)(c.Next()).Error; e != nil {
		return e.GetError().String() + ": " + e.GetMessage()
	}
	return ""
}

// The frames are those of Pulsar's proxies; make clients runs the programs themselves.
func TestBehindPulsarsProxies(t *testing.T) {
	t.Parallel()
	const dummy, advice = "__websocket_dummy_original_principle", "forwardAuthorizationCredentials=true"
	named := func(role string) *pulsarpb.CommandConnect { return &pulsarpb.CommandConnect{OriginalPrincipal: &role} }
	relayed := func(role, token string) *pulsarpb.CommandConnect {
		c := named(role)
		c.ProxyVersion = new("4.0.8")
		if token != "" {
			c.OriginalAuthMethod, c.OriginalAuthData = new("token"), &token
		}
		return c
	}
	for _, setting := range []string{
		"authenticateOriginalAuthData=true", "authenticateOriginalAuthData=false", "anonymousUserRole=guest",
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			g := startGuarded(t, setting)
			g.call(204, "root", "PUT persistent/public/default/open", "")
			for _, role := range []string{"proxy", "unlisted", "alice"} {
				g.call(204, "root", "POST persistent/public/default/open/permissions/"+role, `["produce"]`)
			}
			want := func(role string, connect *pulsarpb.CommandConnect, topic, refusal string) {
				t.Helper()
				got := g.askAsProxy(role, connect, topic)
				denied := strings.HasPrefix(got, "AuthorizationError") && strings.Contains(got, refusal)
				if refusal == "" && got != "" || refusal != "" && !denied {
					t.Errorf("%s for %s on %s: %q, want %q", role, connect.GetOriginalPrincipal(), topic, got, refusal)
				}
			}
			want("proxy", named(dummy), "open", "")
			want("unlisted", named(dummy), "open", "")
			want("proxy", named(dummy), "other", `"proxy" has no permission`)
			want("stranger", named(dummy), "open", `"stranger" has no permission`)
			want("proxy", relayed(dummy, g.token(dummy)), "open", dummy+`" has no permission`)
			want("proxy", relayed("alice", g.token("alice")), "open", "")
			want("unlisted", relayed("alice", g.token("alice")), "open", "not among proxyRoles")
			if setting == "authenticateOriginalAuthData=false" {
				want("proxy", relayed(dummy, ""), "open", dummy+`" has no permission`)
				want("proxy", relayed("alice", ""), "open", "")
				return
			}
			want("proxy", relayed(dummy, ""), "open", advice)
			want("proxy", relayed("root", ""), "open", advice)
			want("proxy", named("root"), "open", advice)
			if testkit.TimesLogged(g.broker, advice) == 0 {
				t.Error("the log does not say why")
			}
		})
	}
}
