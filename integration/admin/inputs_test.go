package admin

import (
	"encoding/binary"
	"encoding/pem"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/testkit/otlptest"
)

// waysToSave turn text into what editors and shells write.
func waysToSave() map[string]func(string) []byte {
	inUTF16 := func(order binary.AppendByteOrder) func(string) []byte {
		return func(text string) (b []byte) {
			for _, unit := range utf16.Encode([]rune("\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n"))) {
				b = order.AppendUint16(b, unit)
			}
			return b
		}
	}
	return map[string]func(string) []byte{
		"CR":       func(text string) []byte { return []byte(strings.ReplaceAll(text, "\n", "\r")) },
		"BOM":      func(text string) []byte { return []byte("\uFEFF" + text) },
		"UTF-16LE": inUTF16(binary.LittleEndian),
		"UTF-16BE": inUTF16(binary.BigEndian),
	}
}

func saveFile(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "saved")
	testkit.AllSucceed(t, os.WriteFile(path, content, 0o600))
	return path
}

// startWithEnvironment is startStandalone with more variables and arguments.
func startWithEnvironment(t *testing.T, env []string, args ...string) (*harness.Proc, string) {
	t.Helper()
	p, url, err := harness.NewStandalone(harness.Options{Bin: *testkit.BinDir, Dir: testkit.WorkDir(t), Env: env})
	testkit.AllSucceed(t, err)
	p.Args = append(p.Args, args...)
	testkit.AllSucceed(t, p.Start())
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Log(p.Tail(20))
		}
	})
	testkit.AllSucceed(t, p.WaitReady(testkit.Deadline(t, time.Minute)))
	return p, url
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	creds := testkit.Must[*harness.Credentials](t)(harness.NewCredentials(dir))
	read := func(name string) string {
		return string(testkit.Must[[]byte](t)(os.ReadFile(filepath.Join(dir, name))))
	}
	token := testkit.RunDaemon(t, "brokerd", "tokens", "create", "--private-key", filepath.Join(dir, "client-key.pem"), "-a",
		"ES256", "-s", "alice")
	for name, save := range waysToSave() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			again := func(name string) string { return saveFile(t, save(read(name))) }
			tokenFile, publicKey, tlsAddr := saveFile(t, save(token+"\n")), again("client-cert.pem"),
				testkit.Must[string](t)(harness.FreeAddr())
			_, tlsPort, _ := strings.Cut(tlsAddr, ":")
			p, _ := startWithEnvironment(t, nil, "--conf", saveFile(t, save(strings.Join([]string{
				"authenticationEnabled=true", "# a comment",
				"authenticationProviders=AuthenticationProviderBasic,AuthenticationProviderToken",
				"basicAuthConf=" + again("htpasswd"), "tokenPublicKey=" + publicKey, "tokenPublicAlg=ES256",
				"brokerClientAuthenticationPlugin=AuthenticationToken", "brokerClientAuthenticationParameters=file://" + tokenFile,
				"brokerServicePortTls=" + tlsPort, "tlsCertificateFilePath=" + again("broker-cert.pem"),
				"tlsKeyFilePath=" + again("broker-key.pem"),
				"tlsTrustCertsFilePath=" + again("cacert.pem"),
			}, "\n"))))
			status, _ := testkit.AdminCall(testkit.Deadline(t, time.Minute), p, "GET", "tenants", "")
			if status != http.StatusUnauthorized {
				t.Fatalf("without credentials: %d", status)
			}
			password := testkit.Must[pulsar.Authentication](t)(pulsar.NewAuthenticationBasic("admin", "123456"))
			for _, credentials := range []pulsar.Authentication{password, pulsar.NewAuthenticationToken(token)} {
				client := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
					URL: "pulsar+ssl://localhost:" + tlsPort, TLSTrustCertsFilePath: filepath.Join(creds.Certs, "cacert.pem"),
					Authentication: credentials, Logger: plog.DefaultNopLogger(),
				}))
				testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "t"}))
				client.Close()
			}
			testkit.RunDaemon(t, "brokerd", "tokens", "validate", "--public-key", publicKey, "--token-file", tokenFile)
		})
	}
}

func TestBodiesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	p, _ := testkit.StartStandalone(t)
	for name, save := range waysToSave() {
		send := func(method, path, body string) { testkit.MustAdmin(t, p, method, path, string(save(body+"\n"))) }
		send("PUT", "tenants/"+name, `{"adminRoles":["josé"],"allowedClusters":["standalone"]}`)
		send("PUT", "namespaces/"+name+"/n", `{"message_ttl_in_seconds":7}`)
		send("POST", "namespaces/"+name+"/n/maxProducersPerTopic", "3")
		send("POST", "namespaces/"+name+"/n/permissions/r", `["produce"]`)
		send("PUT", "persistent/"+name+"/n/p/partitions", "2")
		send("PUT", "persistent/"+name+"/n/t", `{"owner":"me"}`)
		send("POST", "schemas/"+name+"/n/t/schema", `{"type":"STRING","schema":""}`)
		testkit.WantLine(t, testkit.MustAdmin(t, p, "GET", "tenants/"+name, ""), "josé")
		testkit.WantLine(t, testkit.MustAdmin(t, p, "GET", "persistent/"+name+"/n/t/properties", ""), `"owner":"me"`)
	}
}

