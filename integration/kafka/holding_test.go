package kafka

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

// These topics are made by Pulsar's REST API, so they have no retention.
func TestGroupsHoldMessages(t *testing.T) {
	t.Parallel()
	site := standaloneForGroups(t, hurried...)
	for name, check := range map[string]func(s *groupSite, topic string){
		"offsets":        (*groupSite).offsetsGoOnAfterAPause,
		"own-offsets":    (*groupSite).offsetsGoOnWithoutAGroup,
		"backlog":        (*groupSite).backlogStays,
		"closed":         (*groupSite).backlogStaysOnAClosedTopic,
		"subscription":   (*groupSite).subscriptionDoesNotTakeTheBacklog,
		"eviction":       (*groupSite).quotaEvictsTheBacklog,
		"no-commit":      (*groupSite).groupWithoutOffsetsHolds,
		"new-partition":  (*groupSite).otherPartitionsAreHeld,
		"beyond-the-end": (*groupSite).offsetBeyondTheEndHolds,
		"other-config":   (*groupSite).unrelatedConfigEndsNoHold,
		"blocking-quota": (*groupSite).quotaRefusesProducers,
	} {
		t.Run(name, func(t *testing.T) {
			s := site.in(t)
			s.rest("PUT", inDefault+name+"/partitions", "1")
			check(s, name)
		})
	}
}

// commitNow hangs up, so that no connection keeps the topic.
func (s *groupSite) commitNow(groupID, topic string, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1})
	cl := s.client()
	defer cl.Close()
	testkit.AllSucceed(s.t, kadm.NewClient(cl).CommitAllOffsets(s.ctx(), groupID, offsets))
}

// writeApart gives each record a ledger of its own, so that each can be trimmed by itself.
func (s *groupSite) writeApart(topic string, records ...string) {
	s.t.Helper()
	for _, record := range records {
		s.write(topic, record)
		testkit.AwaitTrue(s.t, "a new ledger", func() bool {
			return strings.Contains(s.rest("GET", inDefault+topic+"-partition-0/internalStats", ""), `"currentLedgerEntries":0`)
		})
	}
}

func (s *groupSite) offsetsGoOnAfterAPause(topic string) {
	s.commitNow(topic, topic, 0)
	s.writeApart(topic, "a", "b", "c")
	s.wantRecords("0:a 1:b 2:c", s.readUntil(topic, 2, kgo.ConsumerGroup(topic)))
	s.commitNow(topic, topic, 3)
	s.awaitHousekeeping()
	s.writeApart(topic, "d", "e", "f", "g", "h")
	s.wantRecords("3:d 4:e 5:f 6:g 7:h", s.readUntil(topic, 7, kgo.ConsumerGroup(topic)))
}

// Flink and Spark keep offsets where no broker sees them.
func (s *groupSite) offsetsGoOnWithoutAGroup(topic string) {
	s.writeApart(topic, "a", "b", "c")
	s.awaitHousekeeping()
	s.writeApart(topic, "d")
	if _, end := s.bounds(topic); end != 4 {
		s.t.Errorf("the topic ends at %d, want 4", end)
	}
}

func (s *groupSite) backlogStays(topic string) {
	s.commitNow(topic, topic, 0)
	s.writeApart(topic, "a", "b", "c")
	s.commitNow(topic, topic, 1)
	s.awaitStart(topic, 1)
	s.awaitHousekeeping()
	s.wantRecords("1:b 2:c", s.readUntil(topic, 2, kgo.ConsumerGroup(topic), kgo.DisableAutoCommit()))
	testkit.Must[kadm.DeleteGroupResponse](s.t)(s.admin().DeleteGroup(s.ctx(), topic))
	s.writeApart(topic, "d")
	testkit.AwaitTrue(s.t, "the backlog of the deleted group to go", func() bool {
		start, _ := s.bounds(topic)
		return start >= 3
	})
}

func (s *groupSite) backlogStaysOnAClosedTopic(topic string) {
	s.commitNow(topic, topic, 0)
	s.writeApart(topic, "a", "b", "c")
	s.commitNow(topic, topic, 1)
	s.rest("PUT", inDefault+topic+"/unload", "")
	s.awaitHousekeeping()
	s.wantRecords("1:b 2:c", s.readUntil(topic, 2, kgo.ConsumerGroup(topic)))
}

