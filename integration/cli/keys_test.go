package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

func (b broker) kafkaClient(options ...kgo.Opt) *kgo.Client {
	c := testkit.Must[*kgo.Client](b.t)(kgo.NewClient(append(options, kgo.SeedBrokers(b.kafka))...))
	b.t.Cleanup(c.Close)
	return c
}

// records reads the first n of a topic as Kafka's consumers do.
func (b broker) records(topic string, n int) (all []*kgo.Record) {
	b.t.Helper()
	c, ctx := b.kafkaClient(kgo.ConsumeTopics(topic)), testkit.Deadline(b.t, time.Minute)
	defer c.Close()
	for len(all) < n {
		fetches := c.PollFetches(ctx)
		testkit.AllSucceed(b.t, fetches.Err())
		all = append(all, fetches.Records()...)
	}
	return all
}

func (b broker) post(path, body string) (status int, answer string) {
	resp := testkit.Must[*http.Response](b.t)(http.Post("http://"+b.proc.HTTP+path, "application/json", strings.NewReader(body)))
	defer resp.Body.Close()
	return resp.StatusCode, string(testkit.Must[[]byte](b.t)(io.ReadAll(resp.Body)))
}

// sendInEveryWay sends four messages with the key.
func (b broker) sendInEveryWay(topic, key string) {
	t, ctx, path := b.t, testkit.Deadline(b.t, time.Minute), "persistent/public/default/"+topic
	b.ok("produce", topic, "--key", key, "cli")
	b.ok("produce", topic, "--key", key, "cli without REST", "--service-url", b.url)
	message := fmt.Sprintf(`{"key":%s,"payload":"d2Vi"}`, testkit.Must[[]byte](t)(json.Marshal(key)))
	if status, answer := b.post("/topics/"+path, `{"payloadFormat":"base64","messages":[`+message+`]}`); status != http.StatusOK {
		t.Fatal(answer)
	}
	socket, _, err := websocket.Dial(ctx, "ws://"+b.proc.HTTP+"/ws/v2/producer/"+path, nil)
	testkit.AllSucceed(t, err)
	defer socket.CloseNow()
	testkit.AllSucceed(t, socket.Write(ctx, websocket.MessageText, []byte(message)))
	_, receipt, err := socket.Read(ctx)
	testkit.AllSucceed(t, err)
	testkit.WantLine(t, string(receipt), `"result":"ok"`)
}

func testKeysGoWhereKafkaPutsThem(t *testing.T, b broker) {
	c, ctx := b.kafkaClient(), t.Context()
	admin := kadm.NewClient(c)
	for _, topic := range []string{"keys-kafka", "keys-edited"} {
		testkit.Must[kadm.CreateTopicResponse](t)(admin.CreateTopic(ctx, 6, 1, nil, topic))
	}
	testkit.MustAdmin(t, b.proc, "DELETE", "persistent/public/default/keys-edited/inactiveTopicPolicies", "")
	b.ok("topics", "create", "keys-pulsar", "keys-configured", "--partitions", "6")
	for _, op := range []kadm.IncrementalOp{kadm.SetConfig, kadm.DeleteConfig} {
		change := []kadm.AlterConfig{{Op: op, Name: "flush.ms", Value: new("1")}}
		testkit.Must[kadm.AlterConfigsResponses](t)(admin.AlterTopicConfigs(ctx, change, "keys-configured"))
	}
	for topic, want := range map[string]int32{"keys-kafka": 2, "keys-edited": 2, "keys-configured": 2, "keys-pulsar": 5} {
		b.sendInEveryWay(topic, "ann")
		for _, r := range b.records(topic, 4) {
			if r.Partition != want {
				t.Errorf("on %s, %s has sent ann to partition %d, want %d", topic, r.Value, r.Partition, want)
			}
		}
	}

	testkit.Must[kadm.CreateTopicResponse](t)(admin.CreateTopic(ctx, 7, 1, nil, "keys-odd"))
	keys, partitionOf := []string{"", "Zoë 日本", "\xff\x00\xfe", "\x00\x00\x00\x80"}, map[string]int32{}
	for _, key := range keys {
		r := &kgo.Record{Topic: "keys-odd", Key: []byte(key)}
		testkit.AllSucceed(t, c.ProduceSync(ctx, r).FirstErr())
		partitionOf[key] = r.Partition
		b.run(0, key+"=v\n", "produce", "keys-odd", "--raw", "-K", "=")
	}
	for _, r := range b.records("keys-odd", 2*len(keys)) {
		if want := partitionOf[string(r.Key)]; r.Partition != want {
			t.Errorf("the key %q is in the partitions %d and %d", r.Key, want, r.Partition)
		}
	}
}
