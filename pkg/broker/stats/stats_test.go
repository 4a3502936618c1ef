package stats_test

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

func figuresOf(g *brokertest.Stage, gotAndWant map[string][2]any) {
	g.T.Helper()
	for what, v := range gotAndWant {
		if got, want := fmt.Sprint(v[0]), fmt.Sprint(v[1]); got != want {
			g.T.Errorf("%s is %s, want %s", what, got, want)
		}
	}
}

func TestStatsOfAKnownWorkload(t *testing.T) {
	observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, _ func() scraped) {
		began := time.Now().UnixMilli()
		c, size := runWorkload(g)
		st := statsOf(g, brokertest.Name(1), topicstats.Options{})
		s := st.Subscriptions["s"]
		figuresOf(g, map[string][2]any{
			"owner": {st.OwnerBroker, "me:8080"}, "created": {st.TopicCreationTimeStamp, began},
			"published": {st.LastPublishTimeStamp, began + 70},
			"storage":   {st.StorageSize, 10 * size}, "backlog": {st.BacklogSize, 8 * size}, "its backlog": {s.BacklogSize, 8 * size},
			"age": {st.OldestBacklogMessageAgeSeconds, time.Now().Unix()}, "oldest": {st.OldestBacklogMessageSubscriptionName, "s"},
			"ranges": {st.NonContiguousDeletedMessagesRanges, 2}, "their size": {
				s.NonContiguousDeletedMessagesRangesSerializedSize > 0, true,
			},
			"acked": {s.LastAckedTimestamp, began + 70}, "marked": {s.LastMarkDeleteAdvancedTimestamp, began + 70},
			"first sent": {s.Consumers[0].FirstMessagesSentTimestamp, began + 7}, "last sent": {s.LastConsumedTimestamp, began + 56},
			"earliest": {s.EarliestMsgPublishTimeInBacklog, 0}, "quota": {st.BacklogQuotaLimitSize, -1},
		})
		st = statsOf(g, brokertest.Name(1), topicstats.Options{
			NoPublishers: true, NoConsumers: true, NoBacklogSize: true, EarliestTime: true,
		})
		s = st.Subscriptions["s"]
		figuresOf(g, map[string][2]any{
			"clients": {len(st.Publishers) + len(s.Consumers), 0}, "unacked": {s.UnackedMessages, 3},
			"backlog": {st.BacklogSize, 8 * size}, "its backlog": {s.BacklogSize, -1},
			"earliest": {st.EarliestMsgPublishTimeInBacklogs, 1},
		})

		d := g.Broker.Services()
		load := d.Stats.LoadReport()
		all, _ := d.Stats.TopicSummaries(g.T.Context())
		summary := all["public/default"][path.Base(load.Bundles[0])]["persistent"][brokertest.Name(1)]
		namespace := d.Stats.MetricSets()[2]
		figuresOf(g, map[string][2]any{
			"load": {load.MsgRateOut, 0.8}, "of the bundle": {load.LastStats[load.Bundles[0]].Producers, 1},
			"summary": {summary.MsgInCount, 10}, "since the first unacknowledged": {summary.Subscriptions["s"].SinceFirstUnacked, 7},
			"namespace": {namespace.Dimensions["namespace"], "public/default"}, "its backlog": {namespace.Metrics["brk_msg_backlog"], 5},
		})

		c.Send(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_UNSUBSCRIBE.Enum(), Unsubscribe: &pulsarpb.CommandUnsubscribe{
				ConsumerId: new(uint64(7)), RequestId: c.Id(),
			},
		})
		c.Expect(pulsarpb.BaseCommand_SUCCESS)
		figuresOf(g, map[string][2]any{
			"delivered, without the subscription": {statsOf(g, brokertest.Name(1), topicstats.Options{}).MsgOutCounter, 8},
		})
	})
}

