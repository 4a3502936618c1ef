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

// sendFrame returns the receipt of the WebSocket producer.
func (b broker) sendFrame(topic, frame string) string {
	t, ctx := b.t, testkit.Deadline(b.t, time.Minute)
	socket, _, err := websocket.Dial(ctx, "ws://"+b.proc.HTTP+"/ws/v2/producer/persistent/public/default/"+topic, nil)
	testkit.AllSucceed(t, err)
	defer socket.CloseNow()
	testkit.AllSucceed(t, socket.Write(ctx, websocket.MessageText, []byte(frame)))
	_, receipt, err := socket.Read(ctx)
	testkit.AllSucceed(t, err)
	return string(receipt)
}

// sendInEveryWay sends four messages with the key.
func (b broker) sendInEveryWay(topic, key string) {
	t, path := b.t, "persistent/public/default/"+topic
	b.ok("produce", topic, "--key", key, "cli")
	b.ok("produce", topic, "--key", key, "cli without REST", "--service-url", b.url)
	message := fmt.Sprintf(`{"key":%s,"payload":"d2Vi"}`, testkit.Must[[]byte](t)(json.Marshal(key)))
	if status, answer := b.post("/topics/"+path, `{"payloadFormat":"base64","messages":[`+message+`]}`); status != http.StatusOK {
		t.Fatal(answer)
	}
	testkit.WantLine(t, b.sendFrame(topic, message), `"result":"ok"`)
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

func testPartitionsAndTombstones(t *testing.T, b broker) {
	b.ok("topics", "create", "graves", "--partitions", "3")
	b.prints("Sent 1 message to public/default/graves-partition-1.\n", "produce", "graves", "--partition", "1", "--key", "a",
		"--tombstone")
	b.run(0, "b=1\nc=\n", "produce", "graves", "--partition", "1", "-K", "=", "--tombstone")
	b.run(0, "d=\n", "produce", "graves", "--partition", "1", "-K", "=")
	var got []string
	for _, r := range b.records("graves", 4) {
		got = append(got, fmt.Sprintf("%d %s=%s %t", r.Partition, r.Key, r.Value, r.Value == nil))
	}
	if want := "1 a= true, 1 b=1 false, 1 c= true, 1 d= false"; strings.Join(got, ", ") != want {
		t.Errorf("Kafka's consumer has got %q, want %s", got, want)
	}
	testkit.WantLine(t, b.ok("tail", "graves", "-v"), `key "a" tombstone`)
	b.fails(3, "has 3 partitions, and none with the number 3", "produce", "graves", "--partition", "3", "m")
	b.fails(2, "a tombstone has no value", "produce", "graves", "--key", "a", "--tombstone", "m")
	b.fails(2, "a tombstone needs a key", "produce", "graves", "--tombstone")
}
