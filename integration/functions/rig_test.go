package functions

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
	"geminga/integration/internal/realpulsar"
	"geminga/integration/internal/testkit"
)

var pulsarVersion = flag.String("functions.pulsar", "", "the version of Pulsar's worker; empty skips the tests")

// rig is a cluster with TLS and tokens, and a worker with the settings in deploy/functions.
type rig struct {
	*harness.Cluster
	t              *testing.T
	dir, classpath string
	worker         *harness.Proc
}

func startRig(ctx context.Context, t *testing.T) *rig {
	if *pulsarVersion == "" {
		t.Skip("make campaign WHAT=functions runs it")
	}
	r := &rig{t: t, dir: testkit.WorkDir(t)}
	pom := testkit.Must[[]byte](t)(os.ReadFile("pom.xml"))
	r.classpath = testkit.Must[string](t)(
		maven.Classpath(ctx, filepath.Join(*testkit.BinDir, "pulsar-worker-"+*pulsarVersion), pom, "-Dpulsar.version="+*pulsarVersion))
	address := testkit.Must[string](t)(harness.FreeAddr())
	r.Cluster = testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 2, Secure: true, BrokerSets: []string{
		"functionWorkerWebServiceURL=https://" + address, "functionsAllowTenantCode=true", "brokerDeleteInactiveTopicsFrequencySeconds=2",
	}})
	here := testkit.Must[string](t)(os.Getwd())
	testkit.AllSucceed(t, os.Symlink(r.Secret(""), filepath.Join(r.dir, "secrets")), os.Symlink(here, filepath.Join(r.dir, "source")))
	r.must(ctx, "admin", `source/../../deploy/functions/build.sh "$CLASSPATH" geminga.nar
		javac -proc:none -d classes source/testdata/*.java
		for class in Shout Whisper Diary; do jar --create --file $class.jar -C classes $class.class; done`)
	r.startWorker(ctx, address)
	return r
}

func (r *rig) startWorker(ctx context.Context, address string) {
	_, port, _ := net.SplitHostPort(address)
	r.must(ctx, "admin", fmt.Sprintf(`cat source/../../deploy/functions/{functions_worker,secure}.yml |
		sed -e 's|6751|%[3]s|; s|pulsar+ssl://localhost:6651|%[1]s|; s|localhost:8443|%[2]s|' -e "s|/etc/geminga|$PWD|" >worker.yml`,
		r.ServiceURL(), r.Brokers[0].HTTP, port))
	r.worker = &harness.Proc{Name: "worker", HTTP: address, Log: filepath.Join(r.dir, "worker.log"), Env: r.environment("admin")}
	r.worker.Args = []string{"bash", "-c", `cd "$0" && exec java -Xmx1g -XX:TieredStopAtLevel=1 -Dlog4j2.level=INFO ` +
		`-Djava.net.preferIPv4Stack=true ` + realpulsar.AllowUnsafe + ` org.apache.pulsar.functions.worker.FunctionWorkerStarter ` +
		`-c worker.yml`, r.dir}
	testkit.AllSucceed(r.t, r.worker.Start())
	r.t.Cleanup(r.worker.Kill)
	r.awaitAnswer(ctx, "/admin/v2/worker/cluster/leader/ready", "true")
}

func (r *rig) awaitAnswer(ctx context.Context, path, part string) {
	r.t.Helper()
	var answer string
	for end := time.Now().Add(60 * time.Second); time.Now().Before(end); {
		pause, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		_, running := r.worker.Exited(pause)
		cancel()
		if running == nil {
			break
		}
		request := testkit.Must[*http.Request](r.t)(http.NewRequestWithContext(ctx, "GET", "https://"+r.Brokers[1].HTTP+path, nil))
		if response, err := r.Brokers[1].Client.Do(request); err == nil {
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			answer = string(body)
		}
		if strings.Contains(answer, part) {
			return
		}
	}
	r.t.Fatalf("%s answers %s\n%s", path, answer, r.worker.Tail(30))
}

func (r *rig) environment(role string) []string {
	bin := testkit.Must[string](r.t)(filepath.Abs(*testkit.BinDir))
	url := "https://" + r.Brokers[1].HTTP
	return []string{
		"CLASSPATH=" + r.classpath, "PATH=" + filepath.Dir(maven.Java21()) + ":" + bin + ":" + os.Getenv("PATH"), "ROLE=" + role,
		"PULSAR=" + url, "GEMINGA=" + url, "WORKER=https://" + r.workerAddress(),
	}
}

func (r *rig) workerAddress() string {
	if r.worker == nil {
		return ""
	}
	return r.worker.HTTP
}

const prelude = `set -e -o pipefail
TOKEN=$(brokerd tokens create --private-key secrets/clients/token.key --subject "$ROLE")
printf '%s\n' "webServiceUrl=$GEMINGA" tlsTrustCertsFilePath=secrets/clients/ca.pem tlsEnableHostnameVerification=true \
	authPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken "authParams=token:$TOKEN" >client.conf
pulsar-admin() {
	java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC --enable-native-access=ALL-UNNAMED ` + realpulsar.AllowUnsafe + ` \
		org.apache.pulsar.admin.cli.PulsarAdminTool client.conf "$@"
}
geminga() { command geminga --client-conf client.conf "$@"; }
curl() { command curl -s --cacert secrets/clients/ca.pem -H "Authorization: Bearer $TOKEN" "$@"; }
`

// try runs a script in which pulsar-admin, geminga and curl act as a role.
func (r *rig) try(ctx context.Context, role, script string) (string, error) {
	cmd := exec.CommandContext(ctx, "bash", "-c", prelude+script)
	cmd.Dir, cmd.Env = r.dir, append(os.Environ(), r.environment(role)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (r *rig) must(ctx context.Context, role, script string, parts ...string) string {
	r.t.Helper()
	out, err := r.try(ctx, role, script)
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	for _, part := range parts {
		if !strings.Contains(out, part) {
			r.t.Errorf("%s prints no %q:\n%s", script, part, out)
		}
	}
	return out
}

func (r *rig) refused(ctx context.Context, role, script, reason string) {
	r.t.Helper()
	if out, err := r.try(ctx, role, script); err == nil || !strings.Contains(out, reason) {
		r.t.Errorf("%s as %s: %v\n%s\nwant a refusal with %q", script, role, err, out, reason)
	}
}
