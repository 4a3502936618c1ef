package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/workload"
)

const balanceTopics, balanceHot = 200, 5

// TestBalance: five of 200 topics carry 80 % of the messages. Three brokers share them, then four, then one leaves.
// Among four, one has two hot topics, so 1.28 of the mean is the least possible.
func TestBalance(t *testing.T) {
	if *testkit.BalancePhase == 0 {
		t.Skip("make campaign WHAT=balance")
	}
	ctx, coolDown := testkit.Deadline(t, 9**testkit.BalancePhase+5*time.Minute), *testkit.BalancePhase*2/5
	sets := []string{
		"brokerDeduplicationEnabled=true", "logFormat=json", "loadBalancerReportUpdateMinIntervalMillis=1000", "minUnloadMessage=10",
		"loadBalancerSheddingIntervalMinutes=0.03", fmt.Sprint("loadBalancerSheddingGracePeriodMinutes=", coolDown.Minutes()),
	}
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 3, BrokerSets: sets})
	testkit.AwaitBrokers(t, c)
	client := testkit.NewClient(t, c.URLs[0])
	logs, stop := publishSkewed(ctx, t, client)
	t.Logf("at first: %.3f of the mean", sharesOf(t, c.Brokers, logs))
	awaitEven(ctx, t, c.Brokers, logs)

	c.Brokers = append(c.Brokers, testkit.Must[*harness.Proc](t)(c.NewBroker(sets...)))
	testkit.Restart(ctx, t, c.Brokers[3])
	awaitEven(ctx, t, c.Brokers, logs)

	// The leader, unless it is the one that the client asks for lookups.
	leaver := max(1, slices.IndexFunc(c.Brokers, func(p *harness.Proc) bool {
		return testkit.MetricSum(t, p, "geminga_broker_load_leader") == 1
	}))
	owned := int(testkit.MetricSum(t, c.Brokers[leaver], "geminga_broker_bundle_count"))
	testkit.AllSucceed(t, c.Brokers[leaver].Term(time.Minute))
	awaitEven(ctx, t, slices.Delete(slices.Clone(c.Brokers), leaver, leaver+1), logs)
	// A reader of the Go client may skip a message when it reconnects, so nothing moves while the topics are read.
	for _, name := range []string{"loadBalancerSheddingEnabled", "loadBalancerAutoBundleSplitEnabled"} {
		testkit.MustAdmin(t, c.Brokers[0], "POST", "brokers/configuration/"+name+"/false", "")
	}
	testkit.Wait(ctx, 5*time.Second)
	stop()

	if events := checkCoolDowns(t, c, coolDown); events["bundle moved: shutdown"] < owned {
		t.Errorf("the broker that left had %d bundles", owned)
	}
	testkit.InParallel(t, len(logs), func(i int) error {
		seen, err := workload.ReadAll(ctx, client, logs[i].Topic)
		if err != nil || logs[i].Failed() > 0 {
			return errors.Join(err, fmt.Errorf("%d sends failed", logs[i].Failed()))
		}
		return logs[i].Check(seen, workload.Rules{Ordered: true})
	})
}

func publishSkewed(ctx context.Context, t *testing.T, client pulsar.Client) (logs []*workload.Log, stop func()) {
	logs, producers, base := make([]*workload.Log, balanceTopics), make([]pulsar.Producer, balanceTopics), testkit.TopicName(t)
	testkit.InParallel(t, balanceTopics, func(i int) (err error) {
		logs[i] = workload.NewLog(fmt.Sprint(base, "-", i), 1, 100)
		producers[i], err = client.CreateProducer(pulsar.ProducerOptions{Topic: logs[i].Topic, DisableBatching: true, SendTimeout: -1})
		return err
	})
	running, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for i, log := range logs {
		rate, every := *testkit.BalanceRate*0.2/(balanceTopics-balanceHot), time.Second
		if i < balanceHot {
			rate, every = *testkit.BalanceRate*0.8/balanceHot, 100*time.Millisecond
		}
		all.Go(func() { publishAtRate(ctx, running.Done(), log, producers[i], rate, every) })
	}
	stop = func() {
		cancel()
		all.Wait()
	}
	t.Cleanup(cancel)
	testkit.Wait(ctx, 3*time.Second)
	return logs, stop
}

