package kafka

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// Both brokers are killed in turn, and so is every owner and coordinator. Then the bookie that leads a partition's ledger is.
func TestIdempotentProducerThroughKills(t *testing.T) {
	t.Parallel()
	const total = 200_000
	s, c, ctx := &groupSite{t: t}, testkit.StartCluster(t, harness.Options{Bookies: 3}), testkit.Deadline(t, 3*time.Minute)
	for range 2 {
		p := testkit.Must[*harness.Proc](t)(
			c.NewBroker(s.brokerSets("defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")...))
		c.Brokers = append(c.Brokers, p)
		testkit.Restart(ctx, t, p)
	}
	s.brokers, s.options = c.Brokers, []kgo.Opt{kgo.RetryTimeout(time.Minute), kgo.RequestRetries(1000), dialingAny(s.seeds)}
	testkit.AwaitBrokers(t, c)
	s.createTopic("t")

	var sent int
	var confirmed atomic.Int64
	var failed sync.Once
	producer := s.client(kgo.MaxBufferedRecords(total), kgo.ProducerBatchMaxBytes(2048), kgo.ProducerLinger(0))
	sendUpTo := func(end int) {
		for ; sent < end; sent++ {
			offset := int64(sent / groupPartitions)
			producer.Produce(ctx, &kgo.Record{
				Topic: "t", Partition: int32(sent % groupPartitions), Value: fmt.Append(nil, offset),
			}, func(r *kgo.Record, err error) {
				confirmed.Add(1)
				if err != nil || r.Offset != offset {
					failed.Do(func() {
						t.Errorf("message %d of partition %d: offset %d, error %v", offset, r.Partition, r.Offset, err)
					})
				}
			})
		}
	}
	for round := range 3 {
		sendUpTo((round + 1) * total / 4)
		for confirmed.Load() < int64(round*total/4+total/40) && ctx.Err() == nil {
			testkit.Wait(ctx, time.Millisecond)
		}
		victim := c.Brokers[round%2]
		if round == 2 {
			victim = testkit.Must[*harness.Proc](t)(c.LeaderOf(ctx, "persistent://public/default/t-partition-0"))
		}
		testkit.AllSucceed(t, s.commit("g", "t", 0, int64(round+1)))
		sendUpTo(sent + total/8)
		victim.Kill()
		t.Logf("killed with %d messages unconfirmed", int64(sent)-confirmed.Load())
		testkit.AllSucceed(t, producer.Flush(ctx))
		if s.committed("g") != int64(round+1) {
			t.Errorf("after kill %d the committed offset is %d", round+1, s.committed("g"))
		}
		if round < 2 {
			testkit.Restart(ctx, t, victim)
			testkit.AwaitBrokers(t, c)
		}
	}
	sendUpTo(total)
	testkit.AllSucceed(t, producer.Flush(ctx))
	s.wantNumbered(ctx, "t", total)
}

// wantNumbered checks that a topic has so many records, each with its offset as its value.
func (s *groupSite) wantNumbered(ctx context.Context, topic string, total int) {
	consumer, next := s.client(kgo.ConsumeTopics(topic)), map[int32]int64{}
	for read := 0; read < total; {
		fetches := consumer.PollFetches(ctx)
		testkit.AllSucceed(s.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if r.Offset != next[r.Partition] || string(r.Value) != strconv.FormatInt(r.Offset, 10) {
				s.t.Fatalf("partition %d has %s at offset %d, after %d records", r.Partition, r.Value, r.Offset, next[r.Partition])
			}
			next[r.Partition]++
			read++
		}
	}
	ends, err := s.admin().ListEndOffsets(ctx, topic)
	testkit.AllSucceed(s.t, err, ends.Error())
	for partition, end := range ends[topic] {
		if end.Offset != next[partition] {
			s.t.Errorf("partition %d ends at %d, not %d", partition, end.Offset, next[partition])
		}
	}
}