func TestWhatNewerToolsSend(t *testing.T) {
	t.Parallel()
	p, _ := testkit.StartStandalone(t)
	want := func(status int, path, body string) {
		t.Helper()
		if got, answer := testkit.AdminCall(testkit.Deadline(t, time.Minute), p, "PUT", path, body); got != status {
			t.Errorf("%s %s: %d %s", path, body, got, answer)
		}
	}
	want(204, "namespaces/public/five", `{"is_allow_auto_update_schema_with_replicator":true}`)
	want(204, "namespaces/public/six", `{"later_switch":true,"later_limit":-1}`)
	want(412, "namespaces/public/seven", `{"later_limit":100}`)
	if testkit.TimesLogged(p, "later_limit, later_switch") != 1 || testkit.TimesLogged(p, "with_replicator") != 0 {
		t.Error("the log must name what is ignored, unless it is known to hold")
	}
	want(204, "persistent/public/default/t/partitions", "3")
	want(412, "persistent/public/default/t-partition-7", "")
}

func TestPulsarsVariablesAndComments(t *testing.T) {
	t.Parallel()
	conf := saveFile(t, []byte("maxConsumersPerTopic=5\nsuperUserRoles=ops # mine\n"))
	env := []string{"PULSAR_PREFIX_maxProducersPerTopic=1", "PULSAR_PREFIX_maxConsumersPerTopic=1", "PULSAR_PREFIX_nobodyKnows=1"}
	p, url := startWithEnvironment(t, env, "--conf", conf)
	for _, words := range []string{
		conf + ":2: superUserRoles=ops # mine", "PULSAR_PREFIX_maxConsumersPerTopic has no effect", "nobodyKnows",
	} {
		if testkit.TimesLogged(p, words) != 1 {
			t.Errorf("the log does not say %q", words)
		}
	}
	client := testkit.NewClient(t, url)
	testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "t"}))
	if _, err := client.CreateProducer(pulsar.ProducerOptions{Topic: "t"}); err == nil {
		t.Error("a second producer is let in")
	}
	for _, name := range []string{"a", "b"} {
		testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{Topic: "t", SubscriptionName: name}))
	}
	bookied := exec.Command(filepath.Join(*testkit.BinDir, "bookied"), "config")
	bookied.Env = []string{"PULSAR_PREFIX_bookiePort=4181"}
	testkit.WantLine(t, string(testkit.Must[[]byte](t)(bookied.Output())), "\nbookiePort=4181\n")
}

func TestValidOTLPVariables(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tls       bool
		variables string // without OTEL_; $HOST is the collector's host and port
	}{
		"https wins": {true, "EXPORTER_OTLP_ENDPOINT=https://$HOST EXPORTER_OTLP_INSECURE=true"},
		"https wins over gRPC": {
			true, "EXPORTER_OTLP_ENDPOINT=https://$HOST EXPORTER_OTLP_METRICS_INSECURE=true EXPORTER_OTLP_PROTOCOL=grpc",
		},
		"http wins":              {false, "EXPORTER_OTLP_ENDPOINT=http://$HOST EXPORTER_OTLP_INSECURE=false"},
		"no scheme":              {true, "EXPORTER_OTLP_ENDPOINT=$HOST EXPORTER_OTLP_PROTOCOL=grpc"},
		"no scheme and insecure": {false, "EXPORTER_OTLP_ENDPOINT=$HOST EXPORTER_OTLP_PROTOCOL=grpc EXPORTER_OTLP_INSECURE=TRUE"},
		"no timeouts": {
			false, "EXPORTER_OTLP_ENDPOINT=http://$HOST EXPORTER_OTLP_TIMEOUT=0 METRIC_EXPORT_TIMEOUT=0 BLRP_EXPORT_TIMEOUT=0 " +
				"BSP_EXPORT_TIMEOUT=0",
		},
		"not disabled": {false, "EXPORTER_OTLP_ENDPOINT=http://$HOST SDK_DISABLED=0"},
		"capitals and other words": {
			false, "EXPORTER_OTLP_ENDPOINT=http://$HOST EXPORTER_OTLP_COMPRESSION=GZIP TRACES_EXPORTER=otlp,zipkin " +
				"EXPORTER_OTLP_METRICS_PROTOCOL=http/json",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := otlptest.NewReceiver()
			t.Cleanup(r.Close)
			env := []string{
				"OTEL_EXPORTER_OTLP_HEADERS=Authorization=Bearer%20x", "OTEL_TRACES_SAMPLER=always_on",
				"OTEL_METRIC_EXPORT_INTERVAL=200", "OTEL_BSP_SCHEDULE_DELAY=50", "OTEL_BLRP_SCHEDULE_DELAY=50",
			}
			if c.tls {
				r.StartTLS()
				env = append(env,
					"SSL_CERT_FILE="+saveFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw})))
			} else {
				r.Start()
			}
			for v := range strings.FieldsSeq(strings.ReplaceAll(c.variables, "$HOST", r.Listener.Addr().String())) {
				env = append(env, "OTEL_"+v)
			}
			p, url := startWithEnvironment(t, env)
			ctx := testkit.Deadline(t, 30*time.Second)
			testkit.RoundTrip(ctx, t, testkit.NewClient(t, url), "t")
			testkit.AllSucceed(t, r.Await(ctx, func(got *otlptest.Received) error {
				if len(got.Spans) == 0 || len(got.Logs) == 0 || len(got.Metrics) == 0 || got.Headers[0].Get("Authorization") != "Bearer x" {
					return errors.New("not every signal has arrived")
				}
				return nil
			}))
			if testkit.TimesLogged(p, "ERROR") > 0 {
				t.Error("an error is logged")
			}
		})
	}
}
