package stats_test

import (
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker"
	"geminga/pkg/broker/serving"
	"geminga/pkg/broker/stats"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

type threeReplicas struct{ sharedlog.Bookies }

func (threeReplicas) Replicas(ledger.GroupID) int { return 3 }

// observed is OnStage with /metrics.
func observed(t *testing.T, set func(*brokertest.Options), f func(g *brokertest.Stage, scrape func() scraped)) {
	tel := newTelemetry(t)
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.MeterProvider, o.Bookies, o.AdvertisedWebURL = tel.MeterProvider(), threeReplicas{o.Bookies}, "http://me:8080"
		set(o)
	}, func(g *brokertest.Stage) {
		tel.SetSource(g.Broker.Stats.Metrics)
		f(g, func() scraped {
			synctest.Wait()
			return scrapeOf(g.T, tel)
		})
	})
}

func openConsumer(g *brokertest.Stage, topic, subscription string, permits uint32) *brokertest.Peer {
	p := brokertest.Pipe(g.T, g.Broker)
	p.Handshake()
	p.Subscribe(brokertest.Subscribing{Topic: topic, Name: subscription, Kind: pulsarpb.CommandSubscribe_Shared, Id: 7})
	p.Flow(7, permits)
	synctest.Wait()
	return p
}

func statsOf(g *brokertest.Stage, text string, o topicstats.Options) *topicstats.Topic {
	st, err := g.Broker.Services().Topics.StatsOf(g.T.Context(), brokertest.Parse(g.T, text), o)
	if err != nil {
		g.T.Fatal(err)
	}
	return st
}

// runWorkload stores 10 entries of one size, each in 7 ms. The subscription gets 8, and acknowledges the entries 0, 1, 3, 5 and
// 6.
func runWorkload(g *brokertest.Stage) (c *brokertest.Peer, size float64) {
	c = openConsumer(g, brokertest.Name(1), "s", 8)
	g.Cluster.Delay(1, 7*time.Millisecond)
	var ids []*pulsarpb.MessageIdData
	for i := range uint64(10) {
		ids = append(ids, g.Publish(1, i, strings.Repeat("x", 200)))
		if i < 8 {
			_, payload := c.ExpectPayload(pulsarpb.BaseCommand_MESSAGE)
			size = float64(len(payload))
		}
	}
	g.Cluster.Delay(1, 0)
	c.Ack(7, pulsarpb.CommandAck_Individual, ids[0], ids[1], ids[3], ids[5], ids[6])
	brokertest.Elapse(11 * time.Second)
	return c, size
}

