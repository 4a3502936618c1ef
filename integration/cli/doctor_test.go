package cli

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// doctorFinds waits until exactly these checks find something, each with words that match. The disks are the machine's affair.
func (u user) doctorFinds(want map[string]string) {
	u.t.Helper()
	var out []byte
	defer func() {
		if u.t.Failed() {
			u.t.Logf("the doctor says: %s", out)
		}
	}()
	testkit.AwaitTrue(u.t, fmt.Sprint("the doctor finds ", want), func() bool {
		cmd := u.command("doctor", "--skip", "disks", "-o", "json")
		out, _ = cmd.Output()
		var result struct{ Findings []map[string]any }
		json.Unmarshal(out, &result)
		found := map[string]string{}
		for _, f := range result.Findings {
			found[f["check"].(string)] += fmt.Sprint(f["problem"], f["where"])
		}
		says := func(text, pattern string) bool { return regexp.MustCompile(pattern).MatchString(text) }
		return maps.EqualFunc(found, want, says) && cmd.ProcessState.ExitCode() == 7*min(1, len(want))
	})
}

// bundle returns the names and contents of its files.
func (u user) bundle(code int) string {
	u.run(code, "", "doctor", "--skip", "disks", "--bundle", "report.zip")
	u.fails(2, "exists", "doctor", "--bundle", "report.zip")
	archive := testkit.Must[*zip.ReadCloser](u.t)(zip.OpenReader(filepath.Join(u.dir, "report.zip")))
	defer archive.Close()
	var all strings.Builder
	for _, f := range archive.File {
		fmt.Fprintf(&all, "%s\n%s\n", f.Name, testkit.Must[[]byte](u.t)(fs.ReadFile(archive, f.Name)))
	}
	return all.String()
}

func TestDoctorOnAStandalone(t *testing.T) {
	t.Parallel()
	nobody := testkit.Must[string](t)(harness.FreeAddr())
	p, _ := testkit.StartStandalone(t, append([]string{
		anyKafkaPort, "kafkaAdvertisedListeners=SASL_PLAINTEXT://" + nobody, "journalSyncData=false", "schemaRegistryPort=0",
		"brokerDeleteInactiveTopicsEnabled=false", "gossipSecretKey=hidden-789abcdef", "tlsKeyStorePassword=hidden-password",
		"openIDAllowedTokenIssuers=https://user:hidden-password@" + nobody,
	}, usualRetention...)...)
	u := newUser(t, "GEMINGA_URL=http://"+p.HTTP)
	u.ok("subscriptions", "create", "read", "s")
	u.ok("produce", "read", "--key", "hidden-key", "hidden-payload")
	u.ok("topics", "create", "unread", "--partitions", "2")
	u.ok("produce", "unread", "m")
	u.ok("topics", "create", "kafkas", "--partitions", "1", "--config", "retention.ms=86400000")
	want := map[string]string{
		"bookies": "standalone", "brokers": "one broker", "syncs": "not synced", "addresses": nobody + ".*refused",
		"security": "brokerServicePort, kafkaListeners, schemaRegistryPort, webServicePort.*Authentication.*Authorization",
		"backlogs": `\[public/default\]`, "retention": `\[public/default/unread\]`, "auto-creation": "", "backups": "no object store",
	}
	u.doctorFinds(want)

	u.ok("policies", "set", "read", "message-ttl", "1d", "--yes")
	u.ok("policies", "set", "unread", "message-ttl", "1d", "--yes")
	u.ok("policies", "set", "unread", "retention", "time=7d", "size=unlimited")
	delete(want, "backlogs")
	delete(want, "retention")
	u.doctorFinds(want)

	bundle := u.bundle(7)
	if leak := regexp.MustCompile(`.*(hidden-|\.error\.txt).*`).FindString(bundle); leak != "" {
		t.Errorf("the bundle has %s", leak)
	}
	for _, words := range []string{`"journalSyncData": "false"`, "goroutine profile", "go_goroutines", "default/read", "freeBytes"} {
		if !strings.Contains(bundle, words) {
			t.Errorf("the bundle lacks %s", words)
		}
	}
	u.fails(2, "the checks are health,", "doctor", "--skip", "sink")
	u.fails(3, "standalone", "cluster", "forget", "other")
}

func set(p *harness.Proc, settings ...string) {
	for _, s := range settings {
		p.Args = append(p.Args, "--set", s)
	}
}

func startSoundCluster(t *testing.T) (*harness.Cluster, user) {
	c := testkit.Must[*harness.Cluster](t)(harness.NewCluster(harness.Options{
		Bin: *testkit.BinDir, Dir: testkit.WorkDir(t), Bookies: 3, Brokers: 2, Secure: true, BrokerSets: []string{
			"kafkaListeners=SASL_SSL://127.0.0.1:0", "allowAutoTopicCreation=false", "allowAutoNamespaceCreation=false",
			"ttlDurationDefaultInSeconds=86400", "objectStores=local=file://" + t.TempDir(), "tlsCertRefreshCheckDurationSec=1",
		},
	}))
	for i, b := range c.Bookies {
		set(b, fmt.Sprint("rack=r", i+1))
	}
	for i, b := range c.Brokers {
		set(b, fmt.Sprint("rack=r", i+1))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs(20))
		}
		c.Kill()
	})
	testkit.AllSucceed(t, c.Start(testkit.Deadline(t, time.Minute)))
	u := newUser(t, "PULSAR_CLIENT_CONF=client.conf")
	conf := fmt.Sprintf("webServiceUrl=https://%s\nauthPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken\n"+
		"authParams=file://%s\ntlsTrustCertsFilePath=%s\ntlsEnableHostnameVerification=true\n",
		c.Brokers[0].HTTP, c.Secret("clients/admin.token"), c.Secret("clients/ca.pem"))
	testkit.AllSucceed(t, os.WriteFile(filepath.Join(u.dir, "client.conf"), []byte(conf), 0o600))
	u.doctorFinds(map[string]string{"backups": "No backup"})
	u.ok("backup")
	u.doctorFinds(nil)
	return c, u
}

