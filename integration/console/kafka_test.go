package console_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// The topics "views" and "clicks" have two partitions of ten records. Three groups stand at the offset 4 in all, and one has a
// member.
func TestKafka(t *testing.T) {
	needBrowser(t)
	t.Parallel()
	address, ctx := testkit.Must[string](t)(harness.FreeAddr()), testkit.Deadline(t, 5*time.Minute)
	broker, _ := testkit.StartStandalone(t, "kafkaListeners=PLAINTEXT://"+address, "kafkaGroupInitialRebalanceDelayMs=0")
	connect := func(options ...kgo.Opt) *kgo.Client {
		c := testkit.Must[*kgo.Client](t)(kgo.NewClient(append(options, kgo.SeedBrokers(address))...))
		t.Cleanup(c.Close)
		return c
	}
	client := connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin, odd := kadm.NewClient(client), markup+"/größe"
	var offsets kadm.Offsets
	var records []*kgo.Record
	for _, topic := range []string{"views", "clicks"} {
		testkit.Must[kadm.CreateTopicResponse](t)(admin.CreateTopic(ctx, 2, 1, nil, topic))
		for i := range int32(20) {
			offsets.AddOffset(topic, i/10, 4, -1)
			records = append(records, &kgo.Record{
				Topic: topic, Partition: i / 10, Value: fmt.Append(nil, "record ", i),
				Headers: []kgo.RecordHeader{{Key: "hop", Value: []byte("first")}, {Key: "hop", Value: []byte{0xff, 1}}},
			})
		}
	}
	testkit.AllSucceed(t, client.ProduceSync(ctx, records...).FirstErr())
	for _, group := range []string{"busy", "idle", odd} {
		testkit.AllSucceed(t, admin.CommitAllOffsets(ctx, group, offsets))
	}
	connect(kgo.ClientID("worker-1"), kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("clicks"), kgo.DisableAutoCommit())

	t.Log(runScript(t, "kafka.test.js", broker, facts{"odd": odd}))

	stored := testkit.Must[kadm.OffsetResponses](t)(admin.FetchOffsets(ctx, odd))
	var got []string
	for _, o := range stored.Sorted() {
		got = append(got, fmt.Sprint(o.Topic, "/", o.Partition, ":", o.At))
	}
	if want := "[clicks/0:4 clicks/1:1]"; fmt.Sprint(got) != want {
		t.Errorf("Kafka's tools see the offsets %v, want %s", got, want)
	}
	reader, sent := connect(kgo.ConsumeTopics("prices")), map[string]int32{}
	for len(sent) < 2 && ctx.Err() == nil {
		for _, r := range reader.PollFetches(ctx).Records() {
			sent[fmt.Sprintf("%s %t", r.Key, r.Value == nil)] = r.Partition
		}
	}
	if want := "map[ann false:2 bob true:4]"; fmt.Sprint(sent) != want {
		t.Errorf("Kafka's consumer has got %v, want %s", sent, want)
	}
}
