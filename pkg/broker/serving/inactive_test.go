package serving_test

import (
	"context"
	"testing"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// A topic that nobody has used for long is deleted, with all that it was in the metadata; one that is used is not, and
// after its deletion the next producer makes a new one.
func TestInactiveTopics(t *testing.T) {
	rules := func(o *brokertest.Options) {
		o.Rules = catalog.TopicRules{DeleteInactive: true, InactiveCheck: time.Minute, InactiveAfter: 3 * time.Minute}
	}
	brokertest.OnStage(t, rules, func(g *brokertest.Stage) {
		brokertest.Elapse(time.Hour)
		if !g.Has("topic-1") {
			t.Fatal("deleted though a producer is connected")
		}
		_ = g.Conn.SetDeadline(time.Time{})
		g.Publish(1, 0, "gone")
		g.CloseProducer()
		brokertest.Elapse(3 * time.Minute)
		if !g.Has("topic-1") {
			t.Fatal("deleted before its time")
		}
		brokertest.Elapse(2 * time.Minute)
		if g.Has("topic-1") {
			t.Fatal("still there")
		}
		brokertest.NothingLeft(t, g.Cluster)
		g.Producer(brokertest.Name(1), 1, "")
		g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 7})
		_ = g.Conn.SetDeadline(time.Time{})
		brokertest.Elapse(time.Hour)
		g.Publish(1, 0, "new")
		g.Flow(7, 10)
		if _, body := g.Receive(); body != "new" {
			t.Errorf("got %q", body)
		}
		_ = g.Conn.Close()
		brokertest.Elapse(time.Hour)
		if !g.Has("topic-1") {
			t.Fatal("deleted in spite of its subscription")
		}
	})
}

// Clients that come while a topic is being deleted get it, or a new one; nobody's message is lost that has a receipt and a
// subscription.
func TestInactiveTopicIsWantedAgain(t *testing.T) {
	rules := func(o *brokertest.Options) {
		o.Rules = catalog.TopicRules{DeleteInactive: true, InactiveCheck: time.Second, InactiveAfter: time.Second}
	}
	for late := range 10 {
		brokertest.OnStage(t, rules, func(g *brokertest.Stage) {
			opened := g.Broker.Opened
			g.CloseProducer()
			// The second look finds nobody, too, and the deletion takes its time; the client comes around it.
			g.Cluster.Delay(1, 4*time.Millisecond)
			brokertest.Elapse(2*time.Second - time.Since(opened) + time.Duration(late-3)*time.Millisecond)
			for {
				g.Lookup(brokertest.Name(1))
				g.Send(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 7}.Command(g.Id()))
				cmd, _, err := g.Frame()
				if err != nil {
					t.Fatal(err)
				}
				if cmd.GetType() == pulsarpb.BaseCommand_SUCCESS {
					break
				}
				if code := cmd.GetError().GetError(); code != pulsarpb.ServerError_ServiceNotReady {
					t.Fatalf("told %v", cmd)
				}
				brokertest.Elapse(time.Millisecond)
			}
			g.Producer(brokertest.Name(1), 2, "")
			g.Publish(2, 0, "kept")
			brokertest.Elapse(time.Minute)
			_ = g.Conn.SetDeadline(time.Time{})
			g.Flow(7, 10)
			if _, body := g.Receive(); body != "kept" {
				t.Errorf("got %q", body)
			}
		})
	}
}

// Topics that clients make have partitions if the rules say so; topics that exist are what they are. A client may ask
// without making anything.
func TestAutoPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		s.Change(func(o *broker.Options) {
			o.Rules = catalog.TopicRules{AutoPartitioned: true, DefaultPartitions: 3, InactiveCheck: time.Hour}
		})
		for _, step := range []struct {
			topic  string
			create bool
			want   int
		}{
			{brokertest.Name(1), true, 0},
			{brokertest.Name(2), false, -1},
			{brokertest.Name(2), false, -1},
			{brokertest.Name(2), true, 3},
			{brokertest.Name(2), true, 3},
			{brokertest.Name(2), false, 3},
			{brokertest.Name(2) + "-partition-1", true, 0},
			{brokertest.Name(2) + "-partition-1", false, 0},
			{brokertest.Name(2) + "-partition-3", false, -1},
			{"non-persistent://public/default/x", true, 0},
			{"non-persistent://public/default/x", false, 0},
		} {
			if got := p.Partitions(step.topic, step.create); got != step.want {
				t.Errorf("%+v: %d", step, got)
			}
		}
		n, err := s.Services().Catalog.Partitions(context.Background(), brokertest.Parse(t, brokertest.Name(2)))
		if err != nil || n != 3 {
			t.Errorf("%d partitions, %v", n, err)
		}
	})
}

// With allowAutoTopicCreation=false clients make no topic, but they can use the partitions of those that exist, also for the
// first time.
func TestNoAutoTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) {
			o.Rules = catalog.TopicRules{DisableAutoTopicCreation: true, AutoPartitioned: true}
		})
		p := brokertest.Connect(t, s)
		if err := s.Services().Catalog.CreatePartitions(t.Context(), brokertest.Parse(t, brokertest.Name(1)), 2); err != nil {
			t.Fatal(err)
		}
		for topic, want := range map[string]int{
			brokertest.Name(1): 2, brokertest.Name(1) + "-partition-1": 0, brokertest.Name(1) + "-partition-2": -1, brokertest.Name(2): -1,
		} {
			if got := p.Partitions(topic, true); got != want {
				t.Errorf("%s: %d partitions instead of %d", topic, got, want)
			}
		}
		p.Producer(brokertest.Name(1)+"-partition-1", 1, "")
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1) + "-partition-0", Name: "s", Id: 1})
		for i, topic := range []string{brokertest.Name(1) + "-partition-2", brokertest.Name(2)} {
			p.Lookup(topic)
			refused := p.Fails(brokertest.Subscribing{Topic: topic, Name: "s", Id: uint64(2 + i)}.Command(p.Id()))
			if refused.GetError() != pulsarpb.ServerError_TopicNotFound {
				t.Errorf("%s: %v", topic, refused)
			}
		}
	})
}

// With allowAutoSubscriptionCreation=false a durable subscription is not made; readers need none.
func TestNoAutoSubscription(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Rules.DisableAutoSubscriptionCreation = true })
		p := brokertest.Connect(t, s)
		p.Lookup(brokertest.Name(1))
		refused := p.Fails(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1}.Command(p.Id()))
		if refused.GetError() != pulsarpb.ServerError_SubscriptionNotFound {
			t.Errorf("%v", refused)
		}
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "reader", Id: 2, Transient: true})
	})
}

// TestInactiveTopicWithoutItsGroup: a group has no quorum when a topic is deleted because nobody uses it, and nobody comes back
// to it. It goes when the group is back.
func TestInactiveTopicWithoutItsGroup(t *testing.T) {
	rules := func(o *brokertest.Options) {
		o.Rules = catalog.TopicRules{DeleteInactive: true, InactiveCheck: time.Minute, InactiveAfter: 3 * time.Minute}
	}
	brokertest.OnStage(t, rules, func(g *brokertest.Stage) {
		_ = g.Conn.SetDeadline(time.Time{})
		g.CloseProducer()
		group := g.Cluster.Ledgers()[0].Group
		g.Cluster.Down(group)
		brokertest.Elapse(10 * time.Minute)
		g.Cluster.Up(group)
		brokertest.Elapse(time.Hour)
		if g.Has("topic-1") || len(g.Cluster.Ledgers()) > 0 {
			t.Errorf("still there, with %v", g.Cluster.Ledgers())
		}
	})
}
