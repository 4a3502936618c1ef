package migration

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/realpulsar"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
)

var (
	version  = flag.String("migration.pulsar", "", "the version of Pulsar that TestGuide moves; empty skips it")
	topics   = flag.Int("migration.topics", 200, "its topics, at least 10; every tenth has three partitions")
	messages = flag.Int("migration.messages", 1_000_000, "its backlog")
	batch    = flag.Int("migration.batch", 10, "most messages in a batch")
	rate     = flag.Int("migration.rate", 200, "messages a second during the move")
)

// guide is a move from a real Pulsar, by the commands of docs/operating/migrating-from-pulsar.md.
type guide struct {
	t          *testing.T
	dir        string
	old, fresh side
	pulsar     *harness.Proc
	secret     func(name string) string // nil: without TLS
	addresses  []string                 // those of the page, each followed by ours
	start      time.Time
}

// Geminga has its defaults, with the checks that delete made frequent.
var eager = []string{"clusterName=geminga", "defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0",
	"brokerDeleteInactiveTopicsFrequencySeconds=1", "retentionCheckIntervalInSeconds=1"}

func TestGuide(t *testing.T) {
	if *version == "" {
		t.Skip("make campaign WHAT=migration runs it")
	}
	g := &guide{t: t, dir: testkit.WorkDir(t), start: time.Now()}
	g.startClusters()
	g.prepare()
	restored := g.old.remember("namespaces/acme/shop", "namespaces/acme/billing", "namespaces/acme/archive",
		"persistent/acme/shop/topic-0/messageTTL",
		"persistent/acme/shop/topic-2/replication", "persistent/acme/shop/topic-4/backlogQuotaMap")
	services := g.startServices()
	services("fill", g.old.URL)
	services("large", g.old.URL)

	if g.secret != nil {
		g.follow("With TLS and tokens")
	} else {
		g.follow("1. Name the clusters", "2. Plan", "3. Copy")
	}
	services("large", g.fresh.URL)
	services("producers", g.fresh.URL, "4")
	services("producers", g.old.URL, "4")
	g.follow("Going back")
	restored()
	services("sizes", g.old.URL, "2")

	g.old.fillPrices()
	services("large", g.old.URL)
	if g.secret != nil {
		g.run("geminga migrate copy --from old --link-to-geminga to-new --link-to-pulsar to-old")
	} else {
		g.follow("3. Copy")
	}
	services("add", g.old.URL)
	g.follow("4. Switch the consumers")
	services("producers", g.fresh.URL, "4") // some too early: their messages must reach the consumers on Pulsar
	services("consumers", g.fresh.URL)
	g.follow("5. Switch the producers")
	out, err := g.shell("geminga migrate finish --from old --yes")
	if err == nil || !strings.Contains(out, "Producers are connected to Pulsar") {
		t.Fatalf("finish with producers on Pulsar: %v\n%s", err, out)
	}
	g.follow("6. Verify") // with producers on both sides
	services("producers", g.fresh.URL, "1")
	g.follow("7. Finish")
	restored()
	g.pulsar.Kill()
	g.fresh.hasPrices("a:2 c:2 e:2")
	g.fresh.compact()
	g.fresh.hasPrices("a:2 c:2 e:2")
	services("sizes", g.fresh.URL, "3")

	g.fresh.has(`
		namespaces/acme/shop/backlogQuotaMap => "limitSize":1000000000
		namespaces/acme/shop/replication => ["geminga"]
		namespaces/acme/shop/permissions => {"checkout":["produce"]}
		namespaces/acme/billing/deduplication => true
		namespaces/acme/billing/retention => null
		namespaces/acme/archive/retention => "retentionTimeInMinutes":600
		persistent/acme/shop/topic-0/partitions => "partitions":3
		persistent/acme/shop/topic-0/messageTTL => 86400
		persistent/acme/shop/topic-0/permissions => "audit":["consume"]
		persistent/acme/shop/topic-0/live/dispatchRate => 1000000
		persistent/acme/shop/topic-4/backlogQuotaMap?isGlobal=true => "limitSize":900000000
		schemas/acme/shop/topic-0/schema => "version":1`)
	result := services("check", g.fresh.URL)
	if !strings.Contains(result, " failed=0 rewound=0 ") {
		t.Error("a send has failed, or a subscription without consumers has not kept its position")
	}
}

