package admin

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// governed is a topic in a namespace of its own, with a producer and a Shared consumer that are connected before any policy is
// set.
type governed struct {
	*testing.T
	brokers          []*harness.Proc
	client           pulsar.Client
	namespace, topic string // paths
	name             string
	producer         pulsar.Producer
	consumer         pulsar.Consumer
}

func TestPoliciesTakeEffect(t *testing.T) {
	c := testkit.StartCluster(t, harness.Options{Bookies: 1, Brokers: 2})
	for name, test := range map[string]func(*governed){
		"limits": (*governed).limits, "creation": (*governed).creation, "rates": (*governed).rates,
		"unacked": (*governed).unacked, "delays": (*governed).delays, "encryption": (*governed).encryption,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newGoverned(t, c))
		})
	}
}

func newGoverned(t *testing.T, c *harness.Cluster) *governed {
	ns := "public/" + path.Base(t.Name())
	g := &governed{T: t, brokers: c.Brokers, client: testkit.NewClient(t, c.ServiceURL()),
		namespace: "namespaces/" + ns + "/", topic: "persistent/" + ns + "/t/", name: "persistent://" + ns + "/t"}
	g.producer = testkit.Must[pulsar.Producer](t)(g.produce(""))
	g.consumer = testkit.Must[pulsar.Consumer](t)(g.subscribe("s", pulsar.Shared))
	return g
}

// set asks every broker, because a broker answers when the policy is in force on itself.
func (g *governed) set(path, value string) {
	g.Helper()
	for _, b := range g.brokers {
		testkit.MustAdmin(g.T, b, "POST", path, value)
	}
}

func (g *governed) produce(suffix string) (pulsar.Producer, error) {
	return g.client.CreateProducer(pulsar.ProducerOptions{Topic: g.name + suffix, DisableBatching: true})
}

func (g *governed) subscribe(name string, kind pulsar.SubscriptionType) (pulsar.Consumer, error) {
	return g.client.Subscribe(pulsar.ConsumerOptions{Topic: g.name, SubscriptionName: name, Type: kind})
}

func (g *governed) refused(code string) func(any, error) {
	return func(_ any, err error) {
		g.Helper()
		if !strings.Contains(fmt.Sprint(err), code) {
			g.Errorf("got %v, want %s", err, code)
		}
	}
}

func (g *governed) send(n int, delay time.Duration) {
	for range n {
		testkit.Must[pulsar.MessageID](g.T)(g.producer.Send(testkit.Deadline(g.T, time.Minute), &pulsar.ProducerMessage{
			Payload: []byte("x"), DeliverAfter: delay,
		}))
	}
}

func (g *governed) gets(n int) {
	g.Helper()
	for range n {
		testkit.Must[pulsar.Message](g.T)(g.consumer.Receive(testkit.Deadline(g.T, time.Minute)))
	}
}

func (g *governed) getsOnly(n int) {
	g.Helper()
	g.gets(n)
	g.refused("deadline")(g.consumer.Receive(testkit.Deadline(g.T, 300*time.Millisecond)))
}

func (g *governed) limits() {
	for _, l := range []struct {
		ofNamespace, ofTopic, code string
		connect                    func() (any, error)
	}{
		{"maxProducersPerTopic", "maxProducers", "ProducerBusy", func() (any, error) { return g.produce("") }},
		{"maxConsumersPerTopic", "maxConsumers", "ConsumerBusy", func() (any, error) { return g.subscribe("s", pulsar.Shared) }},
		{
			"maxConsumersPerSubscription", "maxConsumersPerSubscription", "ConsumerBusy", func() (any, error) {
				return g.subscribe("s", pulsar.Shared)
			},
		},
		{
			"maxSubscriptionsPerTopic", "maxSubscriptionsPerTopic", "NotAllowedError", func() (any, error) {
				return g.subscribe("more", pulsar.Shared)
			},
		},
	} {
		g.set(g.namespace+l.ofNamespace, "1")
		g.refused(l.code)(l.connect())
		g.set(g.topic+l.ofTopic, "0")
		testkit.Must[any](g.T)(l.connect())
	}
	g.set(g.namespace+"subscriptionTypesEnabled", `["Failover"]`)
	g.refused("NotAllowedError")(g.subscribe("typed", pulsar.Exclusive))
	testkit.Must[pulsar.Consumer](g.T)(g.subscribe("typed", pulsar.Failover))
}

