package kafka

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

const largestMessage = 32 << 20

var allowsLargest = fmt.Sprint("maxMessageSize=", largestMessage)

func TestMessagesOfTheLargestSize(t *testing.T) {
	t.Parallel()
	ctx, c := testkit.Deadline(t, 5*time.Minute), testkit.StartCluster(t, harness.Options{Bookies: 3})
	s := &groupSite{t: t, options: []kgo.Opt{
		kgo.ProducerBatchMaxBytes(largestMessage), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}}
	broker := testkit.Must[*harness.Proc](t)(c.NewBroker(s.brokerSets(allowsLargest, "objectStores=vault=file://"+testkit.WorkDir(t))...))
	c.Brokers = append(c.Brokers, broker)
	s.brokers, s.service = c.Brokers, c.URLs[0]
	testkit.Restart(ctx, t, broker)
	s.createWith("t")

	// The bookie that is down gets several of the largest entries at once when it is back. It then has to take part in a commit.
	random := randomBytes(largestMessage)
	var want [][]byte
	produce := func() {
		want = append(want, random[len(want):][:largestMessage-200])
		testkit.AllSucceed(t, s.client().ProduceSync(ctx, &kgo.Record{Topic: "t", Value: want[len(want)-1]}).FirstErr())
	}
	leader := testkit.Must[*harness.Proc](t)(c.LeaderOf(ctx, "persistent://public/default/t-partition-0"))
	var followers []*harness.Proc
	for _, bookie := range c.Bookies {
		if bookie != leader {
			followers = append(followers, bookie)
		}
	}
	followers[0].Kill()
	for range 3 {
		produce()
	}
	testkit.Restart(ctx, t, followers[0])
	followers[1].Kill()
	want = append(want, random[100:])
	s.send(pulsar.ProducerOptions{Topic: "t", DisableBatching: true}, &pulsar.ProducerMessage{Payload: random[100:]})
	broker.Kill()
	testkit.Restart(ctx, t, broker)
	s.wantValues("t", want)

	backup := testkit.Must[adminclient.BackupResult](t)(testkit.BackupJob(ctx, broker, adminclient.BackupRequest{Kind: "backup"}))
	testkit.Must[adminclient.BackupResult](t)(testkit.BackupJob(ctx, broker, adminclient.BackupRequest{
		Kind: "restore", Backup: backup.Backup.ID, Only: "persistent://public/default/t", As: "persistent://public/default/restored",
	}))
	s.wantValues("restored", want)
}

// wantValues reads a topic by both protocols.
func (s *groupSite) wantValues(topic string, want [][]byte) {
	s.t.Helper()
	records := s.readUntil(topic, int64(len(want)-1))
	consumer := testkit.Must[pulsar.Consumer](s.t)(s.pulsarClient().Subscribe(pulsar.ConsumerOptions{
		Topic: topic, SubscriptionName: "of " + topic, SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
	}))
	defer consumer.Close()
	for i, value := range want {
		if i >= len(records) || !bytes.Equal(records[i].Value, value) {
			s.t.Fatalf("a Kafka consumer of %s does not get message %d; it has %d", topic, i, len(records))
		}
		if m := testkit.Must[pulsar.Message](s.t)(consumer.Receive(s.ctx())); !bytes.Equal(m.Payload(), value) {
			s.t.Fatalf("a Pulsar consumer of %s gets %d bytes as message %d, with %v", topic, len(m.Payload()), i, m.Properties())
		}
	}
}

func TestLargeMessagesAreReplicatedCompactedAndShared(t *testing.T) {
	if !*testkit.Full {
		t.Skip("needs -full")
	}
	east, west := standaloneForGroups(t, allowsLargest, "clusterName=east"), standaloneForGroups(t, allowsLargest, "clusterName=west")
	east.options = []kgo.Opt{kgo.ProducerBatchMaxBytes(largestMessage), kgo.ProducerBatchCompression(kgo.NoCompression())}
	record := fmt.Sprintf(`{"serviceUrl":"http://%s","brokerServiceUrl":%q}`, west.brokers[0].HTTP, west.service)
	east.rest("PUT", "clusters/west", record)
	east.rest("POST", "tenants/public", `{"allowedClusters":["east","west"]}`)
	east.rest("POST", "namespaces/public/default/replication", `["east","west"]`)
	east.createWith("t", "cleanup.policy=compact")
	west.createWith("t")
	east.createWith("letters", allowsDeadLetters)
	east.useDeadLetterTopic("workers", "letters")

	random := randomBytes(largestMessage)
	want := [][]byte{random[1000:], random[1001:]}
	for _, value := range want {
		testkit.AllSucceed(t, east.client().ProduceSync(east.ctx(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: value}).FirstErr())
	}
	west.wantValues("t", want)
	east.rejectShared("workers", "t", 2)
	east.wantValues("letters", want)
	east.compactNow("t-partition-0")
	if left := east.readUntil("t", 1); len(left) != 1 || !bytes.Equal(left[0].Value, want[1]) {
		t.Errorf("the compaction has left %d records", len(left))
	}
}

func TestLargeMessagesAreRefusedBesideAnOlderBuild(t *testing.T) {
	if *testkit.OlderBin == "" {
		t.Skip("needs -older, with the bookied of version 0.4")
	}
	ctx, dir := testkit.Deadline(t, 2*time.Minute), t.TempDir()
	current := testkit.Must[string](t)(filepath.Abs("../../bin"))
	install := func(from, name string) {
		_ = os.Remove(filepath.Join(dir, name)) // it is absent at first
		testkit.AllSucceed(t, os.Symlink(filepath.Join(from, name), filepath.Join(dir, name)))
	}
	exits := func(p *harness.Proc, words string) {
		p.Kill()
		testkit.AllSucceed(t, p.Start())
		if code, err := p.Exited(ctx); code == 0 || !strings.Contains(p.Tail(5), words) {
			t.Fatalf("%s ends with %d, %v:\n%s", p.Name, code, err, p.Tail(5))
		}
	}
	install(current, "brokerd")
	install(*testkit.OlderBin, "bookied")
	c := testkit.Must[*harness.Cluster](t)(harness.NewCluster(harness.Options{Bin: dir, Dir: t.TempDir(), Bookies: 1}))
	defer c.Kill()
	testkit.AllSucceed(t, c.Start(ctx))
	broker := testkit.Must[*harness.Proc](t)(c.NewBroker(allowsLargest))
	c.Brokers = append(c.Brokers, broker)
	exits(broker, "older build on bookie-1")

	install(current, "bookied")
	c.Bookies[0].Kill()
	testkit.Restart(ctx, t, c.Bookies[0])
	testkit.Restart(ctx, t, broker)
	testkit.RoundTrip(ctx, t, testkit.NewClient(t, c.URLs[0]), "t")
	install(*testkit.OlderBin, "bookied")
	exits(c.Bookies[0], "newer build: format 4")
}
