package sweep_test

import (
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/topics/topic"
)

const day = 24 * time.Hour

func sweeping(set func(*brokertest.Options)) func(*brokertest.Options) {
	return func(o *brokertest.Options) {
		o.Rules.SweepInterval, o.KeepAliveInterval = time.Minute, 1000*day
		o.Load.ReportEvery, o.Rules.InactiveCheck = day, time.Hour
		set(o)
	}
}

// leave stores three messages, for a subscription if it has a name, and leaves the topic closed and its bundle free.
func leave(g *brokertest.Stage, subscription string) {
	if subscription != "" {
		brokertest.Steps(g.T, g.Broker.Services().Subscriptions.CreateSubscription(g.T.Context(),
			brokertest.Parse(g.T, brokertest.Name(1)), subscription, serving.MessageID{Ledger: -1, Entry: -1}, nil), nil)
	}
	for i := range uint64(3) {
		g.Publish(1, i, "message")
	}
	g.CloseProducer()
	moveAway(g)
}

func moveAway(g *brokertest.Stage) {
	for _, b := range g.Broker.Owners.All() {
		ns, r := ownership.BundleOfKey(b.Key)
		brokertest.Steps(g.T, g.Broker.Balancer.Bundles.UnloadBundle(g.T.Context(), ns, r, ""), nil)
	}
}

// summaryOf returns the summary of the closed topic; nil if the topic is gone.
func summaryOf(g *brokertest.Stage) *topic.Summary {
	synctest.Wait()
	item := g.Cluster.Item(topic.Key(brokertest.Parse(g.T, brokertest.Name(1))))
	s := topic.DecodeSummary(item.Value)
	if item.Version != 0 && s == nil {
		g.T.Fatalf("the topic is open: %s", item.Value)
	}
	return s
}

// Each policy reaches a closed topic when its period is over, not before, and however often the topic moves meanwhile.
func TestSweep(t *testing.T) {
	const period = 10 * time.Hour
	noBacklog := func(s *topic.Summary) bool { return s.Subscriptions["s"].Backlog == 0 }
	for what, c := range map[string]struct {
		subscription string
		set          func(*brokertest.Options)
		acted        func(*topic.Summary) bool
	}{
		"TTL": {
			"s", func(o *brokertest.Options) {
				o.Topic.Backlog.TTL = period
			}, func(s *topic.Summary) bool { return noBacklog(s) && s.Bytes == 0 },
		},
		"age quota": {"s", func(o *brokertest.Options) {
			o.Topic.Backlog.AgeQuota = topic.Quota{Limit: int64(period.Seconds()), Action: topic.EvictBacklog}
		}, noBacklog},
		"retention": {
			"", func(o *brokertest.Options) {
				o.Ledger.RetentionTime, o.Ledger.RetentionBytes = period, -1
			}, func(s *topic.Summary) bool { return s.Bytes == 0 },
		},
		"expiry": {
			"s", func(o *brokertest.Options) {
				o.Topic.Backlog.SubscriptionExpiration = period
			}, func(s *topic.Summary) bool { return len(s.Subscriptions) == 0 },
		},
		"inactive": {
			"", func(o *brokertest.Options) {
				o.Rules.DeleteInactive, o.Rules.InactiveAfter = true, period
			}, func(s *topic.Summary) bool { return s == nil },
		},
	} {
		t.Run(what, func(t *testing.T) {
			brokertest.OnStage(t, sweeping(c.set), func(g *brokertest.Stage) {
				leave(g, c.subscription)
				for range 9 {
					brokertest.Elapse(time.Hour + time.Second)
					_, err := g.Broker.Services().Topics.TopicStats(g.T.Context(), brokertest.Parse(t, brokertest.Name(1)))
					brokertest.Steps(t, err, nil)
					moveAway(g)
					if c.acted(summaryOf(g)) {
						t.Fatal("acted before its time")
					}
				}
				brokertest.Elapse(time.Hour + 30*time.Minute)
				if !c.acted(summaryOf(g)) {
					t.Errorf("has not acted: %+v", summaryOf(g))
				}
			})
		})
	}
}