// publishAtRate sends what is due at each tick and waits for its receipts, so it makes up for a pause.
func publishAtRate(
	ctx context.Context, stop <-chan struct{}, log *workload.Log, producer pulsar.Producer, rate float64, every time.Duration,
) {
	tick, began, sent := time.NewTicker(every), time.Now(), uint64(0)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		due := uint64(rate * time.Since(began).Seconds())
		log.Producers[0].Publish(ctx, producer, sent, due-sent)
		sent = due
	}
}

// sharesOf weighs the topics that are open on each broker by the client's count of receipts, and divides by the mean.
// It returns nil while a topic is on its way.
func sharesOf(t *testing.T, brokers []*harness.Proc, logs []*workload.Log) []float64 {
	shares, total, found := make([]float64, len(brokers)), 0.0, 0
	for i, p := range brokers {
		open := testkit.MustAdmin(t, p, "GET", "broker-stats/topics", "")
		for _, log := range logs {
			n := float64(log.Acked.Load())
			if strings.Contains(open, `"`+log.Topic+`"`) {
				shares[i], total, found = shares[i]+n, total+n, found+1
			}
		}
	}
	if found != len(logs) {
		return nil
	}
	for i := range shares {
		shares[i] *= float64(len(brokers)) / total
	}
	return shares
}

// awaitEven lets a phase pass, at the end of which the load must be even. A busy machine gets three times as long.
func awaitEven(ctx context.Context, t *testing.T, brokers []*harness.Proc, logs []*workload.Log) {
	t.Helper()
	var lastUneven time.Duration
	for began := time.Now(); ; testkit.Wait(ctx, 2*time.Second) {
		shares, took := sharesOf(t, brokers, logs), time.Since(began)
		even := shares != nil && slices.Max(shares) <= 1.3 && slices.Min(shares) >= 0.7
		switch {
		case even && took >= *testkit.BalancePhase:
			t.Logf("%d brokers: %.3f of the mean; last seen outside 0.7 to 1.3 after %v", len(brokers), shares,
				lastUneven.Round(time.Second))
			return
		case took > 3**testkit.BalancePhase:
			t.Fatalf("%d brokers: %.3f of the mean after %v", len(brokers), shares, took)
		case !even && shares != nil:
			lastUneven = took
		}
	}
}

// checkCoolDowns reads the brokers' logs: the balancer must move neither a bundle nor a part of it twice in the cool-down.
func checkCoolDowns(t *testing.T, c *harness.Cluster, coolDown time.Duration) (events map[string]int) {
	type move struct {
		Time                time.Time
		Took                time.Duration
		Msg, Bundle, Reason string
		low, high           string
	}
	var moves []move
	events = map[string]int{}
	for _, p := range c.Brokers {
		for line := range strings.Lines(string(testkit.Must[[]byte](t)(os.ReadFile(p.Log)))) {
			var m move
			if json.Unmarshal([]byte(line), &m) != nil || m.Bundle == "" || m.Reason == "" {
				continue
			}
			events[m.Msg+": "+m.Reason]++
			if m.Msg == "bundle moved" && m.Reason != "shutdown" {
				m.low, m.high, _ = strings.Cut(m.Bundle[strings.LastIndexByte(m.Bundle, '/')+1:], "_")
				moves = append(moves, m)
			}
		}
	}
	t.Logf("%v", events)
	if len(moves) == 0 {
		t.Error("no move is logged")
	}
	slices.SortFunc(moves, func(a, b move) int { return a.Time.Compare(b.Time) })
	for i, a := range moves {
		for _, b := range moves[i+1:] {
			if apart := b.Time.Sub(a.Time) + a.Took; a.low < b.high && b.low < a.high && apart < coolDown {
				t.Errorf("%s moved %v after %s", b.Bundle, apart, a.Bundle)
			}
		}
	}
	return events
}
