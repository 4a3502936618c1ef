package cluster

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/security/certs"
)

// webUser is a role with a token, at the HTTPS port of one broker.
type webUser struct {
	t      *testing.T
	ctx    context.Context
	client *http.Client
	at     *harness.Proc
	token  string
}

func newWebUser(ctx context.Context, t *testing.T, c *harness.Cluster, role string) *webUser {
	trust := testkit.Must[*certs.Source](t)(certs.Open(certs.Options{TrustFile: c.Secret("clients/ca.pem")}))
	t.Cleanup(trust.Close)
	token := testkit.RunDaemon(t, "brokerd", "tokens", "create", "--private-key", c.Secret("clients/token.key"), "--subject", role)
	return &webUser{
		t, ctx, &http.Client{Transport: &http.Transport{DialTLSContext: trust.Dialer(nil)}}, c.Brokers[0], strings.TrimSpace(token),
	}
}

func (u *webUser) call(method, path, body string) (int, string) {
	req := testkit.Must[*http.Request](u.t)(http.NewRequestWithContext(u.ctx, method, "https://"+u.at.HTTP+path,
		strings.NewReader(body)))
	req.Header = http.Header{
		"Authorization": {"Bearer " + u.token}, "Content-Type": {"application/json"}, "Geminga-Forward": {"true"},
	}
	resp := testkit.Must[*http.Response](u.t)(u.client.Do(req))
	defer resp.Body.Close()
	return resp.StatusCode, string(testkit.Must[[]byte](u.t)(io.ReadAll(resp.Body)))
}

