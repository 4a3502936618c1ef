package sweep_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// abandon stores a message for a subscription, and leaves the topic open without clients.
func abandon(g *brokertest.Stage, n int) {
	g.Lookup(brokertest.Name(n))
	g.Producer(brokertest.Name(n), uint64(n), "")
	name := brokertest.Parse(g.T, brokertest.Name(n))
	brokertest.Steps(g.T, g.Broker.Services().Subscriptions.CreateSubscription(g.T.Context(), name, "s",
		serving.MessageID{Ledger: -1, Entry: -1}, nil), nil)
	g.Publish(uint64(n), 0, "message")
	g.Succeeds(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(), CloseProducer: &pulsarpb.CommandCloseProducer{
			ProducerId: new(uint64(n)), RequestId: g.Id(),
		},
	})
}

func wait(g *brokertest.Stage, d time.Duration) {
	_ = g.Conn.SetDeadline(time.Time{})
	brokertest.Elapse(d)
}

// Topic 1 has a producer all the time. Of the others, those that were used last stay open.
func TestIdleTopicsBeyondTheLimitClose(t *testing.T) {
	brokertest.OnStage(t, sweeping(func(o *brokertest.Options) { o.Limits.IdleTopics = 2 }), func(g *brokertest.Stage) {
		for n := 2; n <= 5; n++ {
			abandon(g, n)
			wait(g, time.Minute)
		}
		open, want := g.Broker.Topics.Names(), []string{brokertest.Name(1), brokertest.Name(4), brokertest.Name(5)}
		if !slices.Equal(open, want) {
			t.Errorf("open are %v, want %v", open, want)
		}
		wait(g, time.Hour)
		s := topic.DecodeSummary(g.Cluster.Item(topic.Key(brokertest.Parse(t, brokertest.Name(2)))).Value)
		visits := g.Broker.Sweeper.Visits.Load()
		if visits != 0 || s == nil || s.Subscriptions["s"].Backlog != 1 || len(g.Broker.Sweeper.Closed()) != 2 {
			t.Errorf("%d visits, summary %+v", visits, s)
		}
		g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(2), Name: "s", Id: 7})
		g.Flow(7, 1)
		if _, body := g.Receive(); body != "message" {
			t.Errorf("received %q", body)
		}
	})
}

func TestIdleTopicsStayOpen(t *testing.T) {
	for why, set := range map[string]func(*brokertest.Options){
		"no limit": func(*brokertest.Options) {},
		"no sweep": func(o *brokertest.Options) { o.Limits.IdleTopics, o.Rules.SweepInterval = 1, 0 },
	} {
		brokertest.OnStage(t, sweeping(set), func(g *brokertest.Stage) {
			abandon(g, 2)
			abandon(g, 3)
			wait(g, time.Hour)
			if len(g.Broker.Topics.Names()) != 3 {
				t.Errorf("%s: open are %v", why, g.Broker.Topics.Names())
			}
		})
	}
}

// A client that comes at any moment of the closing is served at its first try, and keeps its topic.
func TestClientComesWhileAnIdleTopicCloses(t *testing.T) {
	closed := 0
	for late := range 30 {
		brokertest.OnStage(t, sweeping(func(o *brokertest.Options) { o.Limits.IdleTopics = 1 }), func(g *brokertest.Stage) {
			abandon(g, 2)
			wait(g, 7*time.Second)
			abandon(g, 3)
			before := g.Broker.Topics.Serving(brokertest.Name(2))
			g.Cluster.Delay(0, 4*time.Millisecond)
			wait(g, 10*time.Second-time.Since(g.Broker.Opened)+time.Duration(late-5)*time.Millisecond)
			g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(2), Name: "s", Id: 7})
			wait(g, time.Minute)
			g.Flow(7, 1)
			g.Receive()
			if g.Broker.Topics.Serving(brokertest.Name(2)) != before {
				closed++
			}
		})
	}
	if closed == 0 || closed == 30 {
		t.Errorf("the topic had closed in %d of 30 runs", closed)
	}
}

// Topics that are due together are visited together, since their calls then share requests.
func TestVisitsComeInGroups(t *testing.T) {
	brokertest.OnStage(t, sweeping(func(*brokertest.Options) {}), func(g *brokertest.Stage) {
		for n := 2; n <= 70; n++ {
			abandon(g, n)
		}
		g.CloseProducer()
		moveAway(g)
		for _, want := range []int64{64, 70} {
			for before := g.Broker.Sweeper.Visits.Load(); g.Broker.Sweeper.Visits.Load() == before; {
				wait(g, time.Second)
				synctest.Wait()
			}
			if got := g.Broker.Sweeper.Visits.Load(); got != want {
				t.Fatalf("%d visits, want %d", got, want)
			}
		}
	})
}
