// Package pulsar drives Geminga and Pulsar with pulsar-client-go.
package pulsar

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/prometheus/client_golang/prometheus"

	"geminga/integration/perf/check"
	"geminga/integration/perf/driver"
	"geminga/integration/perf/scenario"
)

var typeTable = map[string]pulsar.SubscriptionType{
	"Key_Shared": pulsar.KeyShared, "Shared": pulsar.Shared, "Failover": pulsar.Failover, "Exclusive": pulsar.Exclusive,
}

// Driver implements driver.Driver.
type Driver struct{}

// Fit accepts every scenario as it is.
func (Driver) Fit(*scenario.Scenario) (string, error) { return "", nil }

// Session implements driver.Driver.
func (Driver) Session(a driver.Address, s *scenario.Scenario) driver.Session {
	return &session{address: a, load: s, metrics: prometheus.NewRegistry()}
}

type session struct {
	address driver.Address
	load    *scenario.Scenario
	metrics *prometheus.Registry
	schema  pulsar.Schema
	topics  []string
	clients []pulsar.Client
	entries atomic.Int64
}

func (s *session) connect() (pulsar.Client, error) {
	var token pulsar.Authentication
	if s.address.TokenFile != "" {
		token = pulsar.NewAuthenticationTokenFromFile(s.address.TokenFile)
	}
	return pulsar.NewClient(pulsar.ClientOptions{
		TLSTrustCertsFilePath: s.address.TrustFile, Authentication: token,
		URL: s.address.URL, OperationTimeout: s.load.Timeout, Logger: log.DefaultNopLogger(), MetricsRegisterer: s.metrics,
		MemoryLimitBytes: -1, // the window is the limit
	})
}

func (s *session) Open(ctx context.Context) (version string, err error) {
	if version, err = s.version(ctx); err != nil {
		return "", err
	}
	if s.load.Schema {
		s.schema, err = pulsar.NewAvroSchemaWithValidation(check.AvroSchema(s.load.Size), nil)
		if err != nil {
			return "", err
		}
	}
	for range s.load.Clients() {
		c, err := s.connect()
		if err != nil {
			return "", err
		}
		s.clients = append(s.clients, c)
	}
	s.topics = driver.TopicNames(s.load.Topics)
	for i := range s.load.Subscriptions + len(s.load.Join) {
		c, err := s.subscribe(s.clients[0], i, 0)
		if err != nil {
			return "", err
		}
		c.Close()
	}
	return version, nil
}

type send struct {
	message pulsar.ProducerMessage
	done    func(pulsar.MessageID, *pulsar.ProducerMessage, error)
}

func (s *session) Producer(i int) (driver.Producer, error) {
	o := pulsar.ProducerOptions{
		Topic: s.topics[i%len(s.topics)], Schema: s.schema, DisableBatching: !s.load.Batching,
		MaxPendingMessages: s.load.Window/s.load.Producers + 1,
	}
	if s.load.Keys > 1 && s.load.Type == "Key_Shared" {
		o.BatcherBuilderType = pulsar.KeyBasedBatchBuilder // a broker routes a batch by its first key
	}
	p, err := s.clients[i%len(s.clients)].CreateProducer(o)
	if err != nil {
		return nil, err
	}
	return func(m *driver.Message) {
		n, ok := m.Native.(*send)
		if !ok {
			n = &send{done: func(id pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
				if err == nil && id.BatchIdx() <= 0 {
					s.entries.Add(1)
				}
				m.Done(err)
			}}
			m.Native = n
		}
		n.message = pulsar.ProducerMessage{Key: m.Key, Payload: m.Payload}
		p.SendAsync(context.Background(), &n.message, n.done)
	}, nil
}

func (s *session) subscribe(c pulsar.Client, subscription, i int) (pulsar.Consumer, error) {
	return c.Subscribe(pulsar.ConsumerOptions{
		Topics: append([]string{}, s.topics...), Schema: s.schema, Type: typeTable[s.load.Type],
		SubscriptionName: fmt.Sprint("application-", subscription), Name: fmt.Sprint("consumer-", i),
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest, ReceiverQueueSize: s.load.ReceiverQueue,
	})
}

func (s *session) Consumer(_ context.Context, subscription, i int, receive driver.Receiver) (func(), error) {
	client, err := s.connect()
	if err != nil {
		return nil, err
	}
	c, err := s.subscribe(client, subscription, i)
	if err != nil {
		client.Close()
		return nil, err
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case m := <-c.Chan():
				id := m.ID()
				receive(m.Payload(), uint64(id.LedgerID())<<32^uint64(id.EntryID()))
				_ = c.AckID(id) // if it is lost the message comes again, which the check sees
			case <-stop:
				return
			}
		}
	})
	return func() {
		close(stop)
		wg.Wait()
		c.Close()
		client.Close()
	}, nil
}

func (s *session) Entries() int64 { return s.entries.Load() }

func (s *session) Close(ctx context.Context) error {
	var wg sync.WaitGroup
	for _, c := range s.clients {
		wg.Go(c.Close)
	}
	wg.Wait()
	return s.removeTopics(ctx)
}
