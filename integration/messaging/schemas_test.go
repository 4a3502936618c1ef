package messaging

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func userSchema(moreFields string) string {
	return `{"type":"record","name":"User","fields":[{"name":"name","type":"string"}` + moreFields + `]}`
}

// TestSchemasSurviveAKill: after all processes were killed, both brokers serve the versions, old messages are decoded
// by theirs, and an incompatible change is refused until the topic is deleted.
func TestSchemasSurviveAKill(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 3*time.Minute)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 2})
	const topic, path = "users", "/admin/v2/schemas/public/default/users/schema"
	first, second := userSchema(""), userSchema(`,{"name":"age","type":"int","default":0}`)
	incompatible := userSchema(`,{"name":"city","type":"string"}`)
	type user struct {
		Name string `avro:"name"`
		Age  int    `avro:"age"`
		City string `avro:"city"`
	}
	client := testkit.NewClient(t, c.ServiceURL())
	send := func(definition string, u user) (pulsar.MessageID, error) {
		p, err := client.CreateProducer(pulsar.ProducerOptions{Topic: topic, Schema: pulsar.NewAvroSchema(definition, nil)})
		if err != nil {
			return nil, err
		}
		defer p.Close()
		return p.Send(ctx, &pulsar.ProducerMessage{Value: u})
	}
	subscribe := func(definition string) pulsar.Consumer {
		return testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
			Topic: topic, SubscriptionName: "s", Schema: pulsar.NewAvroSchema(definition, nil),
		}))
	}
	bothSay := func(path string, want int, words string) {
		t.Helper()
		for _, b := range c.Brokers {
			if code, body := testkit.Ask(ctx, t, "GET", b.HTTP, path); code != want || !strings.Contains(body, words) {
				t.Fatalf("%s, GET %s: %d %s, want %d %s", b.Name, path, code, body, want, words)
			}
		}
	}
	sent, users := testkit.Must[pulsar.MessageID](t), []user{{Name: "a"}, {Name: "b", Age: 7}, {Name: "c"}}
	subscribe(first).Close()
	sent(send(first, users[0]))
	sent(send(second, users[1]))

	c.Kill()
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	client = testkit.NewClient(t, c.ServiceURL())
	sent(send(first, users[2]))
	bothSay(path, http.StatusOK, `"version":1`)
	bothSay(path+"/0", http.StatusOK, `"version":0`)
	consumer := subscribe(second)
	for i, want := range users {
		m := testkit.Must[pulsar.Message](t)(consumer.Receive(ctx))
		var got user
		if err := m.GetSchemaValue(&got); err != nil || got != want || m.SchemaVersion()[7] != byte(i%2) {
			t.Fatalf("got %v of version %x, %v; want %v", got, m.SchemaVersion(), err, want)
		}
	}
	consumer.Close()
	if _, err := send(incompatible, user{}); err == nil || !strings.Contains(err.Error(), `field "city"`) {
		t.Fatalf("an incompatible schema: %v", err)
	}

	if code, body := testkit.Ask(ctx, t, "DELETE", c.Brokers[0].HTTP,
		"/admin/v2/persistent/public/default/users?force=true"); code != http.StatusNoContent {
		t.Fatal(code, body)
	}
	bothSay(path, http.StatusNotFound, "")
	sent(send(incompatible, user{}))
	bothSay(path+"/0", http.StatusOK, "city")
}
