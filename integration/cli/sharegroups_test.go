package cli

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// shareSite is where the share group of a test runs. The group has the name of its topic.
type shareSite struct {
	*testing.T
	name    string
	options []kgo.Opt
}

func (s shareSite) client(more ...kgo.Opt) *kgo.Client {
	c := testkit.Must[*kgo.Client](s.T)(kgo.NewClient(slices.Concat(s.options, more)...))
	s.Cleanup(c.Close)
	return c
}

// configure takes configs as name=value.
func (s shareSite) configure(configs ...string) {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.name}
	for _, config := range append(configs, "share.auto.offset.reset=earliest") {
		name, value, _ := strings.Cut(config, "=")
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	resp := testkit.Must[*kmsg.IncrementalAlterConfigsResponse](s.T)(req.RequestWith(testkit.Deadline(s.T, time.Minute), s.client()))
	if r := resp.Resources[0]; r.ErrorCode != 0 {
		s.Fatalf("configure %s: %s", s.name, *r.ErrorMessage)
	}
}

func (s shareSite) produce(records ...*kgo.Record) {
	c := s.client(kgo.DefaultProduceTopic(s.name), kgo.ProducerBatchCompression(kgo.NoCompression()))
	testkit.AllSucceed(s.T, c.ProduceSync(testkit.Deadline(s.T, time.Minute), records...).FirstErr())
}

// work has a member give the same answer for at least so many deliveries, and returns the first record.
func (s shareSite) work(deliveries int, answer kgo.AckStatus) (first *kgo.Record) {
	c, ctx := s.client(kgo.ShareGroup(s.name), kgo.ConsumeTopics(s.name)), testkit.Deadline(s.T, time.Minute)
	defer c.Close()
	for deliveries > 0 {
		fetches := c.PollFetches(ctx)
		testkit.AllSucceed(s.T, fetches.Err())
		if first == nil {
			first = fetches.Records()[0]
		}
		c.MarkAcks(answer)
		deliveries -= fetches.NumRecords()
	}
	testkit.AllSucceed(s.T, c.FlushAcks(ctx))
	return first
}

func TestTheBacklogsOfShareGroups(t *testing.T) {
	t.Parallel()
	seed := testkit.Must[string](t)(harness.FreeAddr())
	p, _ := testkit.StartStandalone(t, "kafkaListeners=PLAINTEXT://"+seed, "retentionCheckIntervalInSeconds=1")
	u := newUser(t, "GEMINGA_URL=http://"+p.HTTP)
	options := []kgo.Opt{kgo.SeedBrokers(seed), kgo.FetchMaxWait(100 * time.Millisecond)}
	t.Run("skip", func(t *testing.T) { testSkipOneRecord(u.in(t), shareSite{t, "skipped", options}) })
	t.Run("retention", func(t *testing.T) { testHeldBackRetention(u.in(t), shareSite{t, "tried", options}, p) })
}

func testSkipOneRecord(u user, s shareSite) {
	u.ok("topics", "create", s.name, "--kafka", "--partitions", "1")
	s.configure("share.delivery.count.limit=100")
	var batch []*kgo.Record
	for i := range 100 {
		batch = append(batch, &kgo.Record{Value: fmt.Append(nil, i)})
	}
	s.produce(batch...)
	s.work(1, kgo.AckRelease)
	u.prints("Skipped 1 message of skipped of public/default/skipped-partition-0. Its backlog is 99 messages.\n",
		"subscriptions", "skip", s.name+"-partition-0", s.name, "1", "--yes")
	if next := s.work(1, kgo.AckAccept); next.Offset != 1 {
		s.Errorf("the group goes on at offset %d", next.Offset)
	}
}

func testHeldBackRetention(u user, s shareSite, p *harness.Proc) {
	u.ok("topics", "create", s.name, "--partitions", "1", "--config", "retention.bytes=4194304", "--config", "segment.bytes=1048576")
	s.configure()
	s.produce(&kgo.Record{Value: []byte("once")})
	s.work(1, kgo.AckAccept)
	var large []*kgo.Record
	for range 10 {
		large = append(large, &kgo.Record{Value: bytes.Repeat([]byte{'x'}, 512<<10)})
	}
	const beyond = "geminga_broker_kafka_share_beyond_retention_bytes"
	for range 2 { // retention deletes whole ledgers, and each check closes one
		ledgers := testkit.TimesLogged(p, "ledger full")
		s.produce(large...)
		testkit.AwaitTrue(s.T, "a ledger is closed", func() bool { return testkit.TimesLogged(p, "ledger full") > ledgers })
	}
	finding := func() string {
		out, _ := u.command("doctor").Output()
		return regexp.MustCompile(`share-groups: .*\n.*`).FindString(string(out))
	}
	testkit.WantLine(s.T, finding(), `"tried" on public/default/tried (`, "MiB)")
	testkit.WantLine(s.T, u.ok("subscriptions", "show", s.name, s.name), "retention would have deleted")
	testkit.WantLine(s.T, regexp.MustCompile(beyond+`\{.*"tried".*`).FindString(testkit.ScrapeText(s.T, p)), "e+06")

	u.ok("configs", "set", s.name, "geminga.retention.overrides.share.groups=true", "--yes")
	testkit.AwaitTrue(s.T, "retention wins", func() bool { return finding() == "" && testkit.MetricSum(s.T, p, beyond) == 0 })
	if next := s.work(1, kgo.AckAccept); next.Offset < 2 || next.Offset > 13 {
		s.Errorf("the group goes on at offset %d, and retention keeps at least the last 8 of 21", next.Offset)
	}
}

// testDeadLettersBetweenBrokers has so many partitions that each broker has some, and one writes the other's dead letters.
func testDeadLettersBetweenBrokers(t *testing.T, u user, cluster *harness.Cluster) {
	const partitions = 8
	s := shareSite{t, "jobs", append(asAdminOf(t, cluster), kgo.FetchMaxWait(100*time.Millisecond))}
	u.ok("topics", "create", s.name, "--kafka", "--partitions", fmt.Sprint(partitions))
	u.ok("topics", "create", "dlq.jobs", "--partitions", "1", "--config", "errors.deadletterqueue.group.enable=true")
	s.configure("errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true",
		"share.delivery.count.limit=2")
	var records []*kgo.Record
	for i := range int32(partitions) {
		records = append(records, &kgo.Record{Partition: i, Value: []byte("bad")})
	}
	s.produce(records...)
	s.work(2*partitions, kgo.AckRelease)
	u.awaitShown(strings.Repeat("bad\n", partitions), "tail", "dlq.jobs", "--offset", "0")
	for _, broker := range cluster.Brokers {
		if testkit.TimesLogged(broker, "cannot ask another broker") > 0 {
			t.Errorf("%s could not reserve the member", broker.Name)
		}
	}
}
