package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestClustersStayApart: brokers of two clusters whose gossipJoin names the members of both do not take each other for
// members. Each answers with itself for every topic, and serves. Only one is told its cluster's id; the other learns it.
func TestClustersStayApart(t *testing.T) {
	ctx := testkit.Deadline(t, time.Minute)
	one := testkit.StartCluster(t, harness.Options{Bookies: 1, ClusterID: "one"})
	two := testkit.StartCluster(t, harness.Options{Bookies: 1, ClusterID: "two"})
	start := func(c, other *harness.Cluster, sets ...string) *harness.Proc {
		// The strangers come first, so that they have had their turn once the broker knows its own bookie.
		join := "gossipJoin=" + strings.Join(slices.Concat(other.Gossip(), c.Gossip()), ",")
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(append(sets, join)...))
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		if err := p.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
		testkit.WaitLog(ctx, t, p, "member=bookie-1")
		return p
	}
	brokers := map[*harness.Proc]*harness.Cluster{start(one, two): one, start(two, one, "bookieClusterId=two"): two}
	for p, c := range brokers {
		for i := range 40 {
			topic := fmt.Sprintf("%s-%d", testkit.TopicName(t), i)
			if owner := ownerAfter(ctx, t, p, topic); owner != c.URLs[0] {
				t.Fatalf("%s names %s as the owner of %s", c.URLs[0], owner, topic)
			}
		}
		producer := testkit.Must[pulsar.Producer](t)(
			testkit.NewClient(t, c.URLs[0]).CreateProducer(pulsar.ProducerOptions{Topic: testkit.TopicName(t)}))
		if _, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("x")}); err != nil {
			t.Errorf("%s: %v", c.URLs[0], err)
		}
	}
}
