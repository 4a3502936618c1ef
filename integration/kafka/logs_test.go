package kafka

import (
	"fmt"
	"strings"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

const inDefault = "persistent/public/default/"

// hurried makes a broker close, trim, compact and delete within seconds what it otherwise would within hours.
var hurried = []string{
	"defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0", "brokerDeleteInactiveTopicsEnabled=true",
	"managedLedgerMaxEntriesPerLedger=1", "managedLedgerMinLedgerRolloverTimeMinutes=0", "retentionCheckIntervalInSeconds=1",
	"brokerDeleteInactiveTopicsFrequencySeconds=1", "brokerClosedTopicsSweepIntervalSeconds=1",
	"brokerServiceCompactionMonitorIntervalInSeconds=1", "backlogQuotaCheckIntervalInSeconds=1", "kafkaFetchedRetentionMinutes=0",
}

func (s *groupSite) rest(method, path, body string) string {
	s.t.Helper()
	return testkit.MustAdmin(s.t, s.brokers[0], method, path, body)
}

func (s *groupSite) pulsarClient() pulsar.Client {
	return testkit.NewClient(s.t, s.service)
}

// createWith makes a topic of one partition by Kafka's protocol. Each config is name=value.
func (s *groupSite) createWith(topic string, configs ...string) {
	s.t.Helper()
	byName := map[string]*string{}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		byName[name] = &value
	}
	cl := s.client()
	defer cl.Close()
	testkit.Must[kadm.CreateTopicResponse](s.t)(kadm.NewClient(cl).CreateTopic(s.ctx(), 1, -1, byName, topic))
}

// write sends each record in a batch of its own to partition 0, and hangs up. A record is "value" or "key=value".
func (s *groupSite) write(topic string, records ...string) {
	s.t.Helper()
	cl := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	for _, text := range records {
		r := &kgo.Record{Topic: topic, Value: []byte(text)}
		if key, value, found := strings.Cut(text, "="); found {
			r.Key, r.Value = []byte(key), []byte(value)
		}
		testkit.AllSucceed(s.t, cl.ProduceSync(s.ctx(), r).FirstErr())
	}
}

// bounds returns the first offset of partition 0, and its end.
func (s *groupSite) bounds(topic string) (start, end int64) {
	s.t.Helper()
	cl := s.client()
	defer cl.Close()
	starts := testkit.Must[kadm.ListedOffsets](s.t)(kadm.NewClient(cl).ListStartOffsets(s.ctx(), topic))
	ends := testkit.Must[kadm.ListedOffsets](s.t)(kadm.NewClient(cl).ListEndOffsets(s.ctx(), topic))
	testkit.AllSucceed(s.t, starts.Error(), ends.Error())
	return starts[topic][0].Offset, ends[topic][0].Offset
}

func (s *groupSite) awaitStart(topic string, want int64) {
	s.t.Helper()
	testkit.AwaitTrue(s.t, fmt.Sprint(topic, " to begin at offset ", want), func() bool {
		start, _ := s.bounds(topic)
		if start > want {
			s.t.Fatalf("%s begins at offset %d, want %d", topic, start, want)
		}
		return start == want
	})
}

// readUntil reads partition 0 from its start, or from the offset of the group that the options name, until a record has the
// offset last. It leaves out the markers of transactions, and hangs up.
func (s *groupSite) readUntil(topic string, last int64, options ...kgo.Opt) (all []*kgo.Record) {
	s.t.Helper()
	cl, ctx := s.client(append(options, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...), s.ctx()
	defer cl.Close()
	for len(all) == 0 || all[len(all)-1].Offset < last {
		fetches := cl.PollFetches(ctx)
		all = append(all, fetches.Records()...)
		if fetches.Err() != nil {
			s.t.Fatalf("after %.200s: %v", shown(all), fetches.Err())
		}
	}
	return all
}

// shown lists records as "offset:key=value", with at most ten bytes of a value.
func shown(records []*kgo.Record) string {
	var each []string
	for _, r := range records {
		text := fmt.Sprintf("%d:%s=%.10s", r.Offset, r.Key, r.Value)
		if r.Key == nil {
			text = strings.Replace(text, "=", "", 1)
		}
		each = append(each, text)
	}
	return strings.Join(each, " ")
}

func (s *groupSite) wantRecords(want string, got []*kgo.Record) {
	s.t.Helper()
	if shown(got) != want {
		s.t.Errorf("read %s, want %s", shown(got), want)
	}
}

// awaitHousekeeping returns when a topic that Pulsar's client has just used and left has been deleted as inactive. By then the
// broker has had its chance to do the same to any topic that was left before the call. The site must be hurried.
func (s *groupSite) awaitHousekeeping() {
	s.t.Helper()
	witness := testkit.TopicName(s.t)
	for range 2 {
		testkit.Must[pulsar.Producer](s.t)(s.pulsarClient().CreateProducer(pulsar.ProducerOptions{Topic: witness})).Close()
		testkit.AwaitTrue(s.t, "an unused topic to go", func() bool {
			return !strings.Contains(s.rest("GET", strings.TrimSuffix(inDefault, "/"), ""), witness)
		})
	}
}