// The member stops, or crashes, before its first commit.
func (s *groupSite) groupWithoutOffsetsHolds(topic string) {
	m := s.member(topic, topic)
	s.awaitShares(1, m)
	m.stop()
	s.writeApart(topic, "a", "b", "c")
	s.awaitHousekeeping()
	s.wantRecords("0:a 1:b 2:c", s.readUntil(topic, 2, kgo.ConsumerGroup(topic), kgo.DisableAutoCommit()))
	testkit.Must[kadm.DeleteGroupResponse](s.t)(s.admin().DeleteGroup(s.ctx(), topic))
	s.writeApart(topic, "d")
	testkit.AwaitTrue(s.t, "the backlog of the deleted group to go", func() bool {
		start, _ := s.bounds(topic)
		return start >= 3
	})
}

// The group's clients choose their partitions themselves, and have not seen partition 0 yet.
func (s *groupSite) otherPartitionsAreHeld(topic string) {
	s.rest("POST", inDefault+topic+"/partitions", "2")
	testkit.AllSucceed(s.t, s.commit(topic, topic, 1, 0))
	s.writeApart(topic, "a", "b", "c")
	s.awaitHousekeeping()
	s.wantRecords("0:a 1:b 2:c", s.readUntil(topic, 2))
}

func (s *groupSite) offsetBeyondTheEndHolds(topic string) {
	s.commitNow(topic, topic, 100)
	s.writeApart(topic, "a", "b", "c")
	s.awaitHousekeeping()
	s.wantRecords("0:a 1:b 2:c", s.readUntil(topic, 2))
}

// A retention of 1 MiB would let the first record go.
func (s *groupSite) unrelatedConfigEndsNoHold(topic string) {
	s.rest("POST", inDefault+topic+"/retention", `{"retentionTimeInMinutes":1,"retentionSizeInMB":1}`)
	s.commitNow(topic, topic, 0)
	change := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("1000000")}}
	testkit.AllSucceed(s.t,
		testkit.Must[kadm.AlterConfigsResponses](s.t)(s.admin().AlterTopicConfigs(s.ctx(), change, topic))[0].Err)
	s.writeApart(topic, slices.Repeat([]string{strings.Repeat("x", 600<<10)}, 4)...)
	s.awaitHousekeeping()
	if start, _ := s.bounds(topic); start != 0 {
		s.t.Errorf("the topic begins at offset %d", start)
	}
}

func (s *groupSite) subscriptionDoesNotTakeTheBacklog(topic string) {
	options := pulsar.ConsumerOptions{Topic: topic, SubscriptionName: "s", AckWithResponse: true}
	consumer := testkit.Must[pulsar.Consumer](s.t)(s.pulsarClient().Subscribe(options))
	s.commitNow(topic, topic, 0)
	s.writeApart(topic, "a", "b", "c")
	for range 3 {
		testkit.AllSucceed(s.t, consumer.Ack(testkit.Must[pulsar.Message](s.t)(consumer.Receive(s.ctx()))))
	}
	s.awaitHousekeeping()
	s.wantRecords("0:a 1:b 2:c", s.readUntil(topic, 2, kgo.ConsumerGroup(topic)))
}

func (s *groupSite) quotaEvictsTheBacklog(topic string) {
	s.commitNow(topic, topic, 0)
	s.writeApart(topic, "a", "b", "c")
	s.rest("POST", inDefault+topic+"/backlogQuota?backlogQuotaType=message_age",
		`{"limitTime":1,"policy":"consumer_backlog_eviction"}`)
	testkit.AwaitTrue(s.t, "the backlog to go", func() bool {
		start, _ := s.bounds(topic)
		return start >= 2 && s.backlog(s.brokers[0], topic, topic) == 0
	})
}

