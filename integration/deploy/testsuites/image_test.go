package testsuites

import (
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/testcontainers/testcontainers-go"
	pulsarmodule "github.com/testcontainers/testcontainers-go/modules/pulsar"
)

const image = "geminga/standalone"

// TestMain keeps Testcontainers from pulling images of its own. The tests remove their containers themselves.
func TestMain(m *testing.M) {
	for _, name := range []string{"TESTCONTAINERS_RYUK_DISABLED", "TESTCONTAINERS_CHECKS_DISABLE"} {
		_ = os.Setenv(name, "true")
	}
	// Else, on a machine that looks like a container, it may take the default gateway for Docker's host.
	_ = os.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1")
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func try(command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := try(command...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return out
}

func expect(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// firstMessage sends one and receives it, and logs how long after began that was.
func firstMessage(t *testing.T, url string, began time.Time) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: url, Logger: log.DefaultNopLogger()})
	check(t, err)
	defer client.Close()
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{Topic: "greetings", SubscriptionName: "s"})
	check(t, err)
	defer consumer.Close()
	producer, err := client.CreateProducer(pulsar.ProducerOptions{Topic: "greetings"})
	check(t, err)
	defer producer.Close()
	_, err = producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("hello")})
	check(t, err)
	m, err := consumer.Receive(ctx)
	check(t, err)
	expect(t, string(m.Payload()), "hello")
	t.Logf("first message after %v", time.Since(began).Round(10*time.Millisecond))
}

func TestTestcontainersForGo(t *testing.T) {
	began := time.Now()
	c, err := pulsarmodule.Run(t.Context(), image, pulsarmodule.WithPulsarEnv("maxProducersPerTopic", "17"))
	testcontainers.CleanupContainer(t, c)
	check(t, err)
	url, err := c.BrokerURL(t.Context())
	check(t, err)
	firstMessage(t, url, began)

	url, err = c.HTTPServiceURL(t.Context())
	check(t, err)
	answer, err := http.Get(url + "/admin/v2/brokers/configuration/runtime")
	check(t, err)
	defer answer.Body.Close()
	settings, err := io.ReadAll(answer.Body)
	check(t, err)
	expect(t, string(settings), `"maxProducersPerTopic":"17"`)
}

func TestTestcontainersForGoWithTransactions(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c, err := pulsarmodule.Run(ctx, image, pulsarmodule.WithTransactions())
	testcontainers.CleanupContainer(t, c)
	check(t, err)
	url, err := c.BrokerURL(ctx)
	check(t, err)
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: url, EnableTransaction: true, Logger: log.DefaultNopLogger()})
	check(t, err)
	defer client.Close()
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{Topic: "orders", SubscriptionName: "s"})
	check(t, err)
	producer, err := client.CreateProducer(pulsar.ProducerOptions{Topic: "orders"})
	check(t, err)
	send := func(text string) pulsar.Transaction {
		txn, err := client.NewTransaction(time.Minute)
		check(t, err)
		_, err = producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte(text), Transaction: txn})
		check(t, err)
		return txn
	}
	check(t, send("aborted").Abort(ctx))
	check(t, send("committed").Commit(ctx))
	m, err := consumer.Receive(ctx)
	check(t, err)
	expect(t, string(m.Payload()), "committed")
}

func runJava(t *testing.T, file string) string {
	t.Helper()
	jars := t.TempDir()
	run(t, "mvn", "--batch-mode", "--quiet", "--file=testdata/java/pom.xml", "dependency:copy-dependencies",
		"-DoutputDirectory="+jars)
	api := run(t, "docker", "version", "--format={{.Server.APIVersion}}") // the library's default is too new for older engines
	out := run(t, "java", "-XX:TieredStopAtLevel=1", "-Dapi.version="+api, "-cp", jars+"/*", "testdata/java/"+file)
	t.Log(regexp.MustCompile(`RESULT .*`).FindAllString(out, -1))
	return out
}

func TestTestcontainersForJava(t *testing.T) {
	expect(t, runJava(t, "FirstMessage.java"), "RESULT received hello", "RESULT received committed")
}