func TestDoctorOnACluster(t *testing.T) {
	t.Parallel()
	c, u := startSoundCluster(t)
	ctx, other, bookie := testkit.Deadline(t, 10*time.Minute), c.Brokers[1], c.Bookies[2]
	bundle := u.bundle(0)
	if n := strings.Count(bundle, "goroutine profile"); n != 5 || !strings.Contains(bundle, "geminga_bookie_disk_free_bytes") {
		t.Errorf("the bundle has the stacks of %d daemons, or lacks the bookies' metrics", n)
	}
	for _, file := range []string{"clients/admin.token", "broker/broker.token", "broker/broker.key", "cluster/bookie/gossip.keys"} {
		for word := range strings.FieldsSeq(string(testkit.Must[[]byte](t)(os.ReadFile(c.Secret(file))))) {
			if len(word) > 20 && strings.Contains(bundle, word) {
				t.Errorf("the bundle has a part of %s", file)
			}
		}
	}

	u.fails(6, "is running", "cluster", "forget", other.HTTP)
	testkit.AllSucceed(t, other.Term(time.Minute))
	u.doctorFinds(map[string]string{"brokers": "one broker"})
	u.awaitShown("…\nState healthy\n…\n"+other.HTTP+" left…\n…", "cluster", "status")

	testkit.AllSucceed(t, bookie.Term(time.Minute), u.program(filepath.Join(u.bin, "brokerd"),
		"certs", "--dir", c.Secret("clients"), "--hosts", "127.0.0.1", "--days", "10").Run())
	set(other, "tlsCertificateFilePath="+c.Secret("clients/broker.pem"), "tlsKeyFilePath="+c.Secret("clients/broker.key"),
		"kafkaAdvertisedListeners=SASL_SSL://localhost:0", "anonymousUserRole=admin")
	set(bookie, "rack=r2", "journalSyncData=false", "clusterSecurityPhase=send")
	want := map[string]string{
		"racks": "rack r2", "syncs": `\[bookie-3\]`, "security": `superusers.\[` + other.HTTP + `\].*TLS.*\[bookie-3\]`,
		"certificates": `expires.*\[` + other.HTTP, "addresses": "certificate .*localhost", "health": "agree on anonymousUserRole",
	}
	if *testkit.Full && runtime.GOARCH == "amd64" {
		runAnotherBuildAhead(t, bookie, 30)
		want["clocks"], want["builds"] = "bookie-3 is (29|30)s ahead", `other-\S+ \(bookie-3\)`
	}
	testkit.AllSucceed(t, bookie.Start(), other.Start(), other.WaitReady(ctx))
	u.doctorFinds(want)

	// The broker that is asked has never seen the dead one in gossip.
	other.Kill()
	c.Brokers[0].Kill()
	testkit.AllSucceed(t, c.Brokers[0].Start(), c.Brokers[0].WaitReady(ctx))
	testkit.AwaitTrue(t, "the metrics name the missing broker", func() bool {
		answer := testkit.Must[*http.Response](t)(c.Brokers[0].Client.Get("https://" + c.Brokers[0].HTTP + "/metrics"))
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		return strings.Contains(string(text), `geminga_cluster_brokers{member="`+other.HTTP+`",state="missing"} 1`)
	})
	if out, _ := u.run(7, "", "cluster", "status"); !strings.Contains(out, "Problem: broker "+other.HTTP+" is missing") {
		t.Error(out)
	}
	u.fails(3, "absent are: "+other.HTTP, "cluster", "forget", "no/such")
	u.ok("cluster", "forget", other.HTTP)
	testkit.AwaitTrue(t, "the cluster is healthy", func() bool { return u.command("cluster", "status").Run() == nil })
}

// runAnotherBuildAhead gives a bookie a binary with another version, and with the clock of the reliability campaign.
func runAnotherBuildAhead(t *testing.T, bookie *harness.Proc, seconds uint64) {
	dir, root := t.TempDir(), testkit.Must[string](t)(filepath.Abs("../.."))
	version := root + "/cmd/internal/version/version.go"
	files := map[string]string{version: dir + "/version.go"}
	for _, name := range []string{"clock.go", "clock_amd64.s"} {
		files[root+"/cmd/bookied/overlay_"+name] = root + "/integration/cmd/reliability/testdata/" + name
	}
	source := bytes.Replace(testkit.Must[[]byte](t)(os.ReadFile(version)), []byte(`release = "`), []byte(`release = "other-`), 1)
	testkit.AllSucceed(t, os.WriteFile(files[version], source, 0o600),
		os.WriteFile(dir+"/overlay.json", testkit.Must[[]byte](t)(json.Marshal(map[string]any{"Replace": files})), 0o600),
		os.WriteFile(dir+"/clock", binary.NativeEndian.AppendUint64(nil, seconds), 0o600))
	build := exec.Command("go", "build", "-C", root, "-pgo=off", "-overlay", dir+"/overlay.json", "-ldflags=-s -checklinkname=0",
		"-o", dir, "./cmd/bookied")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	bookie.Args[0], bookie.Env = dir+"/bookied", append(bookie.Env, "CLOCK_OFFSET_FILE="+dir+"/clock")
}
