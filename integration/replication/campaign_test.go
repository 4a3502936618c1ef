package replication

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/wan"
	"geminga/integration/internal/workload"
)

// site is a cluster of a bookie and two brokers, each of which the other clusters reach through a link.
type site struct {
	*region
	cluster *harness.Cluster
	links   []*wan.Link
}

func startSite(t *testing.T, name string) *site {
	c := testkit.Must[*harness.Cluster](t)(harness.NewCluster(harness.Options{
		Bin: *testkit.BinDir, Dir: testkit.WorkDir(t), Bookies: 1, ClusterID: name,
	}))
	s := &site{cluster: c}
	var outside, web []string
	for i := range 2 {
		link := newLink(t, "")
		c.Brokers = append(c.Brokers,
			testkit.Must[*harness.Proc](t)(c.NewBroker("clusterName="+name, "advertisedListeners=wan:pulsar://"+link.Address,
				"brokerClosedTopicsSweepIntervalSeconds=5",
				// A reader of the Go client skips an entry when it reconnects, so no topic may move while checkCopies reads it.
				"loadBalancerSheddingEnabled=false", "loadBalancerAutoBundleSplitEnabled=false")))
		link.SetTarget(strings.TrimPrefix(c.URLs[i], "pulsar://"))
		s.links, outside, web = append(s.links, link), append(outside, link.Address), append(web, c.Brokers[i].HTTP)
	}
	t.Cleanup(func() {
		c.Kill()
		if t.Failed() {
			t.Log(c.Logs(20))
		}
		for _, p := range c.All() {
			testkit.CheckSound(t, p)
		}
	})
	testkit.AllSucceed(t, c.Start(testkit.Deadline(t, time.Minute)))
	s.region = &region{t: t, name: name, broker: c.Brokers[0], client: testkit.NewClient(t, c.ServiceURL()),
		record: fmt.Sprintf(`{"serviceUrl":"http://%s","brokerServiceUrl":"pulsar://%s","listenerName":"wan"}`, strings.Join(web, ","),
			strings.Join(outside, ","))}
	return s
}

// impair does one thing to a site, and returns what.
func (s *site) impair(ctx context.Context, topicName string) string {
	setLinks := func(state wan.State, roundTrip time.Duration) {
		for _, l := range s.links {
			l.Set(state)
			l.SetRoundTrip(roundTrip)
		}
	}
	restart := func(p *harness.Proc) {
		p.Kill()
		testkit.Wait(ctx, rand.N(3*time.Second))
		testkit.Restart(testkit.Deadline(s.t, 2*time.Minute), s.t, p)
	}
	fault := []string{
		"broker killed", "broker killed", "bookie killed", "topic unloaded", "link cut", "link held", "link delayed",
	}[rand.N(7)]
	switch fault {
	case "broker killed":
		restart(s.cluster.Brokers[rand.N(2)])
	case "bookie killed":
		restart(s.cluster.Bookies[0])
	case "topic unloaded":
		testkit.AdminCall(ctx, s.broker, "PUT", restPath(topicName)+"/unload", "")
	case "link cut":
		setLinks(wan.Cut, 0)
		testkit.Wait(ctx, rand.N(5*time.Second))
		setLinks(wan.Up, 0)
	case "link held":
		setLinks(wan.Held, 0)
		testkit.Wait(ctx, rand.N(3*time.Second))
		setLinks(wan.Cut, 0)
		setLinks(wan.Up, 0)
	default: // until the next fault of the link
		setLinks(wan.Up, 100*time.Millisecond)
	}
	return fault
}