func (g *governed) creation() {
	g.set(g.namespace+"autoSubscriptionCreation", `{"allowAutoSubscriptionCreation":false}`)
	g.refused("SubscriptionNotFound")(g.subscribe("new", pulsar.Shared))
	g.set(g.namespace+"autoTopicCreation", `{"allowAutoTopicCreation":false}`)
	g.refused("TopicNotFound")(g.produce("2"))
	g.set(g.namespace+"autoTopicCreation", `{"allowAutoTopicCreation":true,"topicType":"partitioned","defaultNumPartitions":3}`)
	if partitions, err := g.client.TopicPartitions(g.name + "2"); len(partitions) != 3 {
		g.Errorf("partitions %v, %v", partitions, err)
	}
	g.set(g.namespace+"maxTopicsPerNamespace", "6")
	g.refused("NotAllowedError")(g.produce("3"))
}

func (g *governed) rates() {
	for _, rate := range []string{g.namespace + "dispatchRate", g.topic + "subscriptionDispatchRate", g.topic + "s/dispatchRate"} {
		g.set(rate, `{"dispatchThrottlingRateInMsg":1,"ratePeriodInSecond":3600}`)
		g.send(10, 0)
		got := 0
		for quiet := testkit.Deadline(g.T, 500*time.Millisecond); quiet.Err() == nil; {
			if _, err := g.consumer.Receive(quiet); err == nil {
				got++
			}
		}
		if got > 2 {
			g.Errorf("%s: %d messages", rate, got)
		}
		testkit.MustAdmin(g.T, g.brokers[1], "DELETE", rate, "")
		g.gets(10 - got)
	}
	g.set(g.topic+"publishRate", `{"publishThrottlingRateInMsg":5}`)
	began := time.Now()
	g.send(12, 0)
	if time.Since(began) < time.Second {
		g.Errorf("12 messages passed a limit of 5 a second in %v", time.Since(began))
	}
	g.set(g.topic+"subscribeRate", `{"subscribeThrottlingRatePerConsumer":1,"ratePeriodInSecond":2}`)
	began = time.Now()
	for range 2 { // each client's first consumer has the same id
		testkit.Must[pulsar.Consumer](g.T)(testkit.NewClient(g.T, "http://"+g.brokers[0].HTTP).Subscribe(pulsar.ConsumerOptions{
			Topic: g.name, SubscriptionName: "s", Type: pulsar.Shared, Name: "same"}))
	}
	if time.Since(began) < 2*time.Second {
		g.Errorf("subscribed twice in %v", time.Since(began))
	}
}

func (g *governed) unacked() {
	g.set(g.namespace+"maxUnackedMessagesPerConsumer", "3")
	g.send(10, 0)
	g.getsOnly(3)
	g.set(g.namespace+"maxUnackedMessagesPerSubscription", "3") // looked at before each read, not for each message
	g.set(g.topic+"maxUnackedMessagesOnConsumer", "0")
	g.getsOnly(0)
	g.set(g.topic+"maxUnackedMessagesOnSubscription", "0")
	g.gets(7)
}

func (g *governed) delays() {
	g.set(g.namespace+"delayedDelivery", `{"active":false,"tickTime":1000}`)
	g.send(1, time.Hour)
	g.gets(1)
	g.set(g.topic+"delayedDelivery", `{"active":true,"tickTime":1000}`)
	g.send(1, time.Hour)
	g.getsOnly(0)
}

func (g *governed) encryption() {
	g.set(g.namespace+"encryptionRequired", "true")
	g.refused("Encryption is required")(g.produce(""))
}