func (u *webUser) admin(method, path, body string) {
	u.t.Helper()
	if status, answer := u.call(method, "/admin/v2/"+path, body); status/100 != 2 {
		u.t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
}

func (u *webUser) socket(path string, want int) *websocket.Conn {
	u.t.Helper()
	conn, resp, err := websocket.Dial(u.ctx, "wss://"+u.at.HTTP+"/ws/v2/"+path+"&token="+u.token,
		&websocket.DialOptions{HTTPClient: u.client})
	if resp == nil || resp.StatusCode != want {
		u.t.Fatalf("%s: %v, want %d", path, err, want)
	}
	if err == nil {
		u.t.Cleanup(func() { conn.CloseNow() })
	}
	return conn
}

const (
	webTopic    = "persistent/public/default/t"
	restMessage = `{"payloadFormat":"text","messages":[{"payload":"by REST"}]}`
)

// createAt makes webTopic on one of two brokers, for the role app.
func (u *webUser) createAt(owner *harness.Proc) {
	testkit.AwaitTrue(u.t, "two brokers", func() bool {
		_, brokers := u.call("GET", "/admin/v2/brokers", "")
		return strings.Count(brokers, ":") == 2
	})
	u.admin("PUT", webTopic, "")
	u.admin("POST", webTopic+"/permissions/app", `["produce","consume"]`)
	u.moveTo(owner)
}

func (u *webUser) moveTo(p *harness.Proc) {
	if _, owner := u.call("GET", "/lookup/v2/topic/"+webTopic, ""); !strings.Contains(owner, p.HTTP) {
		u.admin("PUT", "namespaces/public/default/0x00000000_0xffffffff/unload?destinationBroker="+p.HTTP, "")
	}
}

type socketFrame struct {
	Result, ErrorMsg, MessageID string
	Payload                     []byte
}

func readFrame(ctx context.Context, conn *websocket.Conn) (f socketFrame, _ error) {
	_, text, err := conn.Read(ctx)
	if err != nil {
		return f, err
	}
	return f, json.Unmarshal(text, &f)
}

// numbered sends the numbers from 0 on.
type numbered struct {
	t        *testing.T
	ctx      context.Context
	producer *websocket.Conn
	sent     int
}

// send has the messages under way while during runs, and waits for their receipts.
func (s *numbered) send(n int, during func()) {
	first, written := s.sent, make(chan error, 1)
	s.sent += n
	go func() {
		var err error
		for i := first; i < first+n && err == nil; i++ {
			err = s.producer.Write(s.ctx, websocket.MessageText,
				fmt.Appendf(nil, `{"payload":%q}`, base64.StdEncoding.EncodeToString([]byte(strconv.Itoa(i)))))
		}
		written <- err
	}()
	for i := range n {
		if f, err := readFrame(s.ctx, s.producer); err != nil || f.Result != "ok" {
			s.t.Fatalf("the receipt of %d: %+v, %v", first+i, f, err)
		}
		if i == n/10 {
			during()
		}
	}
	testkit.AllSucceed(s.t, <-written)
}

// receiveNumbers acknowledges the numbers below total. They must come in order, and only with repeats may one come again.
func receiveNumbers(ctx context.Context, conn *websocket.Conn, total int, repeats bool) <-chan error {
	done := make(chan error, 1)
	go func() {
		defer close(done)
		for next := 0; next < total; {
			f, err := readFrame(ctx, conn)
			i, _ := strconv.Atoi(string(f.Payload))
			if err != nil || i > next || i < next && !repeats {
				done <- fmt.Errorf("%q when %d is due: %w", f.Payload, next, err)
				return
			}
			next = max(next, i+1)
			_ = conn.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"messageId":%q}`, f.MessageID))
		}
	}()
	return done
}

// TestWebSocketsOfASecureCluster keeps sockets on one broker while their topic is on the other, comes, goes, and loses its owner.
func TestWebSocketsOfASecureCluster(t *testing.T) {
	t.Parallel()
	const topic, each = webTopic, 500
	ctx := testkit.Deadline(t, 2*time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 2, Secure: true, BrokerSets: []string{
		"webSocketServiceEnabled=true", "brokerDeduplicationEnabled=true", "defaultNumberOfNamespaceBundles=1",
		"loadBalancerEnabled=false",
		"logLevel=debug",
	}})
	here, there := c.Brokers[0], c.Brokers[1]
	root, app, stranger := newWebUser(ctx, t, c, "admin"), newWebUser(ctx, t, c, "app"), newWebUser(ctx, t, c, "stranger")
	root.createAt(there)
	for user, want := range map[*webUser]int{app: http.StatusOK, stranger: http.StatusForbidden} {
		if status, answer := user.call("POST", "/topics/"+topic, restMessage); status != want || strings.Contains(answer, "errorMsg") {
			t.Fatal(status, answer)
		}
	}
	stranger.socket("reader/"+topic+"?", http.StatusForbidden)
	app.socket("consumer/"+topic+"/s?subscriptionType=Shared&maxRedeliverCount=1", http.StatusForbidden)
	reader, consumer := app.socket("reader/"+topic+"?", 101), app.socket("consumer/"+topic+"/s?", 101)
	read, consumed := receiveNumbers(ctx, reader, 4*each, false), receiveNumbers(ctx, consumer, 4*each, true)
	s := &numbered{t: t, ctx: ctx, producer: app.socket("producer/"+topic+"?maxPendingMessages=20&sendTimeoutMillis=0", 101)}
	s.send(each, func() {
		_, stats := root.call("GET", "/admin/v2/"+topic+"/stats", "")
		testkit.WantLine(t, stats, `"ownerBroker":"`+there.HTTP, `"role":"app"`, `"clientAddress":"127.0.0.1:`)
	})
	s.send(each, func() { root.moveTo(here) })
	s.send(each, func() { root.moveTo(there) })
	s.send(each, there.Kill)
	testkit.AllSucceed(t, <-read, <-consumed)

	idle := root.socket("reader/"+topic+"?", 101)
	root.admin("DELETE", topic+"/permissions/app", "")
	if _, err := readFrame(ctx, s.producer); websocket.CloseStatus(err) != websocket.StatusPolicyViolation {
		t.Error("after the permission is revoked:", err)
	}
	reader.CloseNow()
	consumer.CloseNow()
	stopped := make(chan error, 1)
	go func() { stopped <- here.Term(time.Minute) }()
	if _, err := readFrame(ctx, idle); websocket.CloseStatus(err) != websocket.StatusGoingAway {
		t.Error("at a shutdown:", err)
	}
	testkit.AllSucceed(t, <-stopped)
	if testkit.TimesLogged(here, app.token)+testkit.TimesLogged(here, stranger.token) > 0 {
		t.Error("a token is in the log")
	}
}

// TestWebSocketsWithCertificates has a user and brokers whose roles are in their certificates, which cannot be passed on.
func TestWebSocketsWithCertificates(t *testing.T) {
	t.Parallel()
	ctx, dir := testkit.Deadline(t, time.Minute), testkit.WorkDir(t)
	files := dir + "/secrets/broker/"
	c := testkit.StartCluster(t, harness.Options{Dir: dir, Bookies: 1, Brokers: 2, Secure: true, BrokerSets: []string{
		"webSocketServiceEnabled=true", "defaultNumberOfNamespaceBundles=1", "loadBalancerEnabled=false",
		"tlsTrustCertsFilePath=" + files + "ca.pem",
		"authenticationProviders=AuthenticationProviderTls,AuthenticationProviderToken",
		"brokerClientAuthenticationPlugin=AuthenticationTls",
		"brokerClientAuthenticationParameters=tlsCertFile:" + files + "broker.pem,tlsKeyFile:" + files + "broker.key",
	}})
	root := newWebUser(ctx, t, c, "admin")
	root.createAt(c.Brokers[1])
	testkit.RunDaemon(t, "brokerd", "certs", "--dir", c.Secret("clients"), "--roles", "app")
	own := testkit.Must[*certs.Source](t)(certs.Open(certs.Options{
		TrustFile: files + "ca.pem", CertFile: c.Secret("clients/app.pem"), KeyFile: c.Secret("clients/app.key"),
	}))
	defer own.Close()
	app := &webUser{
		t: t, ctx: ctx, at: c.Brokers[0], client: &http.Client{Transport: &http.Transport{DialTLSContext: own.Dialer(nil)}},
	}
	app.socket("reader/"+webTopic+"-other?", http.StatusForbidden)
	read := receiveNumbers(ctx, app.socket("reader/"+webTopic+"?", 101), 10, false)
	(&numbered{t: t, ctx: ctx, producer: app.socket("producer/"+webTopic+"?", 101)}).send(10, func() {})
	testkit.AllSucceed(t, <-read)

	root.admin("POST", "brokers/configuration/superUserRoles/admin", "")
	testkit.AwaitTrue(t, "a broker that is no superuser says so, and does not blame the user", func() bool {
		status, answer := app.call("POST", "/topics/"+webTopic, restMessage)
		return status == http.StatusServiceUnavailable && strings.Contains(answer, "superUserRoles")
	})
}