func (g *guide) startClusters() {
	t, sets := g.t, []string{}
	var web, service string
	if *testkit.Secure {
		c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 2, Secure: true, BrokerSets: eager})
		g.secret = c.Secret
		g.fresh = g.connect("https://"+c.Brokers[0].HTTP, c.URLs[0])
		web, service = testkit.Must[string](t)(harness.FreeAddr()), testkit.Must[string](t)(harness.FreeAddr())
		sets = g.secureSets(web, service)
		g.addresses = []string{"geminga:8443", c.Brokers[0].HTTP + "," + c.Brokers[1].HTTP, "pulsar+ssl://geminga:6651", c.URLs[0],
			"pulsar:8443", web, "pulsar:6651", service, "/etc/ssl/ca.pem", c.Secret("clients/ca.pem")}
		for _, name := range []string{"geminga", "pulsar"} {
			testkit.AllSucceed(t, os.Symlink(c.Secret("clients/admin.token"), filepath.Join(g.dir, name+"-admin.token")),
				os.Symlink(c.Secret("broker/broker.token"), filepath.Join(g.dir, name+"-link.token")))
		}
	} else {
		p, url := testkit.StartStandalone(t, append(eager, "advertisedAddress=127.0.0.1")...)
		g.fresh, g.addresses = g.connect("http://"+p.HTTP, url), []string{"geminga:8080", p.HTTP}
	}
	p, url, err := realpulsar.Start(testkit.Deadline(t, 10*time.Minute), realpulsar.Options{
		Version: *version, Cache: *testkit.BinDir, Dir: g.dir, Sets: sets,
	})
	testkit.AllSucceed(t, err)
	t.Cleanup(p.Kill)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("Pulsar's last errors:\n", lastErrors(p))
		}
	})
	g.pulsar, g.old, g.addresses = p, g.connect("http://"+p.HTTP, url), append(g.addresses, "pulsar:8080", p.HTTP)
	if g.secret != nil {
		anonymous := g.old
		g.old = g.connect("https://"+web, "pulsar+ssl://"+service)
		g.old.do("POST brokers/configuration/superUserRoles/admin,broker")
		testkit.AwaitTrue(t, "Pulsar wants credentials", func() bool { return strings.HasPrefix(anonymous.get("tenants"), "40") })
	}
}

// lastErrors tells a fault of Pulsar's own from one of the move.
func lastErrors(pulsar *harness.Proc) string {
	log, _ := os.ReadFile(pulsar.Log)
	lines := regexp.MustCompile(`(?m)^\S+ - ERROR - .{0,400}`).FindAllString(string(log), -1)
	return strings.Join(lines[max(0, len(lines)-20):], "\n")
}

// secureSets make a client without credentials a superuser, for the wait until Pulsar is ready.
func (g *guide) secureSets(web, service string) []string {
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	return []string{"webServicePortTls=" + port(web), "brokerServicePortTls=" + port(service),
		"tlsCertificateFilePath=" + g.secret("broker/broker.pem"), "tlsKeyFilePath=" + g.secret("broker/broker.key"),
		"authenticationEnabled=true", "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
		"tokenPublicKey=file://" + g.secret("broker/token.pub"), "tokenPublicAlg=ES256",
		"authorizationEnabled=true", "superUserRoles=admin,broker,starting", "anonymousUserRole=starting",
		"brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
		"brokerClientAuthenticationParameters=file://" + g.secret("broker/broker.token")}
}

// connect sends the token only with TLS.
func (g *guide) connect(web, service string) side {
	o, binary := adminclient.Options{URLs: []string{web}}, &client.Options{URL: service}
	if strings.HasPrefix(web, "https") {
		read := func(name string) []byte { return testkit.Must[[]byte](g.t)(os.ReadFile(g.secret(name))) }
		token := strings.TrimSpace(string(read("clients/admin.token")))
		o.TLS, o.Authorization = &tls.Config{RootCAs: x509.NewCertPool()}, func() (string, error) { return "Bearer " + token, nil }
		o.TLS.RootCAs.AppendCertsFromPEM(read("clients/ca.pem"))
		binary.TLS, binary.Credentials = o.TLS, client.Token(token)
	}
	return side{g.t, adminclient.New(o), binary}
}

