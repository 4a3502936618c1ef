package replicator_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

const billing = ordersAPI + "/subscription/billing"

// consume acknowledges the next n messages of the subscription.
func (r *region) consume(n int) (payloads []string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), brokertest.Patience)
	defer cancel()
	k := check[*client.Consumer](r.t)(r.client.Subscribe(ctx, client.ConsumerOptions{
		Topics: []string{orders}, Subscription: "billing",
	}))
	defer k.Close(ctx)
	for range n {
		m := check[*client.Message](r.t)(k.Receive(ctx))
		k.Ack(m.ID)
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

func (r *region) awaitBacklog(n int64) {
	r.t.Helper()
	brokertest.Eventually(r.t, fmt.Sprint("a backlog of ", n, " in ", r.name), func() bool {
		s := r.stats(ordersAPI).Subscriptions["billing"]
		return s != nil && s.MsgBacklog == n && s.IsReplicated
	})
}

func (r *region) replicateBilling() {
	r.t.Helper()
	r.must("PUT", billing+"?replicated=true", "")
}

func (r *region) snapshots() int {
	lt, n := r.broker.Topics.Serving(orders), make(chan int)
	lt.Exec.PostFunc(func() { n <- len(lt.Topic.Replication().Snapshots().Complete) })
	return <-n
}

// awaitQuiet waits until no region has written to another for many intervals of snapshots.
func awaitQuiet(all ...*region) {
	var before int64
	quiet := 0
	brokertest.Eventually(all[0].t, "silence", func() bool {
		var written int64
		for _, r := range all {
			written += r.link.written.Load()
		}
		quiet++
		if written != before {
			before, quiet = written, 0
		}
		brokertest.Elapse(10 * time.Millisecond)
		return quiet > 20
	})
}

func TestConsumerChangesRegion(t *testing.T) {
	t.Parallel()
	for _, n := range []int{2, 3} {
		bubble.Run(t, fmt.Sprint(n), func(t *testing.T) {
			all := mesh(t, n)
			east, west := all[0], all[1]
			east.replicateBilling()
			west.awaitBacklog(0)
			east.publish("a", "b")
			west.publish("c")
			east.awaitBacklog(3)
			east.consume(3)
			for _, r := range all {
				r.awaitBacklog(0)
			}
			east.publish("d")
			last := east.publish("e")
			if got := west.consume(2); !slices.Equal(got, []string{"d", "e"}) {
				t.Fatalf("west delivers %q", got)
			}
			east.awaitBacklog(0)

			awaitQuiet(all...)
			for _, r := range all {
				if text := r.must("GET", ordersAPI+"/internalStats", ""); !strings.Contains(text, `"numberOfEntries":5,`) {
					t.Errorf("%s stores more than messages: %s", r.name, text)
				}
			}
			if text := east.must("GET", ordersAPI+"/lastMessageId", ""); !strings.Contains(text,
				fmt.Sprintf(`"entryId":%d,`, last.Entry)) {
				t.Errorf("last message: %s, want %v", text, last)
			}
		})
	}
}

func TestSlowSubscriptionKeepsItsSnapshotsAcrossAnUnload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.must("PUT", billing, "")
		east.publish("a", "b")
		east.must("POST", billing+"/replicatedSubscriptionStatus", "true")
		west.awaitBacklog(2)
		brokertest.Eventually(t, "a snapshot", func() bool { return east.snapshots() > 0 })
		east.must("PUT", ordersAPI+"/unload", "")
		east.publish("c")
		west.awaitBacklog(3)
		east.consume(2)
		west.awaitBacklog(1)
		if text := east.must("GET", billing+"/replicatedSubscriptionStatus", ""); text != `{"`+orders+`":true}` {
			t.Fatal(text)
		}
	})
}

// West's message has not reached east, so nothing that is acknowledged there may cover it.
func TestUpdateSkipsNoMessageThatIsStillOnItsWay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.replicateBilling()
		west.awaitBacklog(0)
		west.must("POST", shopAPI+"/replicatorDispatchRate", `{"dispatchThrottlingRateInMsg":1,"ratePeriodInSecond":3600}`)
		west.publish("w1")
		east.consume(1)
		west.awaitBacklog(0)
		west.publish("w2", "w3", "w4")
		east.publish("e")
		east.awaitSent()
		for got := ""; got != "e"; {
			got = east.consume(1)[0]
		}
		awaitQuiet(east)
		waiting, backlog := west.stats(ordersAPI).Replication["east"].ReplicationBacklog,
			west.stats(ordersAPI).Subscriptions["billing"].MsgBacklog
		if waiting < 2 || backlog < waiting {
			t.Fatalf("%d entries are not in east, and the backlog is %d", waiting, backlog)
		}
	})
}

func TestRecreatedSubscriptionIsNotReplicated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, _ := pair(t, func(o *brokertest.Options) { o.Replication.NoSubscriptions = true })
		east.replicateBilling()
		east.must("DELETE", billing, "")
		east.must("PUT", billing, "")
		if text := east.must("GET", billing+"/replicatedSubscriptionStatus", ""); !strings.Contains(text, "false") {
			t.Fatal(text)
		}
		east.refuses(400, "true or false", "POST", billing+"/replicatedSubscriptionStatus", "")
		east.refuses(404, "", "POST", billing+"2/replicatedSubscriptionStatus", "true")
	})
}

func TestAcknowledgeReplicated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		west.must("PUT", billing, "")
		east.publish("a")
		east.awaitSent()
		west.publish("local")
		mark := east.publish("b")
		east.publish("c")
		east.awaitSent()
		for entry, want := range []string{`{"acknowledged":2,"reached":true}`, `{"acknowledged":0,"reached":true}`} {
			if got := west.must("POST", billing+"/acknowledgeReplicated",
				fmt.Sprintf(`{"cluster":"east","ledgerId":%d,"entryId":%d}`, mark.Ledger, mark.Entry)); got != want {
				t.Fatalf("call %d: %s", entry, got)
			}
		}
		west.refuses(400, "entryId", "POST", billing+"/acknowledgeReplicated", `{"cluster":"east"}`)
		if got := west.consume(2); !slices.Equal(got, []string{"local", "c"}) {
			t.Fatalf("%q", got)
		}
	})
}
