package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"
)

const (
	partitions    = 3
	orderInterval = 100 * time.Millisecond
	clickInterval = 20 * time.Millisecond
)

// shop has the producers and consumers of the demo.
type shop struct {
	ports   ports
	pulsar  pulsar.Client
	orders  *pulsar.AvroSchema
	clicks  *pulsar.AvroSchema
	workers []func(context.Context) error
	closers []func()
}

// openShop connects all clients. It also works on the data of an earlier run.
func openShop(ctx context.Context, p ports) (*shop, error) {
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: "pulsar://localhost:" + p.pulsar, Logger: log.DefaultNopLogger()})
	if err != nil {
		return nil, err
	}
	s := &shop{
		ports:   p,
		pulsar:  client,
		orders:  pulsar.NewAvroSchema(orderSchema, nil),
		clicks:  pulsar.NewAvroSchema(clickSchema, nil),
		closers: []func(){client.Close},
	}
	for _, step := range []func(context.Context) error{s.createTopics, s.addOrderProducer, s.addClickProducer, s.addConsumers} {
		if err := step(ctx); err != nil {
			s.close()
			return nil, fmt.Errorf("opening the shop: %w", err)
		}
	}
	return s, nil
}

// run returns when ctx ends or a client fails.
func (s *shop) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, work := range s.workers {
		group.Go(func() error { return work(ctx) })
	}
	return group.Wait()
}

func (s *shop) close() {
	for _, closeClient := range slices.Backward(s.closers) {
		closeClient()
	}
}

func (s *shop) kafkaClient(options ...kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers("localhost:"+s.ports.kafka))...)
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, client.Close)
	return client, nil
}

func (s *shop) createTopics(ctx context.Context) error {
	client, err := s.kafkaClient()
	if err != nil {
		return err
	}
	for _, topic := range []string{"orders", "clicks"} {
		_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("creating %s: %w", topic, err)
		}
	}
	return nil
}

func (s *shop) addOrderProducer(context.Context) error {
	producer, err := s.pulsar.CreateProducer(pulsar.ProducerOptions{Topic: "orders", Name: "checkout", Schema: s.orders})
	if err != nil {
		return err
	}
	s.closers = append(s.closers, producer.Close)
	s.every(orderInterval, func(ctx context.Context) error {
		o := randomOrder()
		_, err := producer.Send(ctx, &pulsar.ProducerMessage{Key: o.Customer, Value: o})
		return err
	})
	return nil
}

func (s *shop) addClickProducer(ctx context.Context) error {
	registry, err := sr.NewClient(sr.URLs("http://localhost:" + s.ports.registry))
	if err != nil {
		return err
	}
	registered, err := registry.CreateSchema(ctx, "clicks-value", sr.Schema{Schema: clickSchema})
	if err != nil {
		return err
	}
	var serde sr.Serde
	serde.Register(registered.ID, click{}, sr.EncodeFn(s.clicks.Encode))
	producer, err := s.kafkaClient(kgo.ClientID("website"), kgo.DefaultProduceTopic("clicks"))
	if err != nil {
		return err
	}
	s.every(clickInterval, func(ctx context.Context) error {
		c := randomClick()
		value, err := serde.Encode(c)
		if err != nil {
			return err
		}
		return producer.ProduceSync(ctx, &kgo.Record{Key: []byte(c.Customer), Value: value}).FirstErr()
	})
	return nil
}

// every adds a worker that sends at random times, on average once per interval.
func (s *shop) every(interval time.Duration, send func(context.Context) error) {
	s.workers = append(s.workers, func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(rand.N(2 * interval)):
			}
			if err := send(ctx); err != nil {
				return err
			}
		}
	})
}

func (s *shop) addConsumers(context.Context) error {
	billing := pulsar.ConsumerOptions{Topic: "orders", SubscriptionName: "billing", Type: pulsar.KeyShared, Schema: s.orders}
	analytics := pulsar.ConsumerOptions{Topic: "clicks", SubscriptionName: "analytics", Type: pulsar.Shared, Schema: s.clicks}
	return errors.Join(
		s.addPulsarConsumer(billing, "billing-1", &order{}),
		s.addPulsarConsumer(billing, "billing-2", &order{}),
		s.addPulsarConsumer(analytics, "analytics-1", &click{}),
		s.addKafkaConsumer("orders", "warehouse"),
		s.addKafkaConsumer("clicks", "recommendations"),
		s.addStuckSubscription(),
	)
}

// addPulsarConsumer adds a consumer that decodes each message into value.
func (s *shop) addPulsarConsumer(options pulsar.ConsumerOptions, name string, value any) error {
	options.Name = name
	consumer, err := s.pulsar.Subscribe(options)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, consumer.Close)
	s.workers = append(s.workers, func(ctx context.Context) error {
		for {
			message, err := consumer.Receive(ctx)
			if err != nil {
				return err
			}
			// A user may send anything to the topic. The shop says so, and goes on.
			if err := message.GetSchemaValue(value); err != nil {
				fmt.Printf("%s skips message %s, which it cannot decode: %v\n", name, message.ID(), err)
			}
			if err := consumer.Ack(message); err != nil {
				return err
			}
		}
	})
	return nil
}

func (s *shop) addKafkaConsumer(topic, group string) error {
	consumer, err := s.kafkaClient(kgo.ClientID(group+"-1"), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.AutoCommitInterval(time.Second))
	if err != nil {
		return err
	}
	s.workers = append(s.workers, func(ctx context.Context) error {
		// The client recovers from errors by itself, as after a user has unloaded the topic.
		for ctx.Err() == nil {
			consumer.PollFetches(ctx)
		}
		return nil
	})
	return nil
}

// addStuckSubscription leaves a subscription without consumers, as a service does that has crashed.
func (s *shop) addStuckSubscription() error {
	consumer, err := s.pulsar.Subscribe(pulsar.ConsumerOptions{
		Topic: "orders", SubscriptionName: "invoices", Type: pulsar.Shared, Schema: s.orders,
	})
	if err != nil {
		return err
	}
	consumer.Close()
	return nil
}
