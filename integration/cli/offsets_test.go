package cli

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func testReadingFromAnOffset(t *testing.T, b broker) {
	c := b.kafkaClient(byHand())
	b.ok("topics", "create", "numbered", "--kafka", "--partitions", "2")
	fill(t, c, "numbered")
	b.run(0, numbers(20, 2519), "produce", "numbered", "--partition", "1") // batches of Pulsar's, and more than a page
	b.ok("topics", "unload", "numbered")
	b.prints(numbers(7, 9)+numbers(17, 2519), "tail", "numbered", "--offset", "7")
	b.prints(numbers(1244, 1245), "peek", "numbered", "--partition", "1", "--offset", "1234", "--count", "2")
	b.prints(numbers(3, 5), "consume", "numbered", "--partition", "0", "--offset", "3", "--count", "3")
	b.prints("9\n", "consume", "numbered-partition-0", "--offset", "9", "--drain")
	b.prints("", "tail", "numbered", "--offset", "2510")
	b.prints("0\n1\n", "tail", "numbered", "--partition", "0", "--since", "earliest", "--count", "2")
	b.fails(5, "only 1 of 2 messages came", "consume", "numbered", "--partition", "0", "--offset", "9", "--count", "2", "--idle",
		"300ms")
	b.fails(2, "--offset cannot be combined", "consume", "numbered", "s", "--offset", "0")
	b.prints("[]\n", "subscriptions", "list", "numbered", "-o", "json")

	following := b.start("consume", "numbered", "--partition", "0", "--offset", "11", "-o", "json")
	headers := []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}, {Key: "h", Value: []byte("2")}}
	testkit.AllSucceed(t, c.ProduceSync(t.Context(),
		&kgo.Record{Topic: "numbered", Value: []byte("early")},
		&kgo.Record{Topic: "numbered", Key: []byte{0xfe}, Value: []byte{0, 0xff}, Headers: headers},
		&kgo.Record{Topic: "numbered", Key: []byte{}, Value: []byte{}},
		&kgo.Record{Topic: "numbered", Key: []byte("gone")}).FirstErr())
	following.out.await(t, `"offset":13`)
	following.Process.Signal(os.Interrupt)
	following.ends(t, 130)
	want := strings.Join([]string{
		`…"offset":11,…"key":"/g==","keyEncoding":"base64",…` +
			`"headers":[{"key":"h","value":"/w==","encoding":"base64"},{"key":"h","value":"2"}],"encoding":"base64","value":"AP8="}`,
		`…"offset":12,…"key":"","encoding":"text","value":""}`, `…"offset":13,…"key":"gone","encoding":"null","value":null}`,
	}, "\n")
	if got := following.out.String(); !matches(want, got) {
		t.Errorf("it has printed\n%s\nwant\n%s", got, want)
	}

	var start kadm.Offsets
	start.AddOffset("numbered", 0, 5, -1)
	testkit.Must[kadm.DeleteRecordsResponses](t)(kadm.NewClient(c).DeleteRecords(t.Context(), start))
	out, warning := b.run(0, "", "tail", "numbered", "--partition", "0", "--offset", "2", "--count", "1", "-v")
	testkit.WantLine(t, warning+out, "partition 0 begins at the offset 5", "partition 0 offset 5\n5\n")

	b.ok("schemas", "add", "decoded", b.write("dish.avsc", dishSchema))
	b.ok("produce", "decoded", `{"name":"tea"}`, "{}")
	b.prints("{\"name\":\"café\"}\n", "tail", "decoded", "--partition", "0", "--offset", "1")
}