func TestMetricsOfAKnownWorkload(t *testing.T) {
	observed(t, func(o *brokertest.Options) {
		o.Metrics, o.Version = stats.MetricsOptions{Consumers: true, Producers: true, Cursors: true, Bundles: true}, "1.2+abc"
	}, func(g *brokertest.Stage, scrape func() scraped) {
		_, size := runWorkload(g)
		const ofTopic, ofLedger, ofConsumer = "pulsar_broker_topic_", "pulsar_broker_managed_ledger_", "pulsar_broker_consumer_"
		scrape().has(map[string]float64{
			`pulsar_version_info version="1.2" commit="abc" cluster="standalone"`: 1,

			"pulsar_topics_count": 1, "pulsar_producers_count": 1, "pulsar_consumers_count": 1, "pulsar_active_connections": 2,
			"pulsar_rate_in": 1, "pulsar_throughput_in": size, "pulsar_rate_out": 0.8, "pulsar_throughput_out": 0.8 * size,
			"pulsar_broker_rate_in": 1, "pulsar_producer_msg_rate_in": 1, `pulsar_bundle_msg_rate_in bundle="public/default/0x`: 1,
			"pulsar_storage_size": 30 * size, "pulsar_storage_logical_size": 10 * size, "pulsar_storage_write_rate": 1,
			`pulsar_subscription_back_log subscription="s"`: 5, "pulsar_msg_backlog": 5, "pulsar_subscription_unacked_messages": 3,
			"pulsar_subscription_msg_ack_rate": 0.5, `pulsar_consumer_msg_rate_out consumer_id="7"`: 0.8, "pulsar_out_messages_total": 8,
			"pulsar_storage_write_latency_le_5": 0, "pulsar_storage_write_latency_le_10": 10, "pulsar_storage_write_latency_le_20": 0,
			"pulsar_storage_write_latency_sum": 70, "pulsar_entry_size_le_512": 10, `pulsar_ml_EntrySizeBuckets "128.0_512.0"`: 10.0 / 60,
			"pulsar_broker_publish_latency_sum": 70, `pulsar_broker_publish_latency "0.99"`: 7.04, "pulsar_ml_cache_hits_rate": 0.8,

			ofTopic + `publish_latency_seconds_bucket "0.005"`:                                0,
			ofTopic + `publish_latency_seconds_bucket "0.01"`:                                 10,
			ofTopic + "storage_size_bytes":                                                    30 * size,
			ofTopic + "storage_entry_outgoing_count_total":                                    10,
			ofTopic + "storage_entry_incoming_count_total":                                    8,
			ofTopic + "message_outgoing_size_bytes_total":                                     8 * size,
			ofConsumer + `message_outgoing_count_total "Shared"`:                              8,
			ofConsumer + "message_ack_count_total !{":                                         5,
			ofConsumer + "message_unack_count":                                                3,
			ofConsumer + "permit_count":                                                       0,
			`pulsar_broker_producer_message_incoming_count_total "shared"`:                    10,
			ofLedger + `message_outgoing_count "success" "public/default/persistent/topic-1"`: 10,
			ofLedger + `message_outgoing_count_total "success" !namespace`:                    10,
			ofLedger + "message_outgoing_replicated_size_bytes_total":                         30 * size,
			ofLedger + "message_outgoing_ledger_latency_seconds_sum":                          0.07,
			ofLedger + "entry_size_bytes_sum":                                                 10 * size,
			ofLedger + "mark_delete_count_total":                                              1,
			ofLedger + `message_range_count cursor_name="s"`:                                  2,
			ofLedger + `persist_operation_count_total "success"`:                              1,
			ofLedger + `cache_operation_size_total "hit"`:                                     8 * size,
			ofLedger + `cache_entry_count "inserted"`:                                         10,
		})
		brokertest.Steps(g.T, g.Broker.Unload(g.T.Context(), brokertest.Name(1)), nil)
		after := scrape()
		after.has(map[string]float64{"pulsar_broker_message_incoming_count_total": 10, "pulsar_broker_topics_count": 0})
		if strings.Contains(after.text, "topic-1") {
			g.T.Error("a topic that is closed has series")
		}
	})
}

func TestRatesDoNotDependOnWhoAsks(t *testing.T) {
	for _, every := range []uint64{3, 1000} {
		observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, scrape func() scraped) {
			for i := range uint64(100) {
				g.Publish(1, i, "x")
				brokertest.Elapse(250 * time.Millisecond)
				if (i+1)%every == 0 {
					scrape().has(map[string]float64{"pulsar_in_messages_total": float64(i + 1)})
					statsOf(g, brokertest.Name(1), topicstats.Options{})
				}
			}
			for _, want := range []float64{4, 2, 0} {
				scrape().has(map[string]float64{"pulsar_rate_in": want})
				scrape().has(map[string]float64{"pulsar_rate_in": statsOf(g, brokertest.Name(1), topicstats.Options{}).MsgRateIn})
				brokertest.Elapse(10 * time.Second)
			}
		})
	}
}