func (s *groupSite) quotaRefusesProducers(topic string) {
	s.commitNow(topic, topic, 0)
	s.write(topic, strings.Repeat("a", 3000), strings.Repeat("b", 3000))
	s.rest("POST", inDefault+topic+"/backlogQuota", `{"limitSize":1000,"policy":"producer_exception"}`)
	refuses := func() bool {
		producer, err := s.pulsarClient().CreateProducer(pulsar.ProducerOptions{Topic: topic})
		if err == nil {
			producer.Close()
		}
		return err != nil && strings.Contains(err.Error(), "Quota")
	}
	testkit.AwaitTrue(s.t, "the quota to refuse a producer", refuses)
	s.wantRecords("0:aaaaaaaaaa 1:bbbbbbbbbb", s.readUntil(topic, 1, kgo.ConsumerGroup(topic)))
	s.commitNow(topic, topic, 2)
	testkit.AwaitTrue(s.t, "the quota to admit a producer", func() bool { return !refuses() })
}

func (s *groupSite) config(topic, name string) string {
	s.t.Helper()
	for _, c := range testkit.Must[kadm.ResourceConfigs](s.t)(s.admin().DescribeTopicConfigs(s.ctx(), topic))[0].Configs {
		if c.Key == name {
			return c.MaybeValue()
		}
	}
	return ""
}

func TestTheOperatorsRetentionWinsOverOurDefault(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t, "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
	s.options = []kgo.Opt{kgo.AllowAutoTopicCreation()}
	s.write("by-use", "a")
	s.createWith("by-request")
	s.createWith("own", "retention.ms=3600000")
	want := func(topic, millis, minutes string) {
		t.Helper()
		testkit.AwaitTrue(t, "retention.ms="+millis+" on "+topic, func() bool { return s.config(topic, "retention.ms") == millis })
		testkit.WantLine(t, s.rest("GET", inDefault+topic+"/retention?applied=true", ""), `"retentionTimeInMinutes":`+minutes+",")
	}
	want("by-use", "-1", "-1")
	want("by-request", "-1", "-1")
	want("own", "3600000", "60")
	s.rest("POST", "namespaces/public/default/retention", `{"retentionTimeInMinutes":43200,"retentionSizeInMB":-1}`)
	want("by-use", "2592000000", "43200")
	want("own", "3600000", "60")
	s.rest("POST", "namespaces/public/default/retention", `{"retentionTimeInMinutes":0,"retentionSizeInMB":0}`)
	want("by-use", "604800000", "10080")
}

func TestOperatorsSeeGroups(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	b := s.brokers[0]
	s.createTopic("t")
	members := []*groupMember{s.member("g", "t"), s.member("g", "t"), s.member("g", "t")}
	s.awaitShares(2, members...)
	type stats struct {
		MsgRateOut    float64
		MsgOutCounter int
		Subscriptions map[string]struct {
			IsDurable bool
			Consumers []struct{ ConsumerName string }
		}
	}
	read := func() stats { return askJSON[stats](s, b, "/admin/v2/"+inDefault+"t/partitioned-stats") }
	total := 0
	testkit.AwaitTrue(t, "a rate in the stats and the metrics", func() bool {
		s.fill("t", 1)
		total += groupPartitions
		s.awaitRead(total, members...)
		return read().MsgRateOut > 0 && testkit.MetricSum(t, b, "pulsar_rate_out") > 0
	})
	if st := read(); st.MsgOutCounter < total || !st.Subscriptions["g"].IsDurable || len(st.Subscriptions["g"].Consumers) == 0 {
		t.Errorf("after %d records the stats are %+v", total, st)
	}
	testkit.AwaitTrue(t, "a consumer for each partition", func() bool {
		return testkit.MetricSum(t, b, "pulsar_consumers_count") == groupPartitions
	})

	for path, want := range map[string]int{
		"t/partitions": http.StatusPreconditionFailed, "t-partition-0?force=true": http.StatusConflict,
	} {
		if status, body := testkit.AdminCall(s.ctx(), b, "DELETE", inDefault+path, ""); status != want {
			t.Errorf("DELETE %s under three members: %d %s", path, status, body)
		}
	}
	for _, m := range members {
		m.stop()
	}
	s.rest("PUT", inDefault+"t/unload", "")
	if _, listed := read().Subscriptions["g"]; !listed {
		t.Error("after an unload the stats do not have the group")
	}
	s.rest("DELETE", inDefault+"t/partitions", "")
	if err := s.commit("g", "t", 0, 1); !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.UnknownTopicID) {
		t.Errorf("a commit to the deleted topic: %v", err)
	}
}
