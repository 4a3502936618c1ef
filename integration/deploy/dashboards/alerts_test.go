package dashboards

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/pkg/security/certs"
)

var (
	withPrometheus = flag.Bool("prometheus", false, "run the test that needs prometheus, promtool and the right to mount")
	pictures       = flag.String("pictures", "", "directory for a picture of each dashboard")
)

var payload = bytes.Repeat([]byte("payload "), 32)

const slowAlerts = "testdata/slow-alerts.yaml"

func TestSlowAlertsOnMadeUpSeries(t *testing.T) {
	if !*withPrometheus {
		t.Skip("needs -prometheus (make alerts)")
	}
	run(t, "promtool", "test", "rules", slowAlerts)
}

// TestAlerts begins and ends with a healthy cluster under load. Between, what each alert is about really happens,
// except for the slow ones.
func TestAlerts(t *testing.T) {
	if !*withPrometheus {
		t.Skip("needs -prometheus (make alerts)")
	}
	run(t, "promtool", "check", "config", "--lint-fatal", deployed+"prometheus.yaml")
	dir := t.TempDir()
	c, kafka := startOnSmallDisks(t, dir, certificate(t, dir, 0))
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: c.URLs[0], EnableTransaction: true, Logger: plog.DefaultNopLogger()})
	check(t, err)
	t.Cleanup(client.Close)
	for i, topic := range []string{"audit", "payments", "orders", "clicks"} {
		consume(t, subscribe(t, client, topic, "app"))
		produce(t, client, topic, 2<<i)
	}
	p := startPrometheus(t, c)
	from := time.Now().Unix()
	time.Sleep(30 * time.Second) // long enough for a false alarm of any rule
	if firing := p.firing(); len(firing) > 0 {
		t.Errorf("alerts of a healthy cluster: %v", firing)
	}

	open, err := client.NewTransaction(time.Hour)
	check(t, err)
	stuck := subscribe(t, client, "orders", "billing")
	subscribe(t, client, "audit", "archive").Close()
	abandonGroup(t, kafka, "clicks", "analytics")
	limit := "http://" + c.Brokers[0].HTTP + "/admin/v2/brokers/configuration/maxPublishRatePerTopicInMessages/"
	_, err = request("POST", limit+"300")
	check(t, err)
	p.fires("GemingaProducersThrottled", "topicPublishRate")
	_, err = request("POST", limit+"0")
	check(t, err)

	replicateToNowhere(t, c.Brokers[0], func() { p.fires("GemingaReplicationStopped", "to west") })

	expiring := certificate(t, dir, 72*time.Hour)
	p.fires("GemingaCertificateExpiring", "broker-1 has 2d 23h")
	check(t, os.WriteFile(expiring.CertFile, nil, 0o644))
	p.fires("GemingaCertificateUnusable", "broker-1")
	certificate(t, dir, 0)

	filler := filepath.Join(dir, "bookie-3", "filler")
	fill(t, filler)
	p.fires("GemingaDiskFillingUp", "bookie-3")
	p.fires("GemingaDiskFull", "bookie-3")
	check(t, os.Remove(filler))

	p.fires("GemingaSubscriptionStuck", "billing of persistent://public/default/orders")
	p.fires("GemingaSubscriptionWithoutConsumers", "archive of persistent://public/default/audit")
	p.fires("GemingaTransactionOpen", "broker-")
	check(t, open.Abort(t.Context()))
	consume(t, stuck)
	consume(t, subscribe(t, client, "audit", "archive"))

	stopThenKill(p, c.Brokers[0], c.Brokers[1])

	c.Bookies[2].Kill()
	p.fires("GemingaProcessDown", "bookie-3")
	p.fires("GemingaMemberGone", "1 bookie")
	p.fires("GemingaReplicaSilent", "bookie-")
	p.silentExcept("GemingaProcessDown", "GemingaMemberGone", "GemingaReplicaSilent", "GemingaProducersThrottled")
	c.Bookies[1].Kill()
	p.fires("GemingaNoLeader", "bookie-1")
	p.fires("GemingaBrokerCannotWrite", "broker-1")
	damage(t, filepath.Join(dir, "bookie-2", "journal"))
	check(t, errors.Join(c.Bookies[1].Start(), c.Bookies[2].Start()))
	p.fires("GemingaDiskDamage", "bookie-2")
	time.Sleep(20 * time.Second)        // for the panels to show the recovery
	p.silentExcept("GemingaDiskDamage") // it lasts an hour

	for _, r := range readRules(t) {
		if !p.fired[r.Alert] && !bytes.Contains(read(t, slowAlerts), []byte("- alertname: "+r.Alert+"\n")) {
			t.Errorf("nothing here makes %s fire", r.Alert)
		}
	}
	to := time.Now().Unix()
	for name, d := range readDashboards(t) {
		picture := draw(d, float64(to-from), func(of panel) []curve { return p.curves(of, from, to) })
		if *pictures != "" {
			check(t, os.MkdirAll(*pictures, 0o755))
			check(t, os.WriteFile(filepath.Join(*pictures, name+".svg"), picture, 0o644))
		}
	}
}

