package formats

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/harness"
	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/metadata"
)

var (
	binDir = flag.String("bin", "../../../bin", "directory of the built daemons")
	record = flag.Bool("record", false, "write digests.json")
)

type manifest struct {
	Topics map[string]any      // only the names are used
	Left   map[string][]string // by topic/subscription
	Parts  map[string]int
	Seq    int64
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

func readJSON[T any](t *testing.T, path string) (v T) {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	check(t, json.Unmarshal(text, &v))
	return v
}

func TestOlderData(t *testing.T) {
	t.Parallel()
	builds, err := os.ReadDir("testdata")
	check(t, err)
	for _, build := range builds {
		from := filepath.Join("testdata", build.Name())
		t.Run(build.Name(), func(t *testing.T) { openOlder(t, from) })
		if exists(filepath.Join(from, "shop.json")) && !*record {
			t.Run(build.Name()+" restored", func(t *testing.T) { restoreOlder(t, from) })
		}
	}
}

// broker is a standalone with the addresses of its listeners.
type broker struct {
	proc                    *harness.Proc
	pulsar, kafka, registry string
}

// settingsFor keeps the offsets of groups for a hundred years, since the data gets older.
func (b *broker) settingsFor(from, dir string) []string {
	sets := []string{"brokerDeduplicationEnabled=true"}
	if exists(filepath.Join(from, "kafka.json")) {
		sets = append(sets, "kafkaListeners=PLAINTEXT://"+b.kafka, "kafkaOffsetsRetentionMinutes=52560000",
			"transactionCoordinatorEnabled=true")
	}
	if _, port, _ := strings.Cut(b.registry, ":"); exists(filepath.Join(from, "shop.json")) {
		sets = append(sets, "objectStores=local=file://"+filepath.Join(dir, "objects"), "schemaRegistryPort="+port)
	}
	return sets
}

func startBroker(t *testing.T, from, dir string) *broker {
	b := &broker{}
	var err error
	for _, address := range []*string{&b.kafka, &b.registry} {
		*address, err = harness.FreeAddr()
		check(t, err)
	}
	b.proc, b.pulsar, err = harness.NewStandalone(harness.Options{Bin: *binDir, Dir: dir, BrokerSets: b.settingsFor(from, dir)})
	check(t, err)
	check(t, b.proc.Start())
	t.Cleanup(b.proc.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, b.proc.WaitReady(ctx))
	return b
}

func openOlder(t *testing.T, from string) {
	t.Parallel()
	dir := t.TempDir()
	run(t, "tar", "-xzf", filepath.Join(from, "data.tgz"), "-C", dir)
	check(t, os.Rename(filepath.Join(dir, "data"), filepath.Join(dir, "standalone")))
	verify := func() {
		run(t, filepath.Join(*binDir, "bookied"), "verify", "--data", filepath.Join(dir, "standalone", "bookie-1"))
	}
	verify()
	for _, daemon := range []string{"bookied", "brokerd"} {
		run(t, filepath.Join(*binDir, daemon), "config", "--conf", filepath.Join(from, daemon+".conf"))
	}
	b := startBroker(t, from, dir)
	b.checkContent(t, from)
	if exists(filepath.Join(dir, "objects")) && !*record {
		for _, command := range []string{"backup", "backup verify", "stores repair --all", "backup prune", "stores list"} {
			b.geminga(t, strings.Fields(command)...)
		}
	}
	check(t, b.proc.Term(time.Minute))
	verify()
}

func (b *broker) checkContent(t *testing.T, from string) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: b.pulsar, Logger: plog.DefaultNopLogger()})
	check(t, err)
	defer client.Close()

	checkState(ctx, t, b.proc, client, filepath.Join(from, "state.json"))
	if file := filepath.Join(from, "kafka.json"); exists(file) {
		checkKafka(ctx, t, b.kafka, file)
	}
	if file := filepath.Join(from, "shop.json"); exists(file) {
		checkShop(ctx, t, b, file)
	}
	m, digests := readJSON[manifest](t, filepath.Join(from, "manifest.json")), map[string]string{}
	lastSequence := int64(-1)
	for topic := range m.Topics {
		digests[topic] = digest(ctx, t, client, topic)
		producer, err := client.CreateProducer(pulsar.ProducerOptions{Topic: topic, Name: "the-one"})
		check(t, err)
		_, err = producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte(endMark)})
		check(t, err)
		lastSequence = max(lastSequence, producer.LastSequenceID()-1) // it went on from what the broker told it
	}
	if *record {
		text, _ := json.MarshalIndent(digests, "", "  ")
		check(t, os.WriteFile(filepath.Join(from, "digests.json"), append(text, '\n'), 0o644))
	}
	if want := readJSON[map[string]string](t, filepath.Join(from, "digests.json")); !maps.Equal(digests, want) {
		t.Errorf("topics: %v, want %v", digests, want)
	}
	if lastSequence != m.Seq {
		t.Errorf("last sequence id %d, want %d", lastSequence, m.Seq)
	}
	for name, want := range m.Left {
		if got := backlog(ctx, t, client, name); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	for topic, want := range m.Parts {
		if got, err := client.TopicPartitions(topic); len(got) != want {
			t.Errorf("%s: partitions %v, %v, want %d", topic, got, err, want)
		}
	}
}

