package install

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"
)

var (
	clientURL   = flag.String("url", "pulsar://localhost:6650", "TestClient's broker")
	clientTrust = flag.String("trust", "", "TestClient's CA")
	clientToken = flag.String("token", "", "TestClient's token")
	toConsume   = flag.String("consume", "", "TestClient expects this text on each topic")
	toPublish   = flag.String("publish", "", "TestClient then publishes this text to each topic")
)

// TestClient is the application that the other tests run in their containers. It has enough topics to reach every broker.
func TestClient(t *testing.T) {
	if *toConsume+*toPublish == "" {
		t.Skip("runs in a container")
	}
	options := pulsar.ClientOptions{
		URL: *clientURL, TLSTrustCertsFilePath: *clientTrust, TLSValidateHostname: true, OperationTimeout: time.Minute,
		Logger: plog.DefaultNopLogger(),
	}
	if *clientToken != "" {
		options.Authentication = pulsar.NewAuthenticationToken(*clientToken)
	}
	client, err := pulsar.NewClient(options)
	check(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for i := range 8 {
		topic := fmt.Sprint("orders-", i)
		consumer, err := client.Subscribe(pulsar.ConsumerOptions{Topic: topic, SubscriptionName: "s", AckWithResponse: true})
		check(t, err)
		if *toConsume != "" {
			message, err := consumer.Receive(ctx)
			check(t, err)
			if got := string(message.Payload()); got != *toConsume {
				t.Fatalf("%s has %q, want %q", topic, got, *toConsume)
			}
			check(t, consumer.Ack(message))
		}
		if *toPublish != "" {
			producer, err := client.CreateProducer(pulsar.ProducerOptions{Topic: topic})
			check(t, err)
			_, err = producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte(*toPublish)})
			check(t, err)
		}
	}
}