func (g *guide) prepare() {
	g.old.do(`
		PUT tenants/acme {"adminRoles":["ops"],"allowedClusters":["standalone"]}
		PUT namespaces/acme/shop {"replication_clusters":["standalone"]}
		PUT namespaces/acme/billing {"replication_clusters":["standalone"]}
		PUT namespaces/acme/archive {"replication_clusters":["standalone"]}
		POST namespaces/acme/shop/backlogQuota {"limitSize":1000000000,"policy":"producer_exception"}
		POST namespaces/acme/shop/permissions/checkout ["produce"]
		POST namespaces/acme/billing/deduplication true
		POST namespaces/acme/billing/persistence {"bookkeeperEnsemble":1,"bookkeeperWriteQuorum":1,"bookkeeperAckQuorum":1}
		POST namespaces/acme/archive/retention {"retentionTimeInMinutes":600,"retentionSizeInMB":-1}`)
	for i := 0; i < *topics; i += 10 {
		g.old.do("PUT persistent/acme/shop/topic-%d/partitions 3", i)
	}
	g.old.do(`
		PUT persistent/acme/archive/large
		PUT persistent/acme/shop/topic-2
		PUT persistent/acme/shop/topic-2/subscription/live
		PUT persistent/acme/shop/topic-4
		PUT persistent/acme/shop/topic-4/subscription/live
		POST persistent/acme/shop/topic-0/messageTTL?messageTTL=86400
		POST persistent/acme/shop/topic-0/permissions/audit ["consume"]
		POST persistent/acme/shop/topic-0/live/dispatchRate {"dispatchThrottlingRateInMsg":1000000,"dispatchThrottlingRateInByte":-1,"ratePeriodInSecond":1}
		POST persistent/acme/shop/topic-2/replication ["standalone"]
		POST persistent/acme/shop/topic-4/backlogQuota?isGlobal=true {"limitSize":900000000,"policy":"producer_exception"}`)
}

// startServices returns a function that gives Services.java a command, which must leave no message missing.
func (g *guide) startServices() func(command ...string) string {
	t := g.t
	args := []string{"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dfile.encoding=UTF-8",
		"-Djava.net.preferIPv4Stack=true", realpulsar.AllowUnsafe,
		"--add-opens", "java.base/sun.net=ALL-UNNAMED", "Services.java", strconv.Itoa(*topics), strconv.Itoa(*messages),
		strconv.Itoa(*batch), strconv.Itoa(*rate)}
	if g.secret != nil {
		args = append(args, g.secret("clients/ca.pem"), g.secret("clients/admin.token"))
	}
	cmd := exec.CommandContext(t.Context(), g.pulsar.Args[0], args...) // Pulsar's classpath has its client
	log := harness.Proc{Log: filepath.Join(g.dir, "services.log")}
	logFile := testkit.Must[*os.File](t)(os.Create(log.Log))
	cmd.Env, cmd.Stderr = append(os.Environ(), g.pulsar.Env...), logFile
	in := testkit.Must[io.WriteCloser](t)(cmd.StdinPipe())
	out := bufio.NewScanner(testkit.Must[io.ReadCloser](t)(cmd.StdoutPipe()))
	testkit.AllSucceed(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	answers := make(chan string, 1)
	go func() { // the client logs to standard output, and would stop at a full pipe
		defer close(answers)
		defer logFile.Close()
		for out.Scan() {
			fmt.Fprintln(logFile, out.Text())
			if strings.HasPrefix(out.Text(), "done ") {
				answers <- out.Text()
			}
		}
	}()
	return func(command ...string) string {
		t.Helper()
		fmt.Fprintln(in, strings.Join(command, " "))
		answer := <-answers
		t.Logf("%s services %s: %s", g.elapsed(), command[0], answer)
		if !strings.HasPrefix(answer, "done missing=0") {
			t.Fatal(log.Tail(40))
		}
		return answer
	}
}

func (g *guide) elapsed() time.Duration { return time.Since(g.start).Round(time.Second) }

// follow runs the commands of some sections. Only their addresses are changed.
func (g *guide) follow(sections ...string) {
	g.t.Helper()
	page := string(testkit.Must[[]byte](g.t)(os.ReadFile("../../docs/operating/migrating-from-pulsar.md")))
	for _, title := range sections {
		_, section, _ := strings.Cut(page, "## "+title+"\n")
		section, _, _ = strings.Cut(section, "\n##")
		commands := regexp.MustCompile(`(?m)^\$ (.*)`).FindAllStringSubmatch(section, -1)
		if len(commands) == 0 {
			g.t.Fatalf("the guide has no commands under %q", title)
		}
		for _, command := range commands {
			g.run(command[1])
		}
	}
}

func (g *guide) run(command string) {
	g.t.Helper()
	began := time.Now()
	out, err := g.shell(strings.NewReplacer(g.addresses...).Replace(command))
	g.t.Logf("%s $ %s (took %v)\n%s", g.elapsed(), command, testkit.Round(time.Since(began)), out)
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *guide) shell(command string) (string, error) {
	cmd := exec.CommandContext(testkit.Deadline(g.t, 15*time.Minute), "sh", "-c", "exec "+command)
	cmd.Dir, cmd.Env = g.dir, []string{"HOME=" + g.dir, "PATH=" + testkit.Must[string](g.t)(filepath.Abs(*testkit.BinDir))}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