func testConfigs(t *testing.T, b broker) {
	admin := kadm.NewClient(b.kafkaClient())
	inKafka := func(topic, name string) string {
		for _, config := range testkit.Must[kadm.ResourceConfigs](t)(admin.DescribeTopicConfigs(t.Context(), topic))[0].Configs {
			if config.Key == name {
				return config.MaybeValue()
			}
		}
		return ""
	}
	b.ok("topics", "create", "tuned", "--partitions", "6", "--retention", "90s", "--config", "cleanup.policy=compact,delete")
	if policy, millis := inKafka("tuned", "cleanup.policy"), inKafka("tuned", "retention.ms"); policy != "compact,delete" ||
		millis != "90000" {
		t.Errorf("Kafka's clients see %s and %s", policy, millis)
	}
	b.ok("produce", "tuned", "--key", "ann", "m")
	b.prints("m\n", "tail", "tuned-partition-2")

	b.ok("configs", "set", "tuned", "retention.ms=120000", "max.message.bytes=1000")
	b.fails(2, "from 120000 to 60000, which can delete messages", "configs", "set", "tuned", "retention.ms=60000")
	b.fails(2, "must be a whole number", "configs", "set", "tuned", "max.message.bytes=2000", "segment.ms=soon")
	b.fails(2, `no config "retention"`, "configs", "set", "tuned", "retention=1")
	b.shows("CONFIG FROM VALUE\nretention.ms topic 120000\nmax.message.bytes topic 1000\nsegment.ms default 604800000",
		"configs", "list", "tuned", "retention.ms", "max.message.bytes", "segment.ms")
	b.ok("configs", "unset", "tuned", "cleanup.policy", "--yes")
	if policy := inKafka("tuned", "cleanup.policy"); policy != "delete" {
		t.Errorf("cleanup.policy is %s", policy)
	}

	b.fails(6, "--if-not-exists", "topics", "create", "tuned", "--kafka")
	b.ok("topics", "create", "tuned", "--retention", "1h", "--if-not-exists")
	b.fails(2, "must be a list of", "topics", "create", "untuned", "--config", "cleanup.policy=never")
	b.fails(3, "topics list", "configs", "list", "untuned")
	if millis := inKafka("tuned", "retention.ms"); millis != "120000" {
		t.Errorf("retention.ms is %s", millis)
	}
	b.ok("topics", "create", "untuned", "--partitions", "2")
	b.fails(2, "makes it a Kafka topic", "configs", "set", "untuned", "flush.ms=1")
}

func TestOffsetsOfATopicThatIsOlderThanTheListener(t *testing.T) {
	t.Parallel()
	b := broker{kafka: testkit.Must[string](t)(harness.FreeAddr())}
	b.proc, _ = testkit.StartStandalone(t)
	b.user = newUser(t, "GEMINGA_URL=http://"+b.proc.HTTP)
	b.run(0, numbers(1, 9), "produce", "old", "--batch", "3")
	testkit.AllSucceed(t, b.proc.Term(time.Minute))
	b.proc.Args = append(b.proc.Args, "--set", "kafkaListeners=PLAINTEXT://"+b.kafka)
	testkit.Restart(testkit.Deadline(t, time.Minute), t, b.proc)
	b.run(0, numbers(10, 15), "produce", "old", "--batch", "3")

	const notYet = "when the first of Kafka's clients uses it"
	b.fails(6, notYet, "topics", "offsets", "old")
	b.fails(6, notYet, "tail", "old", "--offset", "0")
	resp := testkit.Must[*http.Response](t)(http.Get("http://" + b.proc.HTTP +
		"/admin/geminga/v1/messages/persistent/public/default/old?from=offset:1"))
	resp.Body.Close()
	if resp.StatusCode != http.StatusConflict {
		t.Errorf("browsing from an offset: %s", resp.Status)
	}

	for i, r := range b.records("old", 15) {
		b.prints(numbers(i+1, 15), "tail", "old", "--offset", fmt.Sprint(r.Offset))
		testkit.WantLine(t, b.ok("tail", "old", "--offset", fmt.Sprint(r.Offset), "--count", "1", "-o", "json"),
			fmt.Sprintf(`"offset":%d`, r.Offset))
	}
}
