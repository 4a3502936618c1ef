package console_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

const (
	orders   = "persistent://acme/shop/orders"
	payments = "persistent://acme/shop/payments"
	markup   = `<img src=x onerror=alert(1)>"'&amp; %41+#?<script>`

	orderFields = `{"name":"id","type":"long"},{"name":"item","type":"string"},{"name":"quantity","type":"int"},{"name":"price","type":"double"}`
	firstOrder  = `{"type":"record","name":"Order","fields":[` + orderFields + `]}`
	secondOrder = `{"type":"record","name":"Order","fields":[` + orderFields +
		`,{"name":"express","type":"boolean","default":false}]}`
)

// shop is a cluster of two brokers with something for every page to show.
type shop struct {
	cluster *harness.Cluster
	client  pulsar.Client
}

func openShop(t *testing.T, bookies int) *shop {
	t.Helper()
	c := testkit.StartCluster(t, harness.Options{Bookies: bookies})
	var kafka string
	for range 2 {
		kafka = testkit.Must[string](t)(harness.FreeAddr())
		broker := testkit.Must[*harness.Proc](t)(c.NewBroker("kafkaListeners=PLAINTEXT://"+kafka,
			fmt.Sprint("transactionCoordinatorEnabled=", *screenshots != "")))
		c.Brokers = append(c.Brokers, broker)
		testkit.Restart(testkit.Deadline(t, time.Minute), t, broker)
	}
	testkit.AwaitBrokers(t, c)
	s := &shop{c, testkit.NewClient(t, c.URLs[0])}

	for _, call := range [][3]string{
		{"PUT", "tenants/acme", `{"adminRoles":["ops"],"allowedClusters":["standalone"]}`},
		{"PUT", "namespaces/acme/shop", ""},
		{"POST", "namespaces/acme/shop/retention", `{"retentionTimeInMinutes":4320,"retentionSizeInMB":-1}`},
		{"PUT", "persistent/acme/shop/orders/partitions", "4"},
		{"POST", "persistent/acme/shop/orders/messageTTL?messageTTL=86400", ""},
		{"PUT", "persistent/acme/shop/payments/subscription/billing", ""},
	} {
		testkit.MustAdmin(t, c.Brokers[0], call[0], call[1], call[2])
	}
	s.send(t, s.producer(t, orders, pulsar.NewAvroSchema(firstOrder, nil)), 1, func(int) *pulsar.ProducerMessage {
		return &pulsar.ProducerMessage{
			Key: "first", Value: map[string]any{"id": int64(math.MaxInt64), "item": "telescope", "quantity": 1, "price": 499.5},
		}
	})
	s.send(t, s.producer(t, orders, pulsar.NewAvroSchema(secondOrder, nil)), 8, order)
	s.send(t, s.producer(t, payments, nil), 120, payment)
	s.consumer(t, payments, "fraud-check", pulsar.Shared) // which acknowledges nothing
	s.startKafkaGroup(t, kafka)
	if *screenshots == "" {
		s.addOddities(t)
	} else {
		s.addWest(t)
		s.leaveTransactionOpen(t, kafka)
	}
	return s
}

func order(i int) *pulsar.ProducerMessage {
	items := []string{"eyepiece", "star atlas", "tripod", "solar filter", "binoculars", "red torch"}
	return &pulsar.ProducerMessage{
		Key: fmt.Sprint("customer-", 100+i*37%900), Properties: map[string]string{"region": "eu-west"},
		Value: map[string]any{
			"id": int64(10_000 + i), "item": items[i*7%len(items)], "quantity": 1 + i%3,
			"price": float64(12+i*13%90) + 0.5, "express": i%4 == 0,
		},
	}
}

func payment(i int) *pulsar.ProducerMessage {
	return &pulsar.ProducerMessage{
		Key: fmt.Sprint("card-", i%10), Payload: fmt.Appendf(nil, `{"payment":"p-%03d","cents":%d}`, i, 990+i*130%9000),
	}
}

// addOddities makes a topic whose name, subscription, producer and message are markup, with a payload that is no text.
func (s *shop) addOddities(t *testing.T) {
	const topic = "persistent://acme/shop/" + markup
	s.consumer(t, topic, markup+"/b", pulsar.Exclusive)
	p := testkit.Must[pulsar.Producer](t)(s.client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic, Name: markup, DisableBatching: true,
	}))
	s.send(t, p, 2, func(i int) *pulsar.ProducerMessage {
		if i == 0 {
			return &pulsar.ProducerMessage{Payload: []byte{0xff, 0xfe, 0, 'A'}}
		}
		return &pulsar.ProducerMessage{Key: markup, Payload: []byte(markup), Properties: map[string]string{markup: markup}}
	})
}

// addWest replicates the namespace to a second cluster.
func (s *shop) addWest(t *testing.T) {
	west, url := testkit.StartStandalone(t, "clusterName=west", "advertisedAddress=127.0.0.1")
	testkit.MustAdmin(t, west, "PUT", "tenants/acme", `{"allowedClusters":["west"]}`)
	testkit.MustAdmin(t, west, "PUT", "namespaces/acme/shop", "")
	here := s.cluster.Brokers[0]
	testkit.MustAdmin(t, here, "PUT", "clusters/west",
		fmt.Sprintf(`{"serviceUrl":"http://%s","brokerServiceUrl":%q}`, west.HTTP, url))
	testkit.MustAdmin(t, here, "POST", "tenants/acme", `{"adminRoles":["ops"],"allowedClusters":["standalone","west"]}`)
	testkit.MustAdmin(t, here, "POST", "namespaces/acme/shop/replication", `["standalone","west"]`)
}

