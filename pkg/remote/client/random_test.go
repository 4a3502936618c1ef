package client_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "geminga/pkg/remote/client" // see export_test.go
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/seeds"
	"geminga/rpc/pulsarpb"
)

var runs = flag.Uint64("client.seeds", 20, "runs of TestRandomFaultsLoseAndStallNothing")

// Sizes jump, the queue is tiny, connections are cut and topics unloaded. Every message must come, a reader's once and in order.
func TestRandomFaultsLoseAndStallNothing(t *testing.T) {
	for seed := range seeds.Share(*runs) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			onStage(t, func(g *stage) { g.runRandom(seed) }, func(o *brokertest.Options) {
				o.Topic.Dedup.Enabled, o.Ledger.RetentionTime, o.Ledger.RetentionBytes = true, time.Hour, 1<<30
			})
		})
	}
}

func (g *stage) runRandom(seed uint64) {
	const n = 300
	rnd, kind, reader := rand.New(rand.NewPCG(seed, 0)), pulsarpb.CommandSubscribe_SubType(seed%5), seed%5 == 4
	partitions, queue := 1+rnd.IntN(4), 1+rnd.IntN(200)
	g.ok(g.broker.Catalog.CreatePartitions(g.ctx, name("t"), partitions))
	var k *Consumer
	if reader {
		k = must(g.NewReader(g.ctx, ReaderOptions{Topics: []string{"t"}, QueueSize: queue, QueueBytes: 16 << 10}))
	} else {
		k = must(g.Subscribe(g.ctx, ConsumerOptions{
			Topics: []string{"t"}, Subscription: "s", Type: kind, QueueSize: queue, QueueBytes: 16 << 10,
		}))
	}
	p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", BatchMessages: 3 * rnd.IntN(3), SendTimeout: -1}))
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() {
		rnd := rand.New(rand.NewPCG(seed, 1))
		for i := range n {
			m := &Outgoing{Key: fmt.Sprint(i), Payload: make([]byte, []int{1, 20 << 10}[i/40%2])}
			if err := p.SendAsync(g.ctx, m, func(MessageID, error) {}); err != nil {
				g.Error(err)
			}
			time.Sleep(time.Duration(rnd.IntN(2)) * time.Millisecond)
		}
	})
	done, next := map[string]bool{}, map[string]int64{}
	for len(done) < n {
		ctx, cancel := context.WithTimeout(g.ctx, time.Minute)
		m, err := k.Receive(ctx)
		cancel()
		if err != nil {
			g.Fatalf("%v after %d messages: %v", kind, len(done), err)
		}
		if reader && m.SequenceID != next[m.ID.Topic] {
			g.Fatalf("message %d of %s instead of %d", m.SequenceID, m.ID.Topic, next[m.ID.Topic])
		}
		next[m.ID.Topic]++
		switch fault := rnd.IntN(100); {
		case fault == 0:
			g.cut(false)
		case fault == 1:
			_ = g.broker.Topics.Admin.Unload(g.ctx, name(m.ID.Topic))
		case fault < 6 && !reader:
			k.Redeliver(m.ID)
			continue
		case fault < 20:
			time.Sleep(30 * time.Millisecond)
			synctest.Wait()
		}
		done[m.Key] = true
		k.Ack(m.ID)
	}
	for rest := g.drain(k); len(rest) > 0; rest = g.drain(k) { // their acknowledgements were lost
		for _, m := range rest {
			k.Ack(m.ID)
		}
	}
	for i := range partitions {
		if backlog := g.backlog(name("t").WithPartition(i).String()); backlog != 0 && !reader {
			g.Errorf("%v: a backlog of %d", kind, backlog)
		}
	}
}
