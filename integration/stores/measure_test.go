package stores

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/jobs"
)

var (
	historyMB = flag.Int("history.mb", 0, "MiB that TestReadingHistory reads; 0 skips it")
	restoreMB = flag.Int("restore.mb", 0, "MiB that TestTimeOfARestore restores; 0 skips it")
)

// recordBytes makes each record an entry of its own.
const recordBytes = 128 << 10

// fill writes a topic, and waits until only the store has it.
func fill(ctx context.Context, t *testing.T, broker *harness.Proc, seed string, partitions, megabytes int) {
	testkit.MustAdmin(t, broker, "PUT", "persistent/public/default/history/partitions", fmt.Sprint(partitions))
	client := kafkaClient(t, seed, kgo.ProducerBatchMaxBytes(recordBytes+1024), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(256), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	value := make([]byte, recordBytes)
	_, _ = rand.Read(value)
	var first kgo.FirstErrPromise
	for range megabytes << 20 / recordBytes {
		client.Produce(ctx, &kgo.Record{Topic: "history", Value: value}, first.Promise())
	}
	testkit.AllSucceed(t, first.Err())
	client.Close()
	testkit.MustAdmin(t, broker, "PUT", "namespaces/public/default/unload", "")
	for got := (sizes{}); got.StoreOnlySize == 0 || got.StoreOnlySize < got.StorageSize; testkit.Wait(ctx, 500*time.Millisecond) {
		testkit.AllSucceed(t, ctx.Err())
		for i := range partitions {
			testkit.AdminCall(ctx, broker, "GET", fmt.Sprint("persistent/public/default/history-partition-", i, "/offload"), "")
		}
		got = sizesOf(ctx, broker, "history/partitioned-stats")
	}
}

// bareRate reads all objects whole, so many at a time, and discards them.
func bareRate(ctx context.Context, t *testing.T, objects objectstore.Store, atOnce int) float64 {
	all, began := testkit.Must[[]objectstore.Object](t)(objects.List(ctx, "ledgers/")), time.Now()
	jobs.Some(len(all), atOnce, func(i int) {
		body, err := objects.Get(ctx, all[i].Key, 0, 0)
		if err == nil {
			defer body.Close()
			_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{body}, make([]byte, 1<<20))
		}
		if err != nil {
			t.Error(err)
		}
	})
	return float64(*historyMB) / time.Since(began).Seconds()
}

// tailDuring returns the 99th percentile of the time from sending a message to receiving it, at up to 200 a second.
func tailDuring(ctx context.Context, t *testing.T, url string, meanwhile func()) time.Duration {
	client := testkit.NewClient(t, url)
	defer client.Close()
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "tail", DisableBatching: true}))
	reader := testkit.Must[pulsar.Reader](t)(client.CreateReader(pulsar.ReaderOptions{Topic: "tail", StartMessageID: pulsar.LatestMessageID()}))
	running, stop := context.WithCancel(ctx)
	var took []time.Duration
	var tail sync.WaitGroup
	tail.Go(func() {
		for ; running.Err() == nil; testkit.Wait(running, 5*time.Millisecond) {
			began := time.Now()
			_, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: make([]byte, 100)})
			if err == nil {
				_, err = reader.Next(ctx)
			}
			if err != nil {
				t.Error(err)
			}
			took = append(took, time.Since(began))
		}
	})
	meanwhile()
	stop()
	tail.Wait()
	slices.Sort(took)
	return took[len(took)*99/100].Round(100 * time.Microsecond)
}

func readByKafka(ctx context.Context, t *testing.T, seed, _ string) {
	consumer := kafkaClient(t, seed, kgo.ConsumeTopics("history"), kgo.FetchMaxPartitionBytes(8<<20))
	defer consumer.Close()
	for left := *historyMB << 20 / recordBytes; left > 0; {
		fetches := consumer.PollFetches(ctx)
		testkit.AllSucceed(t, fetches.Err())
		left -= fetches.NumRecords()
	}
}

func readByPulsar(ctx context.Context, t *testing.T, _, url string) {
	client := testkit.NewClient(t, url)
	defer client.Close()
	reader := testkit.Must[pulsar.Reader](t)(client.CreateReader(pulsar.ReaderOptions{
		Topic: "history-partition-0", StartMessageID: pulsar.EarliestMessageID(), ReceiverQueueSize: 100,
	}))
	for range *historyMB << 20 / recordBytes {
		testkit.Must[pulsar.Message](t)(reader.Next(ctx))
	}
}

