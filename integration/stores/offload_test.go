package stores

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/remote/adminclient"
)

type sizes struct{ StorageSize, StoreOnlySize int64 }

func sizesOf(ctx context.Context, broker *harness.Proc, path string) (s sizes) {
	_, body := testkit.AdminCall(ctx, broker, "GET", "persistent/public/default/"+path, "")
	_ = json.Unmarshal([]byte(body), &s) // the caller asks again
	return s
}

func withKafka(t *testing.T, sets []string) (seed string, _ []string) {
	seed = testkit.Must[string](t)(harness.FreeAddr())
	return seed, append(sets, "kafkaListeners=PLAINTEXT://"+seed)
}

func kafkaClient(t *testing.T, seed string, options ...kgo.Opt) *kgo.Client {
	client := testkit.Must[*kgo.Client](t)(kgo.NewClient(append(options, kgo.SeedBrokers(seed), kgo.MetadataMinAge(50*time.Millisecond))...))
	t.Cleanup(client.Close)
	return client
}

func TestOffloadingUnderKillsAndMoves(t *testing.T) {
	const topic = "persistent://public/default/history"
	ctx, s := testkit.Deadline(t, 15*time.Minute), newStore(t)
	s.addProxy(t)
	c := testkit.StartCluster(t, harness.Options{Bookies: 3})
	var seed string
	for range 2 {
		var sets []string
		seed, sets = withKafka(t, append(s.settings(100), "brokerDeduplicationEnabled=true"))
		c.Brokers = append(c.Brokers, testkit.Must[*harness.Proc](t)(c.NewBroker(sets...)))
		testkit.Restart(ctx, t, c.Brokers[len(c.Brokers)-1])
	}
	testkit.AwaitBrokers(t, c)
	client, broker := testkit.NewClient(t, c.ServiceURL()), c.Brokers[0]
	stream := testkit.StartStream(ctx, t, client, topic, false)
	s.losesAnswers.Store(true)
	for range testkit.Sizes(1, 10) {
		stream.Progress(ctx, t, 1000, "before a move")
		testkit.AdminCall(ctx, broker, "PUT", "namespaces/public/default/unload", "")
		stream.Progress(ctx, t, 1000, "before a kill")
		owner := testkit.Must[*harness.Proc](t)(c.OwnerOf(ctx, topic))
		owner.Kill()
		testkit.Restart(ctx, t, owner)
	}
	stream.Progress(ctx, t, 1000, "after the last kill")
	stream.Stop()
	testkit.Verify(ctx, t, client, stream.Log)
	s.losesAnswers.Store(false)
	testkit.MustAdmin(t, broker, "PUT", "persistent/public/default/history/unload", "")
	for got := (sizes{}); got.StoreOnlySize == 0 || got.StoreOnlySize < got.StorageSize; testkit.Wait(ctx, 100*time.Millisecond) {
		testkit.AllSucceed(t, ctx.Err())
		testkit.AdminCall(ctx, broker, "GET", "persistent/public/default/history/offload", "") // which opens the topic
		got = sizesOf(ctx, broker, "history/stats")
	}

	job := func(kind, backup, only string) adminclient.BackupResult {
		request := adminclient.BackupRequest{Kind: kind, Backup: backup, Only: only}
		return testkit.Must[adminclient.BackupResult](t)(testkit.BackupJob(ctx, broker, request))
	}
	prune := func() []objectstore.Object {
		job("prune", "", "")
		return testkit.Must[[]objectstore.Object](t)(s.open(t).List(ctx, "ledgers/"))
	}
	ledgers := map[string]bool{}
	for _, o := range prune() {
		id := strings.Split(o.Key, "/")[2]
		if ledgers[id] {
			t.Errorf("%s is a second object of its ledger", o.Key)
		}
		ledgers[id] = true
	}
	testkit.Verify(ctx, t, client, stream.Log)
	consumer := kafkaClient(t, seed, kgo.ConsumeTopics("history"))
	for next := int64(0); next < stream.Log.Acked.Load(); {
		fetches := consumer.PollFetches(ctx)
		testkit.AllSucceed(t, fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset != next {
				t.Fatalf("Kafka's consumer gets offset %d in the place of %d", r.Offset, next)
			}
			next++
		}
	}
	consumer.Close()
	backup := job("backup", "", "").Backup.ID
	testkit.MustAdmin(t, broker, "DELETE", "persistent/public/default/history?force=true", "")
	prune()
	job("verify", backup, "")
	job("restore", backup, topic)
	job("prune", backup, "")
	testkit.Verify(ctx, t, client, stream.Log)
	testkit.MustAdmin(t, broker, "DELETE", "persistent/public/default/history?force=true", "")
	if left := prune(); len(left) > 0 {
		t.Errorf("%d objects of %d ledgers are left, such as %v", len(left), len(ledgers), left[0])
	}
}
