package messaging

import (
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestTopicNames shares one cluster among the tests of what a name points to.
func TestTopicNames(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, harness.Options{
		Bookies: 1, Brokers: 2, BrokerSets: []string{"brokerDeleteInactiveTopicsEnabled=false"},
	})
	t.Run("partitions", func(t *testing.T) { partitionsLoseNothing(t, c) })
	t.Run("races", func(t *testing.T) { racesLoseNothing(t, c) })
	t.Run("paths", func(t *testing.T) { namesInPaths(t, c) })
	t.Run("watchers", func(t *testing.T) { watchersOnBothBrokers(t, c) })
}

// partitionsLoseNothing: whatever happens to a topic's partitions, a send fails or reaches the subscription.
func partitionsLoseNothing(t *testing.T, c *harness.Cluster) {
	var wg sync.WaitGroup // the cases mostly wait, so all run at once
	for name, run := range map[string]func(*audit){
		"an index at the count":             func(a *audit) { a.strayPartition(3, "-partition-3") },
		"an index above the count":          func(a *audit) { a.strayPartition(3, "-partition-7") },
		"a partition of a plain topic":      func(a *audit) { a.strayPartition(0, "-partition-0") },
		"remade with fewer":                 func(a *audit) { a.replaced(6, 2) },
		"partitioned in place of plain":     func(a *audit) { a.replaced(0, 3) },
		"plain in place of partitioned":     func(a *audit) { a.replaced(3, 0) },
		"deleted under a producer":          (*audit).deletedUnderProducer,
		"deleted under a consumer":          (*audit).deletedUnderConsumer,
		"a leftover with a higher index":    (*audit).leftover,
		"grown":                             (*audit).grown,
		"grown under a consumer":            (*audit).grownUnderConsumer,
		"grown without its first partition": (*audit).grownWithoutFirst,
		"the first partition deleted":       func(a *audit) { a.deletedAlone("-partition-0") },
		"the last partition deleted":        func(a *audit) { a.deletedAlone("-partition-2") },
		"a partition deleted and put back":  (*audit).putBack,
		"a deletion that a producer stops":  (*audit).deletionRefused,
	} {
		wg.Go(func() {
			t.Run(name, func(t *testing.T) {
				a := newAudit(t, c.URLs[0], c.Brokers...)
				run(a)
				a.check()
			})
		})
	}
	wg.Wait()
}

func (a *audit) strayPartition(partitions int, suffix string) {
	a.create(partitions)
	a.subscribe()
	a.try("PUT", suffix, "")
	a.try("PUT", suffix+"/subscription/other", "")
	if p, err := a.tryProducer(suffix); err == nil {
		a.trySend(p)
	}
}

func (a *audit) replaced(before, after int) {
	a.create(before)
	p := a.producer()
	a.beforeReconnects(func() {
		a.remove(before)
		a.create(after)
		a.subscribe()
	})
	a.trySend(p)
}

// deletedUnderProducer lets the producer reconnect while the deletion goes on. The next consumer makes a plain topic.
func (a *audit) deletedUnderProducer() {
	a.create(6)
	p := a.producer()
	a.remove(6)
	a.subscribe()
	a.trySend(p)
}

func (a *audit) deletedUnderConsumer() {
	a.create(6)
	testkit.Must[pulsar.Consumer](a.t)(a.client.Subscribe(pulsar.ConsumerOptions{
		Topic: a.topic, SubscriptionName: "other", MaxReconnectToBroker: new(uint(4)),
	}))
	p := a.producer()
	a.remove(6)
	a.create(2)
	a.subscribe()
	a.trySend(p)
}

func (a *audit) leftover() {
	p := testkit.Must[pulsar.Producer](a.t)(a.tryProducer("-partition-7"))
	if !a.try("PUT", "/partitions", "3") {
		a.create(8)
	}
	a.subscribe()
	a.trySend(p)
}

func (a *audit) grown() {
	a.create(1)
	a.subscribe()
	a.admin("POST", "/partitions", "3")
	a.admin("POST", "/partitions", "8")
}

func (a *audit) grownUnderConsumer() {
	a.create(2)
	defer a.consumer().Close()
	a.admin("POST", "/partitions", "8")
	a.mustSend(a.producer())
}

func (a *audit) grownWithoutFirst() {
	a.create(2)
	a.subscribe()
	a.try("DELETE", "-partition-0?force=true", "")
	a.admin("POST", "/partitions", "5")
}

func (a *audit) deletedAlone(suffix string) {
	a.create(3)
	a.subscribe()
	p := a.producer()
	a.try("DELETE", suffix+"?force=true", "")
	a.trySend(p)
}

func (a *audit) putBack() {
	a.create(3)
	a.subscribe()
	if a.try("DELETE", "-partition-1?force=true", "") {
		a.admin("PUT", "-partition-1", "")
	}
}

func (a *audit) deletionRefused() {
	a.create(4)
	a.subscribe()
	testkit.Must[pulsar.Producer](a.t)(a.tryProducer("-partition-2"))
	if a.try("DELETE", "/partitions", "") {
		a.t.Fatal("a topic with a producer was deleted without force")
	}
}

// TestPartitionsAfterNewStart: a producer outlives a broker's data, and the topic comes back with fewer partitions.
func TestPartitionsAfterNewStart(t *testing.T) {
	t.Parallel()
	broker, url := testkit.StartStandalone(t)
	a := newAudit(t, url, broker)
	a.create(6)
	p := a.producer()
	a.beforeReconnects(func() {
		broker.Kill()
		if err := os.RemoveAll(broker.Args[slices.Index(broker.Args, "--data")+1]); err != nil {
			t.Fatal(err)
		}
		testkit.Restart(a.ctx, t, broker)
		a.create(2)
		a.subscribe()
	})
	a.trySend(p)
	a.check()
}

// TestPartitionsInactive: a subscription with a backlog in one partition must not lose the idle ones.
func TestPartitionsInactive(t *testing.T) {
	t.Parallel()
	broker, url := testkit.StartStandalone(t, "brokerDeleteInactiveTopicsFrequencySeconds=1",
		"brokerDeleteInactiveTopicsMode=delete_when_subscriptions_caught_up",
		"defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0")
	a := newAudit(t, url, broker)
	a.create(3)
	consumer := a.consumer()
	p := testkit.Must[pulsar.Producer](t)(a.tryProducer("-partition-1"))
	a.mustSend(p)
	p.Close()
	consumer.Close()

	// The first of these topics may go in the same pass as the partitions. When the second is gone, that pass is over.
	for range 2 {
		later := newAudit(t, url, broker)
		later.subscribe()
		for len(later.topics()) > 0 {
			testkit.Wait(a.ctx, 100*time.Millisecond)
			if a.ctx.Err() != nil {
				t.Fatal("an inactive topic was not deleted")
			}
		}
	}
	a.check()
}