// stopThenKill shows that a broker is missed only after a kill, and only until it is forgotten.
func stopThenKill(p *prometheus, asked, broker *harness.Proc) {
	notMissed := func() (bool, any) { return p.firing()["GemingaBrokerMissing"] == "", p.firing() }
	check(p.T, broker.Term(time.Minute))
	p.fires("GemingaMemberGone", "1 broker")
	time.Sleep(5 * time.Second)
	if ok, firing := notMissed(); !ok {
		p.Errorf("alerts after an orderly stop: %v", firing)
	}
	check(p.T, errors.Join(broker.Start(), broker.WaitReady(p.Context())))
	p.silentExcept("GemingaProducersThrottled")
	broker.Kill()
	p.fires("GemingaBrokerMissing", broker.HTTP)
	call(p.T, asked, "DELETE", "geminga/v1/brokers/"+broker.HTTP, "")
	p.until("the broker is forgotten", notMissed)
	check(p.T, errors.Join(broker.Start(), broker.WaitReady(p.Context())))
}

// certificate writes or replaces that of the brokers.
func certificate(t *testing.T, dir string, validFor time.Duration) certs.Options {
	ca, err := certs.NewCA("alerts", 0)
	check(t, err)
	files, err := ca.IssueFiles(dir, certs.Request{Name: "broker", ValidFor: validFor})
	check(t, err)
	return files
}

func run(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", strings.Join(args, " "), err, out)
	}
}

func startOnSmallDisks(t *testing.T, dir string, tls certs.Options) (_ *harness.Cluster, kafka string) {
	for _, id := range []string{"bookie-1", "bookie-2", "bookie-3"} {
		disk := filepath.Join(dir, id)
		check(t, os.Mkdir(disk, 0o755))
		run(t, "mount", "-t", "tmpfs", "-o", "size=512m", "tmpfs", disk)
		t.Cleanup(func() { run(t, "umount", "-l", disk) })
	}
	c, err := harness.NewCluster(harness.Options{
		Bin: *binDir, Dir: dir, Bookies: 3, BookieSets: []string{"minFreeSpaceMB=32", "reservedSpaceMB=16", "journalMaxSizeMB=8"},
	})
	check(t, err)
	for range 2 {
		kafka, err = harness.FreeAddr()
		check(t, err)
		broker, err := c.NewBroker("kafkaListeners=PLAINTEXT://"+kafka, "transactionCoordinatorEnabled=true",
			"brokerClientCertificateFilePath="+tls.CertFile, "brokerClientKeyFilePath="+tls.KeyFile, "tlsCertRefreshCheckDurationSec=1")
		check(t, err)
		c.Brokers = append(c.Brokers, broker)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs(15))
		}
		c.Kill()
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, c.Start(ctx))
	return c, kafka
}

func call(t *testing.T, broker *harness.Proc, method, path, body string) {
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+broker.HTTP+"/admin/"+path, strings.NewReader(body))
	check(t, err)
	answer, err := http.DefaultClient.Do(req)
	check(t, err)
	answer.Body.Close()
	if answer.StatusCode/100 != 2 {
		t.Fatalf("%s %s: %s", method, path, answer.Status)
	}
}

// replicateToNowhere has public/default replicated to a port at which nobody listens, while during runs.
func replicateToNowhere(t *testing.T, broker *harness.Proc, during func()) {
	nobody, err := harness.FreeAddr()
	check(t, err)
	call(t, broker, "PUT", "v2/clusters/west", `{"brokerServiceUrl":"pulsar://`+nobody+`"}`)
	call(t, broker, "POST", "v2/tenants/public", `{"allowedClusters":["standalone","west"]}`)
	call(t, broker, "POST", "v2/namespaces/public/default/replication", `["standalone","west"]`)
	during()
	call(t, broker, "DELETE", "v2/namespaces/public/default/replication", "")
}

// abandonGroup leaves a Kafka group at the present end of a topic.
func abandonGroup(t *testing.T, broker, topic, group string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	check(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	ends, err := admin.ListEndOffsets(t.Context(), topic)
	check(t, err)
	check(t, admin.CommitAllOffsets(t.Context(), group, ends.Offsets()))
}

func fill(t *testing.T, path string) {
	f, err := os.Create(path)
	check(t, err)
	defer f.Close()
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
}

// damage changes a byte of the first message in a journal.
func damage(t *testing.T, journal string) {
	segments, _ := filepath.Glob(filepath.Join(journal, "*.seg"))
	for _, path := range segments {
		if at := bytes.Index(read(t, path), payload); at >= 0 {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			check(t, err)
			_, err = f.WriteAt([]byte("!"), int64(at))
			check(t, errors.Join(err, f.Close()))
			return
		}
	}
	t.Fatalf("no message in %s", journal)
}

func subscribe(t *testing.T, client pulsar.Client, topic, name string) pulsar.Consumer {
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{
		Topic: topic, SubscriptionName: name, Type: pulsar.Shared, NackRedeliveryDelay: time.Second,
	})
	check(t, err)
	return consumer
}

// repeat calls step in the background until the test ends.
func repeat(t *testing.T, step func(n int)) {
	var running sync.WaitGroup
	running.Go(func() {
		for n := 1; t.Context().Err() == nil; n++ {
			step(n)
		}
	})
	t.Cleanup(running.Wait)
}

func consume(t *testing.T, consumer pulsar.Consumer) {
	repeat(t, func(n int) {
		switch m, err := consumer.Receive(t.Context()); {
		case err != nil:
		case n%500 == 0:
			consumer.Nack(m)
		default:
			consumer.Ack(m)
		}
	})
}

// produce sends a burst 50 times a second.
func produce(t *testing.T, client pulsar.Client, topic string, burst int) {
	producer, err := client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic, DisableBatching: true, DisableBlockIfQueueFull: true,
	})
	check(t, err)
	tick := time.Tick(20 * time.Millisecond)
	repeat(t, func(int) {
		<-tick
		for range burst {
			producer.SendAsync(t.Context(), &pulsar.ProducerMessage{Payload: payload},
				func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
		}
	})
}
