package security

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/security/certs"
	"geminga/rpc/pulsarpb"
)

// tlsRig is a CA with a certificate for brokers and one for the role app.
type tlsRig struct {
	*testing.T
	ca          *certs.CA
	broker, app certs.Options
}

// tlsBroker has TLS ports, and a second pair for the listener "out".
type tlsBroker struct {
	*harness.Proc
	service, web, outService, outWeb string
}

func newTLSRig(t *testing.T) *tlsRig {
	r := &tlsRig{T: t, ca: testkit.Must[*certs.CA](t)(certs.NewCA("test", 0))}
	r.broker = testkit.Must[certs.Options](t)(r.ca.IssueFiles(t.TempDir(),
		certs.Request{Name: "broker", Hosts: []string{"127.0.0.1"}}))
	r.app = testkit.Must[certs.Options](t)(r.ca.IssueFiles(t.TempDir(), certs.Request{Name: "app"}))
	return r
}

func (r *tlsRig) until(what string, holds func() bool) {
	r.Helper()
	for ctx := testkit.Deadline(r.T, time.Minute); !holds(); time.Sleep(100 * time.Millisecond) {
		if ctx.Err() != nil {
			r.Fatal("never true:", what)
		}
	}
}

func (r *tlsRig) start(c *harness.Cluster, sets ...string) tlsBroker {
	free := func() string { return testkit.Must[string](r.T)(harness.FreeAddr()) }
	b := tlsBroker{nil, free(), free(), free(), free()}
	out := "out:pulsar+ssl://" + b.outService + ",out:https://" + b.outWeb
	b.Proc = testkit.Must[*harness.Proc](r.T)(c.NewBroker(append(sets,
		"brokerServicePortTls="+strings.Split(b.service, ":")[1], "webServicePortTls="+strings.Split(b.web, ":")[1],
		"advertisedListeners="+out, "bindAddresses="+out, "tlsCertRefreshCheckDurationSec=0",
		"tlsCertificateFilePath="+r.broker.CertFile, "tlsKeyFilePath="+r.broker.KeyFile, "tlsTrustCertsFilePath="+r.broker.TrustFile,
		"brokerClientCertificateFilePath="+r.app.CertFile, "brokerClientKeyFilePath="+r.app.KeyFile,
		"brokerClientTrustCertsFilePath="+r.app.TrustFile)...))
	c.Brokers = append(c.Brokers, b.Proc)
	testkit.Must[any](r.T)(nil, b.Start())
	r.until("brokerd health passes", func() bool {
		return exec.Command(b.Args[0], append([]string{"health"}, b.Args[2:]...)...).Run() == nil
	})
	return b
}

func (r *tlsRig) config(who certs.Options) *tls.Config {
	who.TrustFile = r.app.TrustFile
	s := testkit.Must[*certs.Source](r.T)(certs.Open(who))
	defer s.Close()
	return s.Client(nil, "127.0.0.1")
}

// rest returns the status and the body, or 0 and the error.
func (r *tlsRig) rest(who certs.Options, method, url, body string) (int, string) {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: r.config(who), DisableKeepAlives: true}, Timeout: time.Minute}
	resp, err := client.Do(testkit.Must[*http.Request](r.T)(http.NewRequest(method, url, strings.NewReader(body))))
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

func (r *tlsRig) get(web, path string) string {
	_, text := r.rest(r.app, "GET", "https://"+web+path, "")
	return text
}

func (r *tlsRig) lookup(service, topic string) *pulsarpb.CommandLookupTopicResponse {
	c := testkit.Must[*torture.Client](r.T)(torture.JoinTLS(service, "", r.config(r.app)))
	defer c.Close()
	return testkit.Must[*pulsarpb.BaseCommand](r.T)(c.Ask(torture.Lookup(topic), pulsarpb.BaseCommand_LOOKUP_RESPONSE)).
		LookupTopicResponse
}

func (r *tlsRig) producer(who certs.Options, service, topic string) (pulsar.Producer, error) {
	client := testkit.Must[pulsar.Client](r.T)(pulsar.NewClient(pulsar.ClientOptions{
		URL: "pulsar+ssl://" + service, TLSConfig: r.config(who), Logger: plog.DefaultNopLogger(),
	}))
	r.Cleanup(client.Close)
	return client.CreateProducer(pulsar.ProducerOptions{Topic: topic, DisableBatching: true, SendTimeout: time.Minute})
}

