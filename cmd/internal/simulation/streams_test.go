//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/pulsarpb"
)

var (
	reachedNearby   = newPath("streams: a consumer reads from a broker that is not the owner")
	reachedOwner    = newPath("streams: a consumer with a rack reads from an owner in another zone")
	reachedLeftFast = newPath("streams: a producer closes without waiting for an answer")
)

// streams are producers and consumers that run all the time, as most applications do. The rule on progress applies to them.
type streams struct {
	*progress
	orders, events *stream

	producers, consumers sync.WaitGroup
	consuming            context.Context
	stopConsuming        context.CancelFunc
}

func newStreams(s *run) *streams {
	w := &streams{progress: &progress{actor: s.newActor("streams")}}
	w.consuming, w.stopConsuming = context.WithCancel(context.Background())
	w.orders = w.addStream(sure(naming.ParseTopicName("orders")), 3)
	w.events = w.addStream(sure(naming.ParseTopicName("events")), 2)
	defer w.begin("create the topics")()
	w.administer(func(ctx context.Context, c *adminclient.Client) error {
		_, err := c.CreateKafkaTopic(ctx, w.orders.Topic, nil)
		return err
	}, http.StatusConflict)
	// This one keeps a message only until its subscriptions have acknowledged it.
	w.administer(func(ctx context.Context, c *adminclient.Client) error { return c.CreateTopic(ctx, w.events.Topic) }, http.StatusConflict)
	for _, name := range []string{"failover", "shared"} {
		w.administer(func(ctx context.Context, c *adminclient.Client) error {
			return c.CreateSubscription(ctx, w.events.Name, name, adminclient.Earliest)
		}, http.StatusConflict)
	}
	return w
}

func (w *streams) work(ctx context.Context) {
	anyZone := func() *zone { return pick(w.actor, w.zones...) }
	for _, z := range w.zones {
		w.consumeByKafka(w.addConsumer("a Kafka consumer with a rack", w.orders, z), kgo.Rack(z.name))
	}
	w.consumeByKafka(w.addConsumer("a Kafka consumer", w.orders, anyZone()))
	member := w.addConsumer("a Kafka group", w.orders, anyZone())
	member.repeats, member.coordinated = true, true
	options := []kgo.Opt{kgo.ConsumerGroup("billing"), kgo.Rack(member.zone.name)}
	if w.oneIn(2) {
		options = append(options, kgo.ServerSideBalancer())
	}
	w.consumeByKafka(member, options...)
	w.consumeByPulsar(w.addConsumer("a Pulsar consumer", w.events, anyZone()), "failover", pulsarpb.CommandSubscribe_Failover)
	w.consumeByPulsar(w.addConsumer("a Pulsar consumer", w.events, anyZone()), "shared", pulsarpb.CommandSubscribe_Shared)

	for _, t := range w.streams {
		w.produceByKafka(ctx, w.addProducer("a Kafka producer", t, anyZone()))
		w.produceByPulsar(ctx, w.addProducer("a Pulsar producer", t, anyZone()))
	}
	w.producers.Go(func() { w.watchReplicas(ctx) })
	w.produceAndLeave(ctx, w.addProducer("a producer that does not wait", w.orders, anyZone()))
	for jobs.Pause(ctx, time.Second) == nil {
		w.checkProgress()
	}
}

func (w *streams) finish() {
	for done := inBackground(w.producers.Wait); !isClosed(done) || w.anybodyWaits(); time.Sleep(time.Second) {
		w.checkProgress()
	}
	w.stopConsuming()
	w.consumers.Wait()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// eachSend calls send for one partition after the other, every few seconds. It sends a burst as a fault begins,
// so that the fault meets messages at every stage of their way.
func (p *producer) eachSend(ctx context.Context, send func(*message)) {
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return
		case <-time.After(p.between(time.Second, 6*time.Second)):
			send(p.newMessage(i % p.stream.Partitions))
		case <-p.nextFault():
			for range p.random.IntN(12) {
				send(p.newMessage(p.random.IntN(p.stream.Partitions)))
				time.Sleep(p.between(0, 12*time.Millisecond))
			}
		}
	}
}

// payload is large enough for the journals to fill segments and take snapshots.
func (p *producer) payload(m *message) []byte {
	value := make([]byte, len(m.id)+1+pick(p.actor, 0, 100, 1000, 20_000))
	for i := range value {
		value[i] = byte(p.random.Uint32())
	}
	copy(value, m.id+" ")
	return value
}

func idOf(value []byte) string {
	id, _, _ := strings.Cut(string(value[:min(len(value), 64)]), " ")
	return id
}