func peakMemory(t *testing.T, p *harness.Proc) string {
	status := testkit.Must[[]byte](t)(os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID())))
	return string(regexp.MustCompile(`VmHWM:\s*(.*)`).FindSubmatch(status)[1])
}

func TestReadingHistory(t *testing.T) {
	if *historyMB == 0 {
		t.Skip("needs -history.mb")
	}
	for _, delay := range []time.Duration{0, 100 * time.Millisecond} {
		t.Run(fmt.Sprint(delay, " to the first byte"), func(t *testing.T) { readHistory(t, delay) })
	}
}

func readHistory(t *testing.T, delay time.Duration) {
	ctx, s := testkit.Deadline(t, 20*time.Minute), newStore(t)
	if delay > 0 {
		s.addProxy(t)
	}
	seed, sets := withKafka(t, s.settings(2048))
	broker, url := testkit.StartStandalone(t, append(sets, "pprofEnabled=true")...)
	perGiB := func() float64 {
		return testkit.MetricSum(t, broker, "geminga_store_requests_total") * 1024 / float64(*historyMB)
	}
	fill(ctx, t, broker, seed, 1, *historyMB)
	t.Logf("offloading: %.0f requests per GiB", perGiB())
	s.delay.Store(int64(delay))
	t.Logf("the tail's p99 alone: %v", tailDuring(ctx, t, url, func() { testkit.Wait(ctx, 5*time.Second) }))
	for _, atOnce := range []int{1, 8} {
		var rate float64
		p99 := tailDuring(ctx, t, url, func() { rate = bareRate(ctx, t, s.open(t), atOnce) })
		t.Logf("the bare store, %d objects at a time: %.0f MiB/s; the tail's p99: %v", atOnce, rate, p99)
	}
	for protocol, read := range map[string]func(context.Context, *testing.T, string, string){"Kafka": readByKafka, "Pulsar": readByPulsar} {
		testkit.AllSucceed(t, broker.Term(time.Minute))
		testkit.Restart(ctx, t, broker)
		var took time.Duration
		before := testkit.Must[harness.Usage](t)(harness.UsageOf(broker.PID()))
		p99 := tailDuring(ctx, t, url, func() {
			began := time.Now()
			read(ctx, t, seed, url)
			took = time.Since(began)
		})
		used := testkit.Must[harness.Usage](t)(harness.UsageOf(broker.PID())).Minus(before)
		t.Logf("one reader of %s's: %.0f MiB/s; the tail's p99: %v; %.0f requests per GiB; the broker: %v of CPU time, at most %s",
			protocol, float64(*historyMB)/took.Seconds(), p99, perGiB(), used.CPU, peakMemory(t, broker))
	}
}

func TestTimeOfARestore(t *testing.T) {
	if *restoreMB == 0 {
		t.Skip("needs -restore.mb")
	}
	for _, entries := range []int{80, 8} {
		t.Run(fmt.Sprint(*restoreMB<<20/recordBytes/entries, " ledgers"), func(t *testing.T) { timeRestore(t, entries) })
	}
}

func timeRestore(t *testing.T, entriesPerLedger int) {
	const partitions = 16
	ctx, s := testkit.Deadline(t, 30*time.Minute), newStore(t)
	seed, sets := withKafka(t, s.settings(entriesPerLedger))
	source, _ := testkit.StartStandalone(t, sets...)
	fill(ctx, t, source, seed, partitions, *restoreMB)
	began := time.Now()
	taken := testkit.Must[adminclient.BackupResult](t)(testkit.BackupJob(ctx, source, adminclient.BackupRequest{Kind: "backup"})).Backup
	t.Logf("the backup of %d MiB that are offloaded takes %v", taken.Bytes>>20, testkit.Round(time.Since(began)))
	source.Kill()

	seed, sets = withKafka(t, s.settings(entriesPerLedger))
	broker, _ := testkit.StartStandalone(t, sets...)
	began = time.Now()
	testkit.Must[adminclient.BackupResult](t)(testkit.BackupJob(ctx, broker, adminclient.BackupRequest{Kind: "restore", Backup: taken.ID}))
	restored, client := time.Since(began), kafkaClient(t, seed, kgo.ConsumeTopics("history"))
	for served := map[int32]bool{}; len(served) < partitions; {
		fetches := client.PollFetches(ctx)
		testkit.AllSucceed(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { served[r.Partition] = true })
	}
	testkit.AllSucceed(t, client.ProduceSync(ctx, &kgo.Record{Topic: "history"}).FirstErr())
	t.Logf("restored after %v; after %v a consumer has the first records of all partitions, and a producer a receipt",
		testkit.Round(restored), testkit.Round(time.Since(began)))
}
