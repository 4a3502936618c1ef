package kubernetes

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/backoff"
	plog "github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const (
	partitions   = 4 // as in values.yaml
	sendInterval = 20 * time.Millisecond
	// retryInterval replaces the clients' growing waits, which would double the pauses that are measured.
	retryInterval = 250 * time.Millisecond

	pulsarTopic, kafkaTopic = "of-pulsar", "of-kafka"
)

// stream is the numbered messages of one protocol. Message n goes to partition n % partitions.
type stream struct {
	mu          sync.Mutex
	sent, acked int
	consumed    map[string]bool
	pause       time.Duration // the longest wait for a receipt in this step
	failure     error
}

// publish calls send at a steady rate until ctx ends.
func (s *stream) publish(ctx context.Context, send func(n int, done func(error))) {
	for tick := time.Tick(sendInterval); ctx.Err() == nil; <-tick {
		s.mu.Lock()
		n, began := s.sent, time.Now()
		s.sent++
		s.mu.Unlock()
		send(n, func(err error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.acked++
			s.pause = max(s.pause, time.Since(began))
			if err != nil {
				s.failure = fmt.Errorf("message %d: %w", n, err)
			}
		})
	}
}

func (s *stream) consume(payload []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.consumed[string(payload)] = true
}

func (s *stream) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent
}

// await waits until the first n messages are consumed, and as many have a receipt.
func (s *stream) await(c *cluster, n int) {
	c.Helper()
	c.eventually(func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		c.check(s.failure)
		for i := range n {
			if i >= s.acked || !s.consumed[strconv.Itoa(i)] {
				return fmt.Errorf("waiting for message %d: %d sent, %d receipts, %d consumed", i, s.sent, s.acked, len(s.consumed))
			}
		}
		return nil
	})
}

func (s *stream) takePause() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	pause := s.pause
	s.pause = 0
	return pause
}

// load has a producer and a consumer of each protocol. The subscription and the group last through all steps.
type load struct{ pulsar, kafka stream }

func newLoad() *load {
	return &load{stream{consumed: map[string]bool{}}, stream{consumed: map[string]bool{}}}
}

// during runs a step under load, and then checks all messages that were ever sent.
func (l *load) during(c *cluster, step func()) {
	sending, stopSending := context.WithCancel(c.Context())
	defer stopSending()
	var senders sync.WaitGroup
	toPulsar, toKafka := l.connectPulsar(c), l.connectKafka(c)
	senders.Go(func() { l.pulsar.publish(sending, toPulsar) })
	senders.Go(func() { l.kafka.publish(sending, toKafka) })
	l.flows(c)
	l.pulsar.takePause()
	l.kafka.takePause()
	step()
	l.flows(c)
	stopSending()
	senders.Wait()
	l.pulsar.await(c, l.pulsar.count())
	l.kafka.await(c, l.kafka.count())
	c.checkStored(pulsarTopic, l.pulsar.count())
	c.checkStored(kafkaTopic, l.kafka.count())
}

// flows waits until new messages have passed through every partition.
func (l *load) flows(c *cluster) {
	c.Helper()
	ofPulsar, ofKafka := l.pulsar.count()+partitions, l.kafka.count()+partitions
	l.pulsar.await(c, ofPulsar)
	l.kafka.await(c, ofKafka)
}

type steadyBackoff struct{}

func (steadyBackoff) Next() time.Duration       { return retryInterval }
func (steadyBackoff) IsMaxBackoffReached() bool { return false }
func (steadyBackoff) Reset()                    {}

func (l *load) connectPulsar(c *cluster) (send func(int, func(error))) {
	client, err := pulsar.NewClient(pulsar.ClientOptions{
		URL: "pulsar+ssl://" + c.pulsarAddress, TLSTrustCertsFilePath: c.dir + "/clients/ca.pem", TLSValidateHostname: true,
		Authentication: pulsar.NewAuthenticationToken(c.token), Logger: plog.DefaultNopLogger(), ConnectionTimeout: 2 * time.Second,
	})
	c.check(err)
	c.Cleanup(client.Close)
	steady := func() backoff.Policy { return steadyBackoff{} }
	var consumer pulsar.Consumer
	c.eventually(func() error {
		consumer, err = client.Subscribe(pulsar.ConsumerOptions{
			Topic: pulsarTopic, SubscriptionName: "all", Type: pulsar.Shared, BackOffPolicyFunc: steady,
		})
		return err
	})
	var producer pulsar.Producer
	c.eventually(func() error {
		producer, err = client.CreateProducer(pulsar.ProducerOptions{
			Topic: pulsarTopic, SendTimeout: -1, DisableBatching: true, BackOffPolicyFunc: steady,
			MessageRouter: func(m *pulsar.ProducerMessage, _ pulsar.TopicMetadata) int {
				n, _ := strconv.Atoi(string(m.Payload))
				return n % partitions
			},
		})
		return err
	})
	ctx := c.Context()
	go func() {
		for m, err := consumer.Receive(ctx); err == nil; m, err = consumer.Receive(ctx) {
			l.pulsar.consume(m.Payload())
			consumer.Ack(m)
		}
	}()
	return func(n int, done func(error)) {
		message := &pulsar.ProducerMessage{Payload: []byte(strconv.Itoa(n))}
		producer.SendAsync(ctx, message, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) { done(err) })
	}
}

func (c *cluster) kafkaClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(c.kafkaAddress), kgo.DialTLSConfig(c.tls), kgo.SASL(plain.Auth{User: "admin", Pass: c.token}.AsMechanism()),
		kgo.DialTimeout(2*time.Second), kgo.MetadataMinAge(retryInterval), kgo.FetchMaxWait(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryInterval }))...)
	c.check(err)
	c.Cleanup(client.Close)
	return client
}

func (l *load) connectKafka(c *cluster) (send func(int, func(error))) {
	client := c.kafkaClient(kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup("all"), kgo.ConsumeTopics(kafkaTopic))
	ctx := c.Context()
	go func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { l.kafka.consume(r.Value) })
		}
	}()
	return func(n int, done func(error)) {
		record := &kgo.Record{Topic: kafkaTopic, Partition: int32(n % partitions), Value: []byte(strconv.Itoa(n))}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) { done(err) })
	}
}

// checkStored reads a topic from its beginning. It must hold each message once, in the order of its partition.
func (c *cluster) checkStored(topic string, count int) {
	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	client := c.kafkaClient(kgo.ConsumeTopics(topic))
	var read [partitions]int
	for left := count; left > 0; {
		for _, r := range client.PollFetches(ctx).Records() {
			if want := strconv.Itoa(read[r.Partition]*partitions + int(r.Partition)); string(r.Value) != want {
				c.Fatalf("%s, partition %d, offset %d: message %s in place of %s", topic, r.Partition, r.Offset, r.Value, want)
			}
			read[r.Partition]++
			left--
		}
		if ctx.Err() != nil {
			c.Fatalf("%s lacks %d of %d messages", topic, left, count)
		}
	}
}
