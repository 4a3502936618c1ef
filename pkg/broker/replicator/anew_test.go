package replicator_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/topicstats"
)

func TestAStandbyThatIsSetUpAnewAcknowledgesNothingUnconsumed(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"as it is", "east has restarted", "west does not say when its topic was created"} {
		bubble.Run(t, how, func(t *testing.T) {
			east, west := pair(t)
			if strings.HasPrefix(how, "west") {
				refuse := func(w http.ResponseWriter, r *http.Request) bool {
					hidden := strings.HasSuffix(r.URL.Path, "/internal-info")
					if hidden {
						w.WriteHeader(http.StatusForbidden)
					}
					return hidden
				}
				west.intercept.Store(&refuse)
			}
			east.replicateBilling()
			west.awaitBacklog(0)
			for _, payload := range numbered("old", 20) {
				east.publish(payload)
				brokertest.Elapse(15 * time.Millisecond) // so that most get a snapshot of their own
			}
			west.awaitBacklog(20)
			awaitQuiet(east, west)
			if strings.HasPrefix(how, "east") {
				east.must("PUT", ordersAPI+"/unload", "")
				east.crash()
			}

			west.wipe()
			east.publish(numbered("new", 40)...)
			east.awaitSent()
			west.awaitBacklog(40) // the subscription comes back before anything is acknowledged
			east.consume(18)
			awaitQuiet(east, west)
			if backlog := west.stats(ordersAPI).Subscriptions["billing"].MsgBacklog; backlog != 40 {
				t.Fatalf("%d of the 40 are left in west", backlog)
			}
			east.consume(42)
			west.awaitBacklog(0)
		})
	}
}

// A Pulsar, or an older Geminga, does not notice that this cluster is a new one.
func TestAnUpdateFromAnotherLogOnlyCreatesTheSubscription(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, _ := pair(t)
		east.must("PUT", "/clusters/old", `{}`)
		east.must("POST", "/tenants/acme", `{"allowedClusters":["east","west","old"]}`)
		last := east.publish("a", "b")
		east.must("POST", shopAPI+"/replication", `["east","old"]`)
		east.awaitReplicator(&region{name: "old"}, "exists", func(*topicstats.Replicator) bool { return true })
		old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
		at := ledger.Position{Ledger: ledger.ID(last.Ledger), Entry: ledger.EntryID(last.Entry)}
		for _, p := range []ledger.Position{at, replication.Seal(at, "an earlier log")} {
			update := replication.Marker{Type: replication.Update, Subscription: "billing", Position: p}
			old.write(check[[]byte](t)(update.Append(nil, "old", "east", time.Now())), true, "42:")
		}
		east.awaitBacklog(2)
		if got := east.consume(2); !slices.Equal(got, []string{"a", "b"}) {
			t.Fatalf("%q", got)
		}
	})
}

func TestAPositionIsCarriedOnlyOverTheLogThatItIsFrom(t *testing.T) {
	t.Parallel()
	for _, crash := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("crash=", crash), func(t *testing.T) {
			east := mesh(t, 1)[0]
			east.must("PUT", billing, "")
			old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
			old.send("7:0", 1000, "of the earlier log")
			old.send("3:0", 2000, "consumed")
			old.send("9:0", 2001, "waits")
			if crash {
				east.crash()
			}
			east.must("POST", billing+"/acknowledgeReplicated", `{"cluster":"old","ledgerId":8,"entryId":0}`)
			if got := east.consume(2); !slices.Equal(got, []string{"of the earlier log", "waits"}) {
				t.Fatalf("%q", got)
			}
		})
	}
}
