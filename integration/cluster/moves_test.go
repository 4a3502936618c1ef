package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/workload"
)

// TestMoves passes a topic from broker to broker under a producer and a consumer. Nothing is lost, stored or delivered twice or
// reordered, and the client follows without a lookup.
func TestMoves(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 2**testkit.MovesFor+3*time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 3, BrokerSets: []string{
		"brokerDeduplicationEnabled=true", "defaultNumberOfNamespaceBundles=1",
		"loadBalancerReportUpdateMinIntervalMillis=500",
	}})
	testkit.AwaitBrokers(t, c)
	client, log, seen := testkit.NewClient(t, c.URLs[0]), workload.NewLog(testkit.TopicName(t), 1, 100), workload.NewSeen()
	const receiverQueue = 1000 // the client can hold as many twice more: for Receive, and as acknowledgements to send
	consumer := testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
		Topic: log.Topic, SubscriptionName: "s", ReceiverQueueSize: receiverQueue,
	}))
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: log.Topic, DisableBatching: true, SendTimeout: -1,
	}))
	running, stop := context.WithCancel(ctx)
	defer stop()
	var publishing sync.WaitGroup
	publishing.Go(func() { publishAtRate(ctx, running.Done(), log, producer, *testkit.MovesRate, 10*time.Millisecond) })
	go func() { _ = workload.Drain(ctx, consumer, seen, 1<<62, time.Hour) }()
	lookups := func() (n float64) {
		for _, p := range c.Brokers {
			n += testkit.MetricSum(t, p, "pulsar_broker_request_topic_lookup_duration_seconds_count")
		}
		return n
	}

	owner, before := slices.Index(c.Brokers, testkit.Must[*harness.Proc](t)(c.OwnerOf(ctx, log.Topic))), lookups()
	var gaps, between, moves []time.Duration
	tick := time.NewTicker(*testkit.MovesEvery)
	defer tick.Stop()
	left := make([]time.Time, len(c.Brokers))
	for range max(1, *testkit.MovesFor / *testkit.MovesEvery) {
		<-tick.C
		between = append(between, log.Gap())
		from := c.Brokers[owner]
		next := (owner + 1) % len(c.Brokers)
		// A broker repeats its CLOSE to the Go client after 2 s. A client that is coming back just then makes a lookup.
		testkit.Wait(ctx, time.Until(left[next].Add(2500*time.Millisecond)))
		began := time.Now()
		testkit.MoveBundle(t, from, c.Brokers[next], "public/default/0x00000000_0xffffffff")
		moves = append(moves, time.Since(began))
		left[owner], owner = time.Now(), next
		awaitClients(ctx, t, c.Brokers[owner], log)
		gaps = append(gaps, log.Gap())
	}
	stop()
	publishing.Wait()
	if after := lookups(); before == 0 || after != before || log.Failed() > 0 {
		t.Errorf("%v lookups before the moves, %v after; %d sends failed", before, after, log.Failed())
	}
	testkit.Verify(ctx, t, client, log)
	received := func() error { return log.Check(seen, workload.Rules{Ordered: true, Duplicates: true}) }
	for end := time.Now().Add(time.Minute); received() != nil && time.Now().Before(end); {
		testkit.Wait(ctx, 100*time.Millisecond)
	}
	testkit.AllSucceed(t, received())
	// A broker gives up on a consumer that has been silent for half a second, as one on an overloaded machine can be. Each such move
	// may repeat what the consumer had. TestMoveWaitsForAcknowledgements of the balancer has the exact times.
	var stalled int64
	for i := range moves {
		if max(between[i], moves[i], gaps[i]) > 400*time.Millisecond {
			stalled++
		}
	}
	if again := int64(seen.Count()) - log.Acked.Load(); again > stalled*3*receiverQueue {
		t.Errorf("the consumer got %d of %d messages again, with %d slow moves", again, log.Acked.Load(), stalled)
	}
	at := func(all []time.Duration, percent int) time.Duration {
		return testkit.Round(slices.Sorted(slices.Values(all))[(len(all)*percent-1)/100])
	}
	t.Logf("%d moves; longest time without a receipt: p50 %v, p99 %v, max %v; between moves: p50 %v, p99 %v",
		len(gaps), at(gaps, 50), at(gaps, 99), at(gaps, 100), at(between, 50), at(between, 99))
	if *testkit.MovesAim > 0 && at(gaps, 99) > *testkit.MovesAim {
		t.Errorf("p99 is above %v", *testkit.MovesAim)
	}
	separatesHotTopic(ctx, t, c.Brokers[0], producer)
}

// separatesHotTopic adds idle topics to the bundle, splits it by traffic, and finds the busy topic alone in HOT.
func separatesHotTopic(ctx context.Context, t *testing.T, p *harness.Proc, producer pulsar.Producer) {
	for i := range 4 {
		testkit.MustAdmin(t, p, "PUT", "persistent/public/default/idle-"+strconv.Itoa(i), "")
	}
	for !slices.Equal(testkit.AdminList(t, p, "persistent/public/default?bundle=HOT"), []string{producer.Topic()}) {
		testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("traffic")}))
		for i := range 4 { // a split closes them
			testkit.MustAdmin(t, p, "GET", "persistent/public/default/idle-"+strconv.Itoa(i)+"/stats", "")
		}
		testkit.MustAdmin(t, p, "PUT", "namespaces/public/default/HOT/split?splitAlgorithmName=flow_or_qps_equally_divide", "")
		testkit.Wait(ctx, 100*time.Millisecond)
	}
}

// awaitClients waits until a broker has delivered a message, and the producer has had a receipt since.
func awaitClients(ctx context.Context, t *testing.T, p *harness.Proc, log *workload.Log) {
	for arrived := false; !arrived; {
		testkit.Wait(ctx, 50*time.Millisecond)
		testkit.AllSucceed(t, ctx.Err())
		var stats struct{ MsgInCounter, MsgOutCounter int }
		testkit.AllSucceed(t,
			json.Unmarshal([]byte(testkit.MustAdmin(t, p, "GET", strings.Replace(log.Topic, "://", "/", 1)+"/stats", "")), &stats))
		arrived = stats.MsgInCounter > 0 && stats.MsgOutCounter > 0
	}
	for acked := log.Acked.Load(); log.Acked.Load() <= acked+1; testkit.Wait(ctx, 5*time.Millisecond) {
		testkit.AllSucceed(t, ctx.Err())
	}
}