func TestMetricsSwitches(t *testing.T) {
	const in = "pulsar_broker_topic_message_incoming_count_total"
	for o, want := range map[stats.MetricsOptions]map[string]float64{
		{}: {
			"pulsar_consumer_msg_rate_out": absent, "pulsar_broker_consumer_permit_count": absent, "pulsar_producer_msg_rate_in": absent,
			"pulsar_ml_cursor_writeLedgerSize": absent, "pulsar_bundle_topics_count": absent, "pulsar_ml_AddEntrySucceed": 10,
			"pulsar_broker_consumer_message_ack_count_total !{": 5,
		},
		{NoClassic: true}:      {"pulsar_rate_in": absent, "pulsar_ml_count": absent, in: 10},
		{NoTopics: true}:       {"pulsar_rate_in topic=": absent, "pulsar_rate_in namespace=": 1, in + " namespace= !topic=": 10},
		{NoLedgers: true}:      {"pulsar_ml_AddEntrySucceed": absent, "pulsar_broker_managed_ledger_backlog_count": absent},
		{SplitPartition: true}: {`pulsar_rate_in partition="-1"`: 1},
	} {
		observed(t, func(all *brokertest.Options) { all.Metrics = o }, func(g *brokertest.Stage, scrape func() scraped) {
			runWorkload(g)
			scrape().has(want)
		})
	}
}

func TestSumsBeyondTheLimitOfSeries(t *testing.T) {
	observed(t, func(o *brokertest.Options) { o.Metrics.MaxSeries = 2 }, func(g *brokertest.Stage, scrape func() scraped) {
		for i := 2; i <= 5; i++ {
			g.Producer(brokertest.Name(i), uint64(i), "")
			openConsumer(g, brokertest.Name(i), "s", 1).Conn.Close()
		}
		g.Publish(2, 0, "x")
		g.Publish(5, 0, "x")
		g.Publish(5, 1, "x")
		scrape().has(map[string]float64{
			"pulsar_producers_count topic=": 2, "pulsar_producers_count namespace=": 5, "pulsar_in_messages_total": 3,
			"pulsar_subscription_back_log": 3, "pulsar_subscription_back_log topic-5": absent,
			`geminga_broker_subscription_backlog topic-5 "noConsumers"`: 2,
		})
		brokertest.Steps(g.T, g.Broker.Unload(g.T.Context(), brokertest.Name(5)), nil)
		scrape().has(map[string]float64{"pulsar_producers_count": 4, "pulsar_in_messages_total": 3, "pulsar_subscription_back_log": 1})
	})
}

func TestStuckSubscriptionShows(t *testing.T) {
	const stalled = "geminga_broker_subscription_stalled_seconds"
	observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, scrape func() scraped) {
		c := openConsumer(g, brokertest.Name(1), "s", 1)
		scrape().has(map[string]float64{stalled: absent})
		brokertest.Elapse(time.Minute) // idle is not stuck
		first, second := g.Publish(1, 0, "x"), g.Publish(1, 1, "x")
		c.Receive()
		scrape().has(map[string]float64{stalled + ` "noPermits"`: 0})
		brokertest.Elapse(time.Minute)
		c.Flow(7, 5)
		c.Receive()
		scrape().has(map[string]float64{stalled + ` "unacknowledged" name="s"`: 60, "geminga_broker_subscription_blocked": 1})
		c.Ack(7, pulsarpb.CommandAck_Individual, second)
		scrape().has(map[string]float64{stalled: 0})
		c.Ack(7, pulsarpb.CommandAck_Individual, first)
		scrape().has(map[string]float64{stalled: absent})
	})
}

func TestScrapeDoesNotWaitForAStuckTopic(t *testing.T) {
	observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, scrape func() scraped) {
		g.Publish(1, 0, "x")
		scrape()
		release, exec := make(chan struct{}), g.Broker.Topics.Serving(brokertest.Name(1)).Exec
		exec.PostFunc(func() { <-release })
		began := time.Now()
		for range 10 {
			scrape().has(map[string]float64{"geminga_broker_metrics_stale_topics": 1, "pulsar_in_messages_total": 1})
		}
		if took, queued := time.Since(began), exec.Pending(); took != 2*time.Second || queued >= 10 {
			g.T.Errorf("10 scrapes took %v and left %d tasks", took, queued)
		}
		close(release)
		g.Publish(1, 1, "x")
		scrape().has(map[string]float64{"geminga_broker_metrics_stale_topics": 0, "pulsar_in_messages_total": 2})
	})
}