// composeWith returns a function that runs Compose on a file. The containers and volumes are removed when the test ends.
func composeWith(t *testing.T, file string) func(args ...string) string {
	compose := func(args ...string) string {
		t.Helper()
		return run(t, append([]string{"docker", "compose", "--progress=quiet", "-p", "geminga-standalone-test", "-f", file}, args...)...)
	}
	t.Cleanup(func() { compose("--profile=setup", "down", "--volumes") })
	return compose
}

func TestCompose(t *testing.T) {
	compose := composeWith(t, "testdata/compose.yaml")
	began := time.Now()
	compose("up", "--wait")
	firstMessage(t, "pulsar://"+compose("port", "pulsar", "6650"), began)
	expect(t, compose("run", "--rm", "-T", "setup"),
		"standalone\nacme/shop\n", "\npersistent://acme/shop/orders-partition-1\n", "\npersistent://acme/shop/ä <b>\n",
		`["a+b/c"]`, `["ops","dev"]`)

	compose("stop")
	expect(t, compose("ps", "--all", "--format={{.Status}}", "pulsar"), "Exited (0)")
	compose("down")
	compose("up", "--wait")
	expect(t, compose("exec", "-T", "pulsar", "geminga", "tail", "greetings"), "hello")
}

func TestRunWithoutArguments(t *testing.T) {
	began := time.Now()
	const id = "geminga-standalone-test"
	run(t, "docker", "run", "--detach", "--name="+id, "--publish=127.0.0.1::6650", "--env=clusterName=bare", image)
	t.Cleanup(func() { run(t, "docker", "rm", "--force", id) })
	firstMessage(t, "pulsar://"+run(t, "docker", "port", id, "6650"), began)
	expect(t, run(t, "docker", "exec", id, "pulsar-admin", "clusters", "list"), "bare")
}

func TestScripts(t *testing.T) {
	for script, want := range map[string]string{
		`printf 'a=1\r\n# b=1\nc = 1\nd=1' >f; a='$(x) &\n' b=2 c=2 PULSAR_PREFIX_c= PULSAR_PREFIX_e=x=y apply-config-from-env.py f >/dev/null; cat f`: "a=$(x) &\\n\n# b=1\nc=\nd=1\ne=x=y\nexit 0",

		`PULSAR_PREFIX_a=$'1\nb=2' apply-config-from-env.py conf/standalone.conf`:                               "several lines\nexit 1",
		`PULSAR_PREFIX_webServicePort=x apply-config-from-env.py conf/standalone.conf && bin/pulsar standalone`: "exit 1",
		`bin/pulsar standalone --config=missing`:                                                                "missing cannot be read\nexit 1",
		`bin/pulsar standalone --only-broker`:                                                                   "does not take '--only-broker'\nexit 1",
		`bin/pulsar zookeeper`:                                                                                  "not 'zookeeper'\nexit 1",
		`bin/pulsar-admin brokers healthcheck`:                                                                  "exit 1",
		`bin/pulsar-admin topics list a/b`:                                                                      "exit 1",
		`bin/pulsar-admin functions list`:                                                                       "geminga --help) and curl.\nexit 2",
		`bin/pulsar-client produce t -m hello`:                                                                  "Use geminga produce",
	} {
		expect(t, run(t, "docker", "run", "--rm", "--network=none", image, "bash", "-c", "exec 2>&1; "+script+`; echo "exit $?"`), want)
	}
}

func TestWithTokens(t *testing.T) {
	const script = `
		bin/pulsar tokens create-secret-key --output key
		bin/pulsar tokens create --secret-key file:///pulsar/key --subject admin >token
		authenticationEnabled=true tokenSecretKey=file:///pulsar/key authParams=file:///pulsar/token \
			authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken \
			bin/apply-config-from-env.py conf/standalone.conf conf/client.conf
		bin/pulsar standalone >log 2>&1 &
		timeout 60 bash -c 'until bin/pulsar-admin brokers healthcheck 2>/dev/null; do sleep 0.1; done'
		! bin/pulsar-admin --auth-params token:wrong tenants list`
	expect(t, run(t, "docker", "run", "--rm", "--network=none", image, "bash", "-ec", script), "ok", "HTTP 401")
}
