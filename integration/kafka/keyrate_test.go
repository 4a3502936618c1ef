package kafka

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

var (
	keyRecords = flag.Int("keyshared.records", 0, "records that each subscription of TestKeySharedRate reads; 0: skip it")
	keyRounds  = flag.Int("keyshared.rounds", 5, "of TestKeySharedRate")
	keyOther   = flag.String("keyshared.other", "", "directory with the daemons of another build, to measure in turn with -bin")
)

const keyRecordBytes = 128

type keyLoad struct {
	name            string
	keys, consumers int
	// run is the number of consecutive records with the same key. With single, each record is a batch.
	run    int
	single bool
}

var keyLoadTable = []keyLoad{
	{name: "mixed", keys: 1000, consumers: 3, run: 1},
	{name: "mixed-one-consumer", keys: 1000, consumers: 1, run: 1},
	{name: "one-key-a-batch", keys: 1000, consumers: 3, run: 100},
	{name: "one-record-a-batch", keys: 1000, consumers: 3, run: 1, single: true},
}

// TestKeySharedRate has Key_Shared subscriptions of Pulsar's Go client read backlogs of Kafka's batches of 100 records.
func TestKeySharedRate(t *testing.T) {
	if *keyRecords == 0 {
		t.Skip("needs -keyshared.records")
	}
	builds, sites := []string{*testkit.BinDir}, []*groupSite{}
	if *keyOther != "" {
		builds = append(builds, *keyOther)
	}
	for _, build := range builds {
		*testkit.BinDir = build
		s := standaloneForGroups(t)
		for _, load := range keyLoadTable {
			s.fillWithKeys(load)
		}
		sites = append(sites, s)
	}
	*testkit.BinDir = builds[0]
	fmt.Println("| load | round | build | records/s | server's CPU time for each |\n|---|--:|---|--:|--:|")
	for _, load := range keyLoadTable {
		for round := range *keyRounds {
			for i, s := range sites {
				rate, cpu := s.readByKey(load, fmt.Sprint("round-", round))
				fmt.Printf("| %s | %d | %s | %.0f | %v |\n", load.name, round+1, builds[i], rate, cpu)
			}
		}
	}
}

func (load keyLoad) records() (all, batch int) {
	if load.single {
		return *keyRecords / 10, 1
	}
	return *keyRecords, 100
}

// fillWithKeys uses many producers, because each waits for a sync after every batch.
func (s *groupSite) fillWithKeys(load keyLoad) {
	const producers = 32
	s.createWith(load.name)
	ctx, value := testkit.Deadline(s.t, 30*time.Minute), make([]byte, keyRecordBytes)
	all, batch := load.records()
	check := func(_ *kgo.Record, err error) {
		if err != nil {
			s.t.Error(err)
		}
	}
	var running sync.WaitGroup
	for n := range producers {
		cl := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
		running.Go(func() {
			defer cl.Close()
			for first := n * batch; first < all; first += producers * batch {
				for i := first; i < min(all, first+batch); i++ {
					cl.Produce(ctx, &kgo.Record{Topic: load.name, Key: fmt.Append(nil, "key-", i/load.run%load.keys), Value: value}, check)
				}
				check(nil, cl.Flush(ctx))
			}
		})
	}
	running.Wait()
}

// readByKey measures from the first tenth of the records on, so that the time to subscribe does not count.
func (s *groupSite) readByKey(load keyLoad, subscription string) (perSecond float64, cpuEach time.Duration) {
	ctx, done := context.WithCancel(testkit.Deadline(s.t, 10*time.Minute))
	defer done()
	client, pid := s.pulsarClient(), s.brokers[0].PID()
	defer client.Close()
	var consumers []pulsar.Consumer
	for range load.consumers {
		consumers = append(consumers, testkit.Must[pulsar.Consumer](s.t)(client.Subscribe(pulsar.ConsumerOptions{
			Topic: load.name, SubscriptionName: subscription, Type: pulsar.KeyShared,
			SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
		})))
	}
	all, _ := load.records()
	var read atomic.Int64
	var began, ended time.Time
	var before, after harness.Usage
	var running sync.WaitGroup
	for _, consumer := range consumers {
		running.Go(func() {
			defer consumer.Close()
			for m, err := consumer.Receive(ctx); err == nil; m, err = consumer.Receive(ctx) {
				_ = consumer.Ack(m) // without a response it cannot fail
				switch int(read.Add(1)) {
				case all / 10:
					began, before = time.Now(), testkit.Must[harness.Usage](s.t)(harness.UsageOf(pid))
				case all:
					ended, after = time.Now(), testkit.Must[harness.Usage](s.t)(harness.UsageOf(pid))
					done()
				}
			}
		})
	}
	running.Wait()
	if ended.IsZero() {
		s.t.Fatalf("%d of %d records have come", read.Load(), all)
	}
	counted := all - all/10
	return float64(counted) / ended.Sub(began).Seconds(), after.Minus(before).CPU / time.Duration(counted)
}