func digest(ctx context.Context, t *testing.T, client pulsar.Client, topic string) string {
	reader, err := client.CreateReader(pulsar.ReaderOptions{Topic: topic, StartMessageID: pulsar.EarliestMessageID()})
	check(t, err)
	defer reader.Close()
	sum, n := sha256.New(), 0
	for ; reader.HasNext(); n++ {
		m, err := reader.Next(ctx)
		check(t, err)
		id := m.ID()
		fmt.Fprintf(sum, "%d %d %d %s %d %s %v %v\n",
			id.LedgerID(), id.EntryID(), id.BatchIdx(), m.ProducerName(), m.PublishTime().UnixMilli(), m.Key(),
			m.Properties(), m.Payload())
	}
	return fmt.Sprintf("%d messages, %x", n, sum.Sum(nil))
}

const endMark = "published after the upgrade"

func backlog(ctx context.Context, t *testing.T, client pulsar.Client, name string) (payloads []string) {
	at := strings.LastIndexByte(name, '/')
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{
		Topic: name[:at], SubscriptionName: name[at+1:], EnableBatchIndexAcknowledgment: true,
	})
	check(t, err)
	defer consumer.Close()
	for {
		m, err := consumer.Receive(ctx)
		check(t, err)
		if string(m.Payload()) == endMark {
			return payloads
		}
		payloads = append(payloads, string(m.Payload()))
	}
}

func TestNewerDataIsRefused(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	dir := t.TempDir()
	c, err := harness.NewCluster(harness.Options{
		Bin: *binDir, Dir: dir, Bookies: 1, Brokers: 1, BookieSets: []string{"journalMaxSizeMB=4"},
	})
	check(t, err)
	defer c.Kill()
	check(t, c.Start(ctx))
	c.Brokers[0].Kill()
	refuses := func(p *harness.Proc, want string) {
		t.Helper()
		p.Kill()
		check(t, p.Start())
		if code, err := p.Exited(ctx); code == 0 || !strings.Contains(p.Tail(5), want) {
			t.Fatalf("%s: exit code %d, %v, want %q in\n%s", p.Name, code, err, want, p.Tail(5))
		}
	}

	store, err := bookieclient.Open(bookieclient.Options{Bookies: c.Services()})
	check(t, err)
	defer store.Shutdown()
	_, err = store.CommitSync(ctx, metadata.Txn{}.Then(metadata.Put(metadata.ClusterKey, []byte(`{"id":"harness","format":98}`))))
	check(t, err)
	refuses(c.Brokers[0], "newer build: format 98, this build reads")
	refuses(c.Bookies[0], "newer build: format 98, this build reads")

	file := filepath.Join(dir, "bookie-1", "cluster.json")
	text, err := os.ReadFile(file)
	check(t, err)
	check(t, os.WriteFile(file, regexp.MustCompile(`"format": \d+`).ReplaceAll(text, []byte(`"format": 99`)), 0o640))
	refuses(c.Bookies[0], "format 99, this build reads")
}