func TestThrottlesShow(t *testing.T) {
	const now, limited = "geminga_broker_connection_throttled", "pulsar_broker_connection_rate_limit_count_total"
	observed(t, func(o *brokertest.Options) {
		o.Topic.Subscriptions.DispatchRatePerSubscription.Messages = 1
	}, func(g *brokertest.Stage, scrape func() scraped) {
		openConsumer(g, brokertest.Name(1), "s", 1000)
		g.Broker.Change(func(o *broker.Options) { o.Admission.TopicRate = serving.Rate{Messages: 1} })
		synctest.Wait()
		go g.Read(g.Conn)
		g.Push(append(brokertest.BatchFrame(g.T, 1, 0, 10), brokertest.SendFrame(g.T, 1, 10, "x")...))
		scrape().has(map[string]float64{
			now + " topicPublishRate": 1, "pulsar_broker_throttled_connections": 1, "pulsar_publish_rate_limit_times": 1,
			limited + ` "throttled"`: 1, limited + ` "unthrottled"`: 0,
			`pulsar_subscription_dispatch_throttled_msg_events reason="subscription"`: 1,
			"pulsar_subscription_dispatch_throttled_bytes_events":                     0,
		})
		g.OnLoop(func() { g.Link.IO.Close(metastore.ErrShuttingDown) })
		brokertest.Elapse(time.Minute)
		scrape().has(map[string]float64{now: 0, "pulsar_broker_throttled_connections": 0, limited + ` "unthrottled"`: 1})
	})
}

func TestMetricsOfSchemasSearchesAndDrops(t *testing.T) {
	const checks, transient = "pulsar_broker_operation_schema_registry_compatibility_check_count_total", "non-persistent://public/default/n"
	observed(t, func(*brokertest.Options) {}, func(g *brokertest.Stage, scrape func() scraped) {
		g.AdmitsProducer(true, brokertest.Name(2), brokertest.Primitive(pulsarpb.Schema_String))
		g.AdmitsProducer(false, brokertest.Name(2), brokertest.Primitive(pulsarpb.Schema_Int32))
		openConsumer(g, transient, "s", 2)
		g.Producer(transient, 100, "")
		for i := range uint64(5) {
			g.Publish(100, i, "x")
			g.Publish(1, i, "x")
		}
		c := openConsumer(g, brokertest.Name(1), "s", 1)
		c.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_SEEK.Enum(), Seek: &pulsarpb.CommandSeek{
			ConsumerId: proto.Uint64(7), RequestId: c.Id(), MessagePublishTime: proto.Uint64(1),
		}})
		brokertest.Elapse(11 * time.Second)
		scrape().has(map[string]float64{
			checks + ` "compatible" public/default`: 1, checks + ` "incompatible"`: 1,
			`pulsar_broker_request_schema_registry_duration_seconds_count "put" "success"`: 1,
			"pulsar_broker_message_find_duration_seconds_count":                            1,
			"pulsar_broker_message_find_entry_read_count_total":                            1,
			"pulsar_subscription_msg_drop_rate non-persistent":                             0.3,
		})
	})
}

// BenchmarkScrape reads /metrics of 10,000 topics with a subscription each.
func BenchmarkScrape(b *testing.B) {
	cluster := bookietest.New(bookietest.Options{})
	b.Cleanup(cluster.Close)
	s := brokertest.StartOn(b, cluster)
	for i := range 10_000 {
		n, _ := naming.ParseTopicName(brokertest.Name(i))
		if err := s.Services().Subscriptions.CreateSubscription(b.Context(), n, "s", serving.MessageID{}, nil); err != nil {
			b.Fatal(err)
		}
	}
	tel := newTelemetry(b)
	tel.SetSource(s.Stats.Metrics)
	text := scrapeOf(b, tel).text
	b.Run("collect", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			s.Stats.Metrics()
		}
	})
	b.Run("serve", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			tel.Handler().ServeHTTP(&httptest.ResponseRecorder{}, httptest.NewRequest("GET", "/metrics", nil))
		}
		b.ReportMetric(float64(len(text))/1e6, "MB")
		b.ReportMetric(float64(strings.Count(text, "\n")), "lines")
	})
}