// A topic with nothing due is opened once, and its backlog shows in the metrics until it is deleted. A new policy reaches it.
func TestSweepLeavesTopicsAlone(t *testing.T) {
	brokertest.OnStage(t, sweeping(func(o *brokertest.Options) { o.Topic.Backlog.TTL = 7 * day }), func(g *brokertest.Stage) {
		backlog := func() (n int64) {
			for _, f := range g.Broker.Stats.Metrics() {
				for p := range f.Points {
					if f.Name == "pulsar_msg_backlog" {
						n += int64(p.Values[0])
					}
				}
			}
			return n
		}
		leave(g, "s")
		brokertest.Elapse(day)
		if visits := g.Broker.Sweeper.Visits.Load(); visits != 1 || backlog() != 3 || len(g.Broker.Topics.Names()) != 0 {
			t.Errorf("%d visits, a backlog of %d, open are %v", visits, backlog(), g.Broker.Topics.Names())
		}
		brokertest.Steps(t, g.Broker.Services().Policies.EditTopicPolicies(g.T.Context(), brokertest.Parse(t, brokertest.Name(1)),
			func(p *policy.Policies) {
				p.BacklogQuotas = map[string]*policy.BacklogQuota{policy.QuotaOfSize: {Bytes: 50, Action: policy.EvictBacklog}}
			}), nil)
		brokertest.Elapse(2 * time.Minute)
		if backlog() != 1 {
			t.Errorf("a backlog of %d is left by a quota for one message", backlog())
		}
		brokertest.Steps(t, g.Broker.Services().Topics.DeleteTopic(g.T.Context(), brokertest.Parse(t, brokertest.Name(1)), true), nil)
		brokertest.Elapse(day)
		if backlog() != 0 {
			t.Errorf("a deleted topic has a backlog of %d", backlog())
		}
		brokertest.NothingLeft(t, g.Cluster)
	})
}

func TestSweepCanBeOff(t *testing.T) {
	brokertest.OnStage(t, sweeping(func(o *brokertest.Options) { o.Rules.SweepInterval, o.Rules.DeleteInactive = 0, true }),
		func(g *brokertest.Stage) {
			leave(g, "")
			brokertest.Elapse(day)
			if summaryOf(g) == nil {
				t.Error("the topic is deleted")
			}
		})
}

// A client that comes at any moment of a visit is served at its first try.
func TestClientComesDuringVisit(t *testing.T) {
	for late := range 40 {
		brokertest.OnStage(t, sweeping(func(*brokertest.Options) {}), func(g *brokertest.Stage) {
			leave(g, "s")
			g.Lookup(brokertest.Name(1))
			g.Cluster.Delay(1, 4*time.Millisecond)
			brokertest.Elapse(time.Minute - time.Since(g.Broker.Opened) + time.Duration(late)*time.Millisecond)
			_ = g.Conn.SetDeadline(time.Time{})
			g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 7})
			brokertest.Elapse(time.Second)
			g.Flow(7, 1)
			g.Receive()
		})
	}
}

func TestTimeCompactsAClosedTopic(t *testing.T) {
	brokertest.OnStage(t, sweeping(func(o *brokertest.Options) { o.Compaction.Check = time.Hour }), func(g *brokertest.Stage) {
		edit := func(change func(*policy.Policies)) {
			brokertest.Steps(t,
				g.Broker.Services().Policies.EditTopicPolicies(g.T.Context(), brokertest.Parse(t, brokertest.Name(1)), change), nil)
		}
		edit(func(p *policy.Policies) {
			p.CompactionThreshold, p.Retention = new(int64(1<<30)), &policy.Retention{Minutes: 30 * 60, MB: -1}
			p.Kafka = &policy.KafkaTopic{CompactionLagMillis: (10 * time.Hour).Milliseconds(), KeysExpire: true}
		})
		leave(g, "")
		after := func(d time.Duration, compacted bool) {
			t.Helper()
			brokertest.Elapse(d + time.Second)
			if summaryOf(g).Compacted != compacted {
				t.Fatalf("after %v more: %+v", d, summaryOf(g))
			}
		}
		after(9*time.Hour, false)
		after(3*time.Hour, true)
		edit(func(p *policy.Policies) { p.CompactionThreshold = new(int64(0)) })
		after(10*time.Hour, true)
		after(2*day, false)
	})
}