func TestStatsWhileBookiesDoNotAnswer(t *testing.T) {
	observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, _ func() scraped) {
		runWorkload(g)
		brokertest.Steps(g.T, g.Broker.Unload(g.T.Context(), brokertest.Name(1)), nil)
		g.Join()
		g.Cluster.Hold(1)
		st := statsOf(g, brokertest.Name(1), topicstats.Options{})
		figuresOf(g, map[string][2]any{
			"backlog": {st.MsgBacklog, 5}, "published": {st.LastPublishTimeStamp, 0}, "age": {st.OldestBacklogMessageAgeSeconds, -1},
		})
		g.Cluster.Release(1)
		synctest.Wait()
		figuresOf(g, map[string][2]any{
			"published, by the stored entry": {statsOf(g, brokertest.Name(1), topicstats.Options{}).LastPublishTimeStamp, 1},
		})
	})
}

func TestExpiryAndEvictionShow(t *testing.T) {
	for rules, want := range map[topic.BacklogRules]map[string]float64{
		{TTL: time.Minute}: {"pulsar_subscription_total_msg_expired": 5, "pulsar_storage_backlog_age_seconds": -1},
		{SizeQuota: topic.Quota{Limit: 1000, Action: topic.EvictBacklog}}: {
			`pulsar_broker_topic_storage_backlog_quota_eviction_count_total "size"`: 1, "pulsar_storage_backlog_quota_limit": 1000,
		},
	} {
		observed(t, func(o *brokertest.Options) { o.Topic.Backlog = rules }, func(g *brokertest.Stage, scrape func() scraped) {
			runWorkload(g)
			brokertest.Elapse(10 * time.Minute)
			scrape().has(want)
		})
	}
}

func TestAgesOfManyBacklogs(t *testing.T) {
	observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, scrape func() scraped) {
		for i := range 30 {
			openConsumer(g, brokertest.Name(1), fmt.Sprint(i), 1).Conn.Close()
		}
		g.Publish(1, 0, "x") // at 1 ms of 1970
		brokertest.Elapse(time.Second / 2)
		scrape().has(map[string]float64{"pulsar_subscription_storage_backlog_age_seconds": 30 * float64(time.Now().Unix())})
	})
}

func TestCompactionShows(t *testing.T) {
	const prefix = "pulsar_broker_topic_compaction_"
	observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, scrape func() scraped) {
		for i, key := range []string{"a", "b", "a", "a", "b"} {
			g.Write(brokertest.FrameWith(g.T, 1, uint64(i), &pulsarpb.MessageMetadata{PartitionKey: &key}, "x"))
			g.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
		}
		size := statsOf(g, brokertest.Name(1), topicstats.Options{}).AverageMsgSize
		brokertest.Steps(g.T, g.Broker.Services().Topics.Compact(g.T.Context(), brokertest.Parse(g.T, brokertest.Name(1))), nil)
		brokertest.Elapse(3 * time.Second)
		scrape().has(map[string]float64{
			prefix + `operation_count_total "success"`: 1, prefix + "removed_message_count_total": 3,
			"pulsar_compaction_compacted_entries_count": 2,
			prefix + "incoming_size_bytes_total":        5 * size, prefix + "outgoing_size_bytes_total": 2 * size,
		})
	})
}

func TestProducersInOneBatchCountApart(t *testing.T) {
	observed(t, func(o *brokertest.Options) { o.Metrics.Producers = true }, func(g *brokertest.Stage, scrape func() scraped) {
		g.Producer(brokertest.Name(1), 2, "")
		go g.Read(g.Conn)
		g.Push(slices.Concat(brokertest.SendFrame(g.T, 1, 0, "x"), brokertest.SendFrame(g.T, 1, 1, "x"),
			brokertest.BatchFrame(g.T, 2, 0, 10), brokertest.SendFrame(g.T, 1, 2, "x")))
		const in = "pulsar_broker_producer_message_incoming_count_total"
		scrape().has(map[string]float64{in + ` id="1"`: 3, in + ` id="2"`: 10, "pulsar_broker_publish_latency_count": 4})
	})
}
