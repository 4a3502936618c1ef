package kafka

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

const (
	backlogRecords     = 2000
	backlogRecordBytes = 8000
	mostOfBacklog      = backlogRecords * backlogRecordBytes * 3 / 4
)

func backlogValue(generation string, offset int64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%s%07d", generation, offset), backlogRecordBytes/8)
}

func (s *groupSite) writeBacklog(topic, generation string) {
	s.t.Helper()
	var records []*kgo.Record
	for i := range int64(backlogRecords) {
		records = append(records, &kgo.Record{Topic: topic, Value: backlogValue(generation, i)})
	}
	producer := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	testkit.AllSucceed(s.t, producer.ProduceSync(s.ctx(), records...).FirstErr())
}

func (s *groupSite) readBacklog(topic, generation string, from int64) {
	s.t.Helper()
	reader := s.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer reader.Close()
	for next := from; next < backlogRecords; {
		fetches := reader.PollFetches(s.ctx())
		testkit.AllSucceed(s.t, fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset != next || !bytes.Equal(r.Value, backlogValue(generation, next)) {
				s.t.Fatalf("%.16q at offset %d, want offset %d", r.Value, r.Offset, next)
			}
			next++
		}
	}
}

func (s *groupSite) readBacklogWithPulsar(topic, generation string) {
	s.t.Helper()
	client := testkit.Must[pulsar.Client](s.t)(pulsar.NewClient(pulsar.ClientOptions{URL: s.service}))
	defer client.Close()
	reader := testkit.Must[pulsar.Reader](s.t)(client.CreateReader(pulsar.ReaderOptions{
		Topic: topic + "-partition-0", StartMessageID: pulsar.EarliestMessageID(),
	}))
	defer reader.Close()
	ctx := s.ctx()
	for i := range int64(backlogRecords) {
		if got := testkit.Must[pulsar.Message](s.t)(reader.Next(ctx)).Payload(); !bytes.Equal(got, backlogValue(generation, i)) {
			s.t.Fatalf("message %d is %.16q", i, got)
		}
	}
}

func (s *groupSite) backlogCacheBytes(operation string) float64 {
	for line := range strings.Lines(testkit.ScrapeText(s.t, s.brokers[0])) {
		if value, ok := strings.CutPrefix(line, `geminga_broker_backlog_cache_io_bytes_total{operation="`+operation+`"} `); ok {
			return testkit.Must[float64](s.t)(strconv.ParseFloat(strings.TrimSpace(value), 64))
		}
	}
	s.t.Fatal("the metric is missing")
	return 0
}

// expectHits wants most of a backlog to come from the cache, unless the kernel has taken some of that.
func (s *groupSite) expectHits(reader string, read func()) {
	s.t.Helper()
	before := s.backlogCacheBytes("hit")
	read()
	if hits := s.backlogCacheBytes("hit") - before; hits < mostOfBacklog && s.backlogCacheBytes("reclaimed") == 0 {
		s.t.Errorf("%s has had %.0f bytes from the cache", reader, hits)
	}
}

func TestBacklogIsReadFromFreeMemoryAndLeavesItWithItsTopic(t *testing.T) {
	t.Parallel()
	const topic = "backlog"
	s := standaloneForGroups(t, "managedLedgerCacheSizeMB=1", "managedLedgerMaxEntriesPerLedger=50",
		"managedLedgerMinLedgerRolloverTimeMinutes=0")
	broker := s.brokers[0]
	usage := func() float64 { return testkit.MetricSum(t, broker, "geminga_broker_backlog_cache_usage_bytes") }
	read := func() { s.readBacklog(topic, "a", 0) }
	testkit.Must[kadm.CreateTopicResponse](t)(s.admin().CreateTopic(s.ctx(), 1, 1, nil, topic))
	s.writeBacklog(topic, "a")
	s.expectHits("the first reader", read)
	s.expectHits("Pulsar's reader", func() { s.readBacklogWithPulsar(topic, "a") })

	broker.Kill()
	testkit.Restart(testkit.Deadline(t, time.Minute), t, broker)
	read()
	read()
	s.expectHits("the third reader after a kill", read)

	var deleted kadm.Offsets
	deleted.Add(kadm.Offset{Topic: topic, At: backlogRecords - 10})
	testkit.AllSucceed(t, testkit.Must[kadm.DeleteRecordsResponses](t)(s.admin().DeleteRecords(s.ctx(), deleted)).Error())
	s.readBacklog(topic, "a", backlogRecords-10)
	testkit.AwaitTrue(t, "a cache without the deleted ledgers", func() bool { return usage() < mostOfBacklog })

	testkit.MustAdmin(t, broker, "DELETE", "persistent/public/default/"+topic+"/partitions?force=true", "")
	testkit.AwaitTrue(t, "an empty cache", func() bool { return usage() == 0 })
	testkit.Must[kadm.CreateTopicResponse](t)(s.admin().CreateTopic(s.ctx(), 1, 1, nil, topic))
	s.writeBacklog(topic, "b")
	s.readBacklog(topic, "b", 0)
}

func TestBacklogCacheCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t, "backlogCacheSizeMB=0")
	s.createTopic("uncached")
	s.writeBacklog("uncached", "a")
	s.readBacklog("uncached", "a", 0)
	if hits := s.backlogCacheBytes("hit"); hits != 0 {
		t.Errorf("%.0f bytes have come from the cache", hits)
	}
}

func TestWritesAreNotCopiedForReaderThatKeepsUp(t *testing.T) {
	t.Parallel()
	const topic = "followed"
	s := standaloneForGroups(t)
	s.createTopic(topic)
	producer := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	reader := s.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	// Starting up may count as being behind, so it takes a while until a series of writes is not stored.
	testkit.AwaitTrue(t, "writes that pass the cache", func() bool {
		before := testkit.MetricSum(t, s.brokers[0], "geminga_broker_backlog_cache_io_bytes_total")
		for range 10 {
			testkit.AllSucceed(t, producer.ProduceSync(s.ctx(), &kgo.Record{Topic: topic, Value: backlogValue("a", 0)}).FirstErr())
			testkit.AllSucceed(t, reader.PollFetches(s.ctx()).Err())
		}
		return testkit.MetricSum(t, s.brokers[0], "geminga_broker_backlog_cache_io_bytes_total") == before
	})
}