func (w *streams) produceByKafka(ctx context.Context, p *producer) {
	p.idempotent = true
	c := p.kafka(kgo.DefaultProduceTopic(kafkaName(p.stream.Name)), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.producers.Go(func() {
		defer c.Close()
		p.eachSend(ctx, func(m *message) {
			c.Produce(context.Background(), &kgo.Record{Partition: int32(m.partition), Value: p.payload(m)}, func(r *kgo.Record, err error) {
				p.sent(m, r.Offset, err)
			})
		})
		p.must(c.Flush(context.Background()))
	})
}

func (w *streams) produceByPulsar(ctx context.Context, p *producer) {
	c := p.pulsar()
	w.producers.Go(func() {
		defer c.Close()
		var partitions []*client.Producer
		for _, name := range p.stream.Parts() {
			p.retry(func(ctx context.Context) error {
				made, err := c.NewProducer(ctx, client.ProducerOptions{Topic: name.String(), BatchMessages: pick(p.actor, 0, 10)})
				if err == nil {
					partitions = append(partitions, made)
				}
				return err
			})
		}
		p.eachSend(ctx, func(m *message) {
			done := func(_ client.MessageID, err error) { p.sent(m, -1, err) }
			if err := partitions[m.partition].SendAsync(context.Background(), &client.Outgoing{Payload: p.payload(m)}, done); err != nil {
				p.Fatalf("the producer has ended for good: %v", err)
			}
		})
		for _, made := range partitions {
			_ = made.Flush(context.Background()) // each send has its own result
		}
	})
}

// produceAndLeave is a short job with acks=0. Nobody tells it that its records are stored, but in a cluster without faults they are.
func (w *streams) produceAndLeave(ctx context.Context, p *producer) {
	p.unwatched = true
	w.producers.Go(func() {
		for jobs.Pause(ctx, p.between(10*time.Second, time.Minute)) == nil {
			began, app := time.Now(), p.newApplication(p.zone)
			c := app.kafka(kgo.DefaultProduceTopic(kafkaName(p.stream.Name)), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
			var messages []*message
			var records []*kgo.Record
			for partition := range p.stream.Partitions {
				m := p.newMessage(partition)
				messages, records = append(messages, m), append(records, &kgo.Record{Partition: int32(partition), Value: p.payload(m)})
			}
			limit, cancel := context.WithTimeout(ctx, 30*time.Second)
			err := c.ProduceSync(limit, records...).FirstErr()
			cancel()
			app.Kill()
			c.Close()
			time.Sleep(5 * time.Second)
			if err == nil && w.quietSince(began) && !w.movedSince(began) {
				p.reach(reachedLeftFast)
				for _, m := range messages {
					p.sent(m, -1, nil)
				}
			}
		}
	})
}

func (w *streams) consumeByKafka(k *consumer, options ...kgo.Opt) {
	hook := &fetchHook{consumer: k}
	hook.client = k.kafka(append(options, kgo.ConsumeTopics(kafkaName(k.stream.Name)), kgo.WithHooks(hook))...)
	w.consumers.Go(func() {
		defer hook.client.Close()
		for w.consuming.Err() == nil {
			fetches := hook.client.PollFetches(w.consuming)
			fetches.EachError(func(_ string, partition int32, err error) { k.note("partition %d: %v", partition, err) })
			fetches.EachRecord(func(r *kgo.Record) {
				k.received(idOf(r.Value), int(r.Partition), r.Offset)
				hook.compare(r.Partition)
			})
		}
	})
}

// fetchHook proves that consumers with a rack read nearby, and from the owner when they cannot.
type fetchHook struct {
	consumer *consumer
	client   *kgo.Client
	sources  sync.Map // by partition: the broker of its last batch
}

func (h *fetchHook) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, partition int32, _ kgo.FetchBatchMetrics) {
	h.sources.Store(partition, from)
}

func (h *fetchHook) compare(partition int32) {
	k := h.consumer
	source, _ := h.sources.Load(partition)
	from, ok := source.(kgo.BrokerMetadata)
	leader, _, err := h.client.PartitionLeader(kafkaName(k.stream.Name), partition)
	switch nearby := from.Host == k.zone.broker.host.IP(); {
	case !ok || err != nil || h.client.OptValue(kgo.Rack) == "":
	case nearby && from.NodeID != leader && k.calmFor() > quiet:
		k.reach(reachedNearby)
	case !nearby:
		k.reach(reachedOwner)
	}
}

func (w *streams) consumeByPulsar(k *consumer, subscription string, kind pulsarpb.CommandSubscribe_SubType) {
	k.repeats, k.unordered = true, kind == pulsarpb.CommandSubscribe_Shared
	c := k.pulsar()
	w.consumers.Go(func() {
		defer c.Close()
		var made *client.Consumer
		k.retry(func(ctx context.Context) (err error) {
			made, err = c.Subscribe(ctx, client.ConsumerOptions{
				Topics: []string{k.stream.Name.String()}, Subscription: subscription, Type: kind, StopAtDamage: true,
			})
			return err
		})
		for {
			m, err := made.Receive(w.consuming)
			if w.consuming.Err() != nil {
				return
			}
			if err != nil {
				k.Fatalf("%v", fmt.Errorf("the consumer has ended for good: %w", err))
			}
			k.received(idOf(m.Payload), int(m.ID.Partition), -1)
			made.Ack(m.ID)
		}
	})
}