// TestThreeClustersUnderFaults has producers in each of three clusters on topics with and without deduplication, and a consumer
// that keeps changing its cluster.
func TestThreeClustersUnderFaults(t *testing.T) {
	if *faultFor == 0 {
		t.Skip("needs -replication.for (make campaign WHAT=replication)")
	}
	sites := []*site{startSite(t, "east"), startSite(t, "west"), startSite(t, "north")}
	all := []*region{sites[0].region, sites[1].region, sites[2].region}
	introduce(all...)
	share("once", true, all...)
	share("plain", false, all...)
	logs := []*workload.Log{
		workload.NewLog("persistent://acme/once/a", 6, 200), workload.NewLog("persistent://acme/plain/b", 6, 200),
	}
	roaming := pulsar.ConsumerOptions{Topic: logs[0].Topic, SubscriptionName: "roaming", ReplicateSubscriptionState: true}
	for _, r := range all {
		r.receive(roaming, 0)
	}

	ctx, consumed := testkit.Deadline(t, *faultFor), workload.NewSeen()
	var load sync.WaitGroup
	for _, log := range logs {
		for i, p := range log.Producers {
			producer := all[i%3].producer(pulsar.ProducerOptions{Topic: log.Topic, DisableBatching: i < 3})
			load.Go(func() {
				for first := uint64(0); ctx.Err() == nil; first += 10 {
					p.Publish(t.Context(), producer, first, 10)
					testkit.Wait(ctx, 40*time.Millisecond)
				}
			})
		}
	}
	load.Go(func() {
		for turn := 0; ctx.Err() == nil; turn++ {
			consumeFor(t, all[turn%3], roaming, consumed, 15*time.Second)
		}
	})
	faults := map[string]int{}
	for ctx.Err() == nil {
		faults[sites[rand.N(3)].impair(ctx, logs[rand.N(2)].Topic)]++
		testkit.Wait(ctx, rand.N(4*time.Second))
	}
	load.Wait()
	t.Logf("faults: %v", faults)

	for _, log := range logs {
		awaitSent(log.Topic, all...)
		checkCopies(t, log, all)
	}
	for before := -1; before != consumed.Count(); {
		before = consumed.Count()
		consumeFor(t, all[0], roaming, consumed, 5*time.Second)
	}
	testkit.AllSucceed(t, logs[0].Check(consumed, workload.Rules{Duplicates: true}))
	t.Logf("the consumer that changes clusters has missed none of %d messages, and got %d again", logs[0].Acked.Load(),
		int64(consumed.Count())-logs[0].Acked.Load())
}

func consumeFor(t *testing.T, r *region, o pulsar.ConsumerOptions, seen *workload.Seen, d time.Duration) {
	ctx := testkit.Deadline(t, d)
	k, err := r.client.Subscribe(o)
	if err != nil {
		testkit.Wait(ctx, time.Second)
		return
	}
	defer k.Close()
	for {
		m, err := k.Receive(ctx)
		if err != nil {
			return
		}
		seen.Message(m)
		_ = k.Ack(m) // else it comes again
	}
}

// checkCopies demands that each cluster has exactly the messages of each other one, in the order that they have there. Without
// deduplication a producer may have stored one twice in its own cluster.
func checkCopies(t *testing.T, log *workload.Log, all []*region) {
	var first map[string][]string
	for _, r := range all {
		reader := testkit.Must[pulsar.Reader](t)(r.client.CreateReader(pulsar.ReaderOptions{
			Topic: log.Topic, StartMessageID: pulsar.EarliestMessageID(),
		}))
		seen, bySource := workload.NewSeen(), map[string][]string{}
		for ctx := testkit.Deadline(t, 10*time.Minute); reader.HasNext(); {
			m := testkit.Must[pulsar.Message](t)(reader.Next(ctx))
			seen.Message(m)
			source := cmp.Or(m.GetReplicatedFrom(), r.name)
			bySource[source] = append(bySource[source], string(m.Payload()[:16]))
		}
		reader.Close()
		if first == nil {
			first = bySource
		}
		if !maps.EqualFunc(first, bySource, slices.Equal) {
			t.Errorf("%s: %s and %s differ", log.Topic, all[0].name, r.name)
		}
		if err := log.Check(seen, workload.Rules{Ordered: true, Duplicates: strings.Contains(log.Topic, "/plain/")}); err != nil {
			t.Errorf("%s in %s: %v", log.Topic, r.name, err)
		}
		t.Logf("%s in %s: %d messages for %d receipts", log.Topic, r.name, seen.Count(), log.Acked.Load())
	}
}
