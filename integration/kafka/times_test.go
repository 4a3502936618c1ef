package kafka

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

const timedMessages = 300

// sendTimed sends batches of Pulsar's. Their event times lie after their publish times, and do not ascend.
func (s *groupSite) sendTimed(topic string) {
	options := pulsar.ProducerOptions{Topic: topic, BatchingMaxMessages: 9, CompressionType: pulsar.LZ4}
	producer := testkit.Must[pulsar.Producer](s.t)(s.pulsarClient().CreateProducer(options))
	defer producer.Close()
	for i := range timedMessages {
		at := time.Now().Add(time.Duration(i+i%7*5) * time.Millisecond)
		producer.SendAsync(s.ctx(), &pulsar.ProducerMessage{Payload: fmt.Append(nil, i), EventTime: at},
			func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
	}
	testkit.AllSucceed(s.t, producer.FlushWithCtx(s.ctx()))
}

// wantTimesFound searches for the timestamp of each of the first records.
func (s *groupSite) wantTimesFound(topic string, n int) {
	s.t.Helper()
	records, admin, wrong := s.readUntil(topic, int64(n-1)), s.admin(), 0
	for _, r := range records {
		want := records[slices.IndexFunc(records, func(first *kgo.Record) bool { return !first.Timestamp.Before(r.Timestamp) })]
		found := testkit.Must[kadm.ListedOffsets](s.t)(admin.ListOffsetsAfterMilli(s.ctx(), r.Timestamp.UnixMilli(), topic))[topic][0]
		if found.Offset != want.Offset {
			wrong++
		}
	}
	if wrong > 0 {
		s.t.Errorf("%d of %d searches in %s find the wrong record", wrong, len(records), topic)
	}
}

func TestASearchByTimeFindsPulsarsEventTimes(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	s.rest("PUT", inDefault+"t/partitions", "1")
	s.sendTimed("t") // before any of Kafka's clients has used the topic
	s.wantTimesFound("t", timedMessages)
	s.sendTimed("t")
	s.brokers[0].Kill()
	testkit.Restart(s.ctx(), t, s.brokers[0])
	s.wantTimesFound("t", 2*timedMessages)
}

func TestASeekByTimeFindsWhatOnlyCompactionHasKept(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t, hurried...)
	s.rest("PUT", inDefault+"t/partitions", "1")
	s.rest("POST", inDefault+"t/compactionThreshold", "1000000000")
	options := pulsar.ReaderOptions{Topic: "t-partition-0", StartMessageID: pulsar.EarliestMessageID(), ReadCompacted: true}
	s.writeApart("t", "a=1", "b=2", "c=3")
	s.compactNow(options.Topic)
	testkit.AwaitTrue(t, "the log to be trimmed", func() bool {
		return askJSON[struct{ NumberOfEntries int }](s, s.brokers[0], "/admin/v2/"+inDefault+options.Topic+"/internalStats").NumberOfEntries <= 1
	})
	reader := testkit.Must[pulsar.Reader](t)(s.pulsarClient().CreateReader(options))
	defer reader.Close()
	testkit.Must[pulsar.Message](t)(reader.Next(s.ctx()))
	second := testkit.Must[pulsar.Message](t)(reader.Next(s.ctx()))
	testkit.AllSucceed(t, reader.SeekByTime(second.PublishTime()))
	if got := testkit.Must[pulsar.Message](t)(reader.Next(s.ctx())); got.Key() != "b" {
		t.Errorf("a seek to the time of b finds %s", got.Key())
	}
}
