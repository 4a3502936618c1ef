package kafka

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func TestGrowAndDeleteATopicOfTwoBrokers(t *testing.T) {
	t.Parallel()
	const partitions, path = 16, "persistent/public/default/t"
	ctx, c := testkit.Deadline(t, time.Minute), testkit.StartCluster(t, harness.Options{Bookies: 1})
	var seeds []string
	for i := range 2 {
		seeds = append(seeds, testkit.Must[string](t)(harness.FreeAddr()))
		c.Brokers = append(c.Brokers, testkit.Must[*harness.Proc](t)(c.NewBroker("kafkaListeners=PLAINTEXT://"+seeds[i])))
		testkit.Restart(ctx, t, c.Brokers[i])
	}
	testkit.AwaitBrokers(t, c)
	client := testkit.Must[*kgo.Client](t)(kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumeTopics("t"), kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.UnknownTopicRetries(1)))
	defer client.Close()
	admin := kadm.NewClient(client)
	testkit.Must[kadm.CreateTopicResponse](t)(admin.CreateTopic(ctx, 2, 3, map[string]*string{"retention.ms": new("90000")}, "t"))
	testkit.AllSucceed(t, testkit.Must[kadm.CreatePartitionsResponses](t)(admin.UpdatePartitions(ctx, partitions, "t")).Error())
	for _, b := range c.Brokers {
		testkit.WantLine(t, testkit.MustAdmin(t, b, "GET", path+"/retention", ""), `"retentionTimeInMinutes":2,`)
	}
	for p := range int32(partitions) {
		testkit.AwaitTrue(t, fmt.Sprint("a record in partition ", p), func() bool {
			client.ForceMetadataRefresh()
			return client.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p}).FirstErr() == nil
		})
	}
	for read := 0; read < partitions; read += client.PollFetches(ctx).NumRecords() {
		testkit.AllSucceed(t, ctx.Err())
	}
	for id, dirs := range testkit.Must[kadm.DescribedAllLogDirs](t)(admin.DescribeAllLogDirs(ctx, nil)) {
		if dirs.Size() == 0 {
			t.Fatalf("broker %d has no partition", id)
		}
	}

	testkit.Must[kadm.DeleteTopicResponse](t)(admin.DeleteTopic(ctx, "t"))
	// Produce names the topic by its id and Metadata by its name, and either may be the client's last try.
	err := client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr()
	if !errors.Is(err, kerr.UnknownTopicID) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("produce to the deleted topic: %v", err)
	}
	for _, b := range c.Brokers {
		for _, list := range []string{"persistent/public/default", "persistent/public/default/partitioned"} {
			if left := testkit.AdminList(t, b, list); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		}
		if status, body := testkit.AdminCall(ctx, b, "GET", path+"/retention", ""); status != 404 || strings.Contains(body, "Minutes") {
			t.Errorf("its policies: %d %s", status, body)
		}
	}
}
