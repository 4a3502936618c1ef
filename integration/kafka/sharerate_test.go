package kafka

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/realkafka"
	"geminga/integration/internal/testkit"
	"geminga/integration/perf/peers"
)

var (
	shareRecords = flag.Int("share.records", 0, "records that each group of TestShareRate reads; 0: skip it")
	shareRounds  = flag.Int("share.rounds", 4, "of TestShareRate; the first ones warm Kafka's compiler up")
)

const shareMembers, shareRecordBytes = 4, 128

type shareServer struct {
	name string
	pid  int
	*groupSite
}

// TestShareRate has share groups with Kafka's default configs read a backlog, in turn from a standalone and from one node of
// Kafka that syncs each write.
func TestShareRate(t *testing.T) {
	if *shareRecords == 0 {
		t.Skip("needs -share.records")
	}
	ours := standaloneForGroups(t)
	servers := []shareServer{{"Geminga", ours.brokers[0].PID(), ours}, startKafkaForShares(t)}
	for _, s := range servers {
		s.fillBacklog()
	}
	fmt.Println("| round | server | records/s | server's CPU time for each |\n|--:|---|--:|--:|")
	for round := range *shareRounds {
		for _, s := range servers {
			rate, cpu := s.readBacklog(fmt.Sprint("round-", round))
			fmt.Printf("| %d | %s | %.0f | %v |\n", round+1, s.name, rate, cpu)
		}
	}
}

func startKafkaForShares(t *testing.T) shareServer {
	ctx, address := testkit.Deadline(t, 10*time.Minute), testkit.Must[string](t)(harness.FreeAddr())
	p := testkit.Must[*harness.Proc](t)(realkafka.Start(ctx, realkafka.Options{
		Classpath: testkit.Must[string](t)(peers.Kafka().Fetch(ctx, *testkit.BinDir)),
		Dir:       testkit.WorkDir(t), Listeners: []string{"PLAINTEXT://" + address},
		Settings: []string{
			"log.flush.interval.messages=1", "share.coordinator.state.topic.replication.factor=1",
			"share.coordinator.state.topic.min.isr=1", "share.coordinator.state.topic.num.partitions=3",
		},
	}))
	t.Cleanup(p.Kill)
	return shareServer{"Kafka " + peers.Kafka().Version, p.PID(), &groupSite{t: t, seeds: []string{address}}}
}

func (s shareServer) fillBacklog() {
	ctx := testkit.Deadline(s.t, 10*time.Minute)
	cl := s.client(kgo.ProducerBatchMaxBytes(16<<10), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	testkit.Must[kadm.CreateTopicResponse](s.t)(s.admin().CreateTopic(ctx, groupPartitions, 1, nil, "backlog"))
	value := make([]byte, shareRecordBytes)
	for i := range *shareRecords {
		record := &kgo.Record{Topic: "backlog", Partition: int32(i % groupPartitions), Value: value}
		cl.Produce(ctx, record, func(_ *kgo.Record, err error) {
			if err != nil {
				s.t.Error(err)
			}
		})
	}
	testkit.AllSucceed(s.t, cl.Flush(ctx))
	for round := range *shareRounds {
		beginAtEarliest(ctx, s.t, cl, fmt.Sprint("round-", round))
	}
}

// readBacklog measures from the first tenth of the records on, so that the time to join does not count.
func (s shareServer) readBacklog(groupID string) (perSecond float64, cpuEach time.Duration) {
	ctx, done := context.WithCancel(testkit.Deadline(s.t, 10*time.Minute))
	defer done()
	var read, skipped atomic.Int64
	var began, ended time.Time
	var before, after harness.Usage
	begin := sync.OnceFunc(func() {
		began, before = time.Now(), testkit.Must[harness.Usage](s.t)(harness.UsageOf(s.pid))
		skipped.Store(read.Load())
	})
	end := sync.OnceFunc(func() {
		ended, after = time.Now(), testkit.Must[harness.Usage](s.t)(harness.UsageOf(s.pid))
		done()
	})
	var members sync.WaitGroup
	for range shareMembers {
		cl := s.client(kgo.ShareGroup(groupID), kgo.ConsumeTopics("backlog"))
		members.Go(func() {
			defer cl.Close()
			for ctx.Err() == nil { // a poll accepts the records of the one before
				total := read.Add(int64(cl.PollFetches(ctx).NumRecords()))
				if total >= int64(*shareRecords/10) {
					begin()
				}
				if total >= int64(*shareRecords) {
					end()
				}
			}
		})
	}
	members.Wait()
	counted := int64(*shareRecords) - skipped.Load()
	if ended.IsZero() || counted <= 0 {
		s.t.Fatalf("%s gave %d of %d records", s.name, read.Load(), *shareRecords)
	}
	return float64(counted) / ended.Sub(began).Seconds(), after.Minus(before).CPU / time.Duration(counted)
}