func (s *shop) leaveTransactionOpen(t *testing.T, kafka string) {
	producer := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(kafka), kgo.AllowAutoTopicCreation(),
		kgo.TransactionalID("nightly-export"),
		kgo.TransactionTimeout(10*time.Minute)))
	t.Cleanup(producer.Close)
	testkit.AllSucceed(t, producer.BeginTransaction(),
		producer.ProduceSync(testkit.Deadline(t, time.Minute), &kgo.Record{Topic: "exports"}).FirstErr())
}

// startKafkaGroup leaves the group "analytics" 30 records behind on the topic "clicks", with a member that commits nothing.
func (s *shop) startKafkaGroup(t *testing.T, address string) {
	ctx := testkit.Deadline(t, time.Minute)
	client := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("clicks")))
	defer client.Close()
	admin := kadm.NewClient(client)
	testkit.Must[kadm.CreateTopicResponse](t)(admin.CreateTopic(ctx, 1, 1, nil, "clicks"))
	var records []*kgo.Record
	for i := range 40 {
		records = append(records, kgo.StringRecord(fmt.Sprint("click ", i)))
	}
	var offsets kadm.Offsets
	offsets.AddOffset("clicks", 0, 10, -1)
	testkit.AllSucceed(t, client.ProduceSync(ctx, records...).FirstErr(), admin.CommitAllOffsets(ctx, "analytics", offsets))
	if *screenshots != "" {
		testkit.AllSucceed(t, admin.CommitAllOffsets(ctx, "audit", offsets))
	}
	member := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID("analytics-1"),
		kgo.ConsumerGroup("analytics"),
		kgo.ConsumeTopics("clicks"), kgo.DisableAutoCommit()))
	t.Cleanup(member.Close)
}

func (s *shop) producer(t *testing.T, topic string, schema pulsar.Schema) pulsar.Producer {
	// This client names the version of its schema only in batches.
	return testkit.Must[pulsar.Producer](t)(s.client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic, Schema: schema, DisableBatching: schema == nil,
	}))
}

func (s *shop) consumer(t *testing.T, topic, subscription string, kind pulsar.SubscriptionType) pulsar.Consumer {
	c := testkit.Must[pulsar.Consumer](t)(s.client.Subscribe(pulsar.ConsumerOptions{
		Topic: topic, SubscriptionName: subscription, Name: subscription + "-1", Type: kind,
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
	}))
	t.Cleanup(c.Close)
	return c
}

func (s *shop) send(t *testing.T, p pulsar.Producer, n int, message func(int) *pulsar.ProducerMessage) {
	t.Cleanup(p.Close)
	for i := range n {
		p.SendAsync(t.Context(), message(i), func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	testkit.AllSucceed(t, p.FlushWithCtx(testkit.Deadline(t, time.Minute)))
}

// trade keeps some topics busy until the test ends.
func (s *shop) trade(t *testing.T) {
	testkit.MustAdmin(t, s.cluster.Brokers[0], "PUT", "namespaces/acme/fleet", "")
	testkit.MustAdmin(t, s.cluster.Brokers[0], "PUT", "persistent/acme/fleet/positions/partitions", "8")
	for _, f := range []struct {
		topic, subscription string
		rate                float64
		schema              pulsar.Schema
		message             func(int) *pulsar.ProducerMessage
	}{
		{orders, "warehouse", 420, pulsar.NewAvroSchema(secondOrder, nil), order},
		{payments, "ledger", 90, nil, payment},
		{"persistent://acme/fleet/positions", "map", 900, nil, payment},
		{"persistent://acme/fleet/engine-alerts", "pager", 12, nil, payment},
		{"persistent://acme/shop/inventory", "search-index", 160, nil, payment},
	} {
		keepBusy(t, s.producer(t, f.topic, f.schema), s.consumer(t, f.topic, f.subscription, pulsar.KeyShared), wave(f.rate), f.message)
	}
}

// wave is a rate that rises and falls around its mean.
func wave(mean float64) func(seconds float64) float64 {
	phase := rand.Float64()
	return func(seconds float64) float64 {
		return mean * (1 + 0.3*math.Sin(seconds/9+phase) + 0.12*math.Sin(seconds/2.3+5*phase))
	}
}

// keepBusy sends at a rate, and acknowledges all that comes, until the test ends.
func keepBusy(
	t *testing.T, p pulsar.Producer, c pulsar.Consumer, rate func(seconds float64) float64,
	message func(int) *pulsar.ProducerMessage,
) {
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() {
		stop()
		running.Wait()
		p.Close()
	})
	running.Go(func() {
		for m, err := c.Receive(ctx); err == nil; m, err = c.Receive(ctx) {
			c.Ack(m)
		}
	})
	running.Go(func() {
		began, last, due := time.Now(), time.Now(), 0.0
		for sent := 0; ctx.Err() == nil; testkit.Wait(ctx, 20*time.Millisecond) {
			due += rate(time.Since(began).Seconds()) * time.Since(last).Seconds()
			for last = time.Now(); float64(sent) < due && ctx.Err() == nil; sent++ {
				p.SendAsync(ctx, message(sent), func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
			}
		}
	})
}