func TestBrokersWithOnlyTLS(t *testing.T) {
	t.Parallel()
	r, c := newTLSRig(t), testkit.StartCluster(t, harness.Options{Bookies: 1})
	sets := []string{"brokerServicePort=", "webServicePort=", "tlsRequireTrustedClientCertOnConnect=true", "tlsProtocols=TLSv1.3"}
	a, b := r.start(c, sets...), r.start(c, sets...)
	r.until("the brokers have met", func() bool {
		return strings.Contains(r.get(a.web, "/admin/v2/brokers"), b.web) && strings.Contains(r.get(b.web, "/admin/v2/brokers"), a.web)
	})
	old := r.config(r.app)
	old.MaxVersion = tls.VersionTLS12
	for name, config := range map[string]*tls.Config{
		"no TLS": nil, "TLS 1.2": old, "no certificate": r.config(certs.Options{}), "another CA": r.config(newTLSRig(t).app),
	} {
		if _, err := torture.JoinTLS(a.service, "", config); err == nil {
			t.Errorf("connected with %s", name)
		}
	}
	if code, _ := r.rest(certs.Options{}, "GET", "https://"+a.web+"/healthz", ""); code != 0 {
		t.Errorf("%d without a certificate", code)
	}

	const path, topic = "/persistent/public/default/t", "persistent://public/default/t"
	r.rest(r.app, "PUT", "https://"+a.web+"/admin/v2"+path+"/partitions", "8")
	p := testkit.Must[pulsar.Producer](t)(r.producer(r.app, a.service+","+b.service, topic))
	publish := func() {
		for range 8 {
			testkit.Must[pulsar.MessageID](t)(p.Send(t.Context(), &pulsar.ProducerMessage{Payload: make([]byte, 70_000)}))
		}
	}
	publish()
	if r.lookup(a.service, topic+"-partition-0").GetBrokerServiceUrlTls() != "pulsar+ssl://"+b.service {
		a, b = b, a
	}
	for _, asked := range []tlsBroker{a, b} {
		var at struct{ BrokerURL, BrokerURLTLS, HTTPURL, HTTPURLTLS string }
		json.Unmarshal([]byte(r.get(asked.outWeb, "/lookup/v2/topic"+path+"-partition-0")), &at)
		binary := r.lookup(asked.outService, topic+"-partition-0")
		if fmt.Sprint(at) != fmt.Sprintf("{ pulsar+ssl://%s  https://%s}", b.outService, b.outWeb) ||
			binary.GetBrokerServiceUrlTls() != at.BrokerURLTLS || binary.BrokerServiceUrl != nil {
			t.Errorf("lookups at %s: %+v and %v", asked.Name, at, binary)
		}
	}
	for below, want := range map[string]string{"/partitioned-stats": `"msgInCounter":8`, "-partition-0/stats": b.web} {
		if got := r.get(a.web, "/admin/v2"+path+below); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s: %s", below, want, got)
		}
	}

	renewed := testkit.Must[certs.Pair](t)(r.ca.Issue(certs.Request{Name: "renewed", Hosts: []string{"127.0.0.1"}}))
	testkit.Must[any](t)(nil, renewed.Write(r.broker.CertFile, r.broker.KeyFile))
	b.Kill()
	publish()
	for _, addr := range []string{a.service, a.web} {
		r.until("the new certificate is served", func() bool {
			conn := testkit.Must[*tls.Conn](t)(tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", addr, r.config(r.app)))
			defer conn.Close()
			return conn.ConnectionState().PeerCertificates[0].Subject.CommonName == "renewed"
		})
	}
}

// While TLS is turned on broker by broker, no client with TLS is sent to a plain port.
func TestOwnerWithoutTLS(t *testing.T) {
	t.Parallel()
	r, c := newTLSRig(t), testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 1})
	const topic, stats = "persistent://public/default/t", "/admin/v2/persistent/public/default/t/stats"
	testkit.Must[pulsar.Producer](t)(testkit.NewClient(t, c.URLs[0]).CreateProducer(pulsar.ProducerOptions{Topic: topic}))
	b := r.start(c)
	r.until("the brokers have met", func() bool { return strings.Contains(r.get(b.web, "/admin/v2/brokers"), c.Brokers[0].HTTP) })
	if got := r.lookup(b.service, topic); !strings.Contains(got.GetMessage(), "no brokerServicePortTls") {
		t.Errorf("lookup: %v", got)
	}
	for web, want := range map[string]int{"https://" + b.web: 503, "http://" + b.HTTP: 200} {
		if code, text := r.rest(r.app, "GET", web+stats, ""); code != want {
			t.Errorf("%s: %d %s", web, code, text)
		}
	}
}

func TestUntrustedCertificateGivesNoRole(t *testing.T) {
	t.Parallel()
	r := newTLSRig(t)
	b := r.start(testkit.StartCluster(t, harness.Options{Bookies: 1}), "tlsAllowInsecureConnection=true",
		"authenticationEnabled=true",
		"authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderTls",
		"brokerClientTlsEnabled=true", "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationTls",
		"brokerClientAuthenticationParameters=tlsCertFile:"+r.app.CertFile+",tlsKeyFile:"+r.app.KeyFile)
	connect := testkit.Must[[]byte](t)(protocol.AppendCommand(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{
			ClientVersion: new("test"), AuthMethodName: new("tls"),
		},
	}))
	for want, who := range map[int]certs.Options{200: r.app, 401: newTLSRig(t).app} {
		if code, text := r.rest(who, "GET", "https://"+b.web+"/admin/v2/tenants", ""); code != want {
			t.Errorf("%d %s, want %d", code, text, want)
		}
		c := &torture.Client{Conn: testkit.Must[*tls.Conn](t)(tls.Dial("tcp", b.service, r.config(who)))}
		c.Write(connect)
		if answer := testkit.Must[*pulsarpb.BaseCommand](t)(c.Next()); (answer.Connected != nil) != (want == 200) {
			t.Errorf("CONNECT where REST says %d: %v", want, answer)
		}
		c.Close()
	}
}
