package kafka

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

const livePartitions = 3

// services are producers and groups that run throughout a move. Each is restarted once, with the new address.
type services struct {
	sync.Mutex
	serial   int64
	sent     map[place]string            // what readers are owed, by the offset in its receipt
	got      map[string]map[place]string // by group
	again    int
	owed     []string                  // the values of sent
	values   map[string]map[string]int // by group, how often it has got each value; nil: not counted
	payments struct{ count, sum int64 }
	longest  time.Duration // that a producer has waited
}

type place struct {
	partition
	offset int64
}

func placeOf(r *kgo.Record) place { return place{partition{r.Topic, r.Partition}, r.Offset} }

// repeat runs a step until stop is called.
func repeat(on *side, c *kgo.Client, step func(ctx context.Context) error) (stop func()) {
	running, cancel := context.WithCancel(on.t.Context())
	var ended sync.WaitGroup
	ended.Go(func() {
		defer c.Close()
		for ; running.Err() == nil; testkit.Wait(running, 50*time.Millisecond) {
			if err := step(on.t.Context()); err != nil && on.t.Context().Err() == nil {
				on.t.Error("a service has failed:", err)
				return
			}
		}
	})
	on.t.Cleanup(ended.Wait)
	return func() {
		cancel()
		ended.Wait()
	}
}

func (s *services) send(ctx context.Context, c *kgo.Client, topic string) (records []*kgo.Record, _ error) {
	s.Lock()
	for i := range int32(3 * livePartitions) {
		s.serial++
		records = append(records, &kgo.Record{
			Topic: topic, Partition: i % livePartitions, Key: fmt.Append(nil, s.serial%101), Value: fmt.Append(nil, s.serial),
		})
	}
	s.Unlock()
	began := time.Now()
	err := c.ProduceSync(ctx, records...).FirstErr()
	s.Lock()
	defer s.Unlock()
	s.longest = max(s.longest, time.Since(began))
	return records, err
}

func (s *services) owe(records []*kgo.Record) {
	s.Lock()
	defer s.Unlock()
	for _, r := range records {
		s.sent[placeOf(r)] += string(r.Value) // so that an offset which is given out twice matches no record
		s.owed = append(s.owed, string(r.Value))
		if n, _ := strconv.ParseInt(string(r.Value), 10, 64); r.Topic == "payments" {
			s.payments.count++
			s.payments.sum += n
		}
	}
}

// startProducers starts an idempotent one, and two whose transactions overlap. Every third of those is aborted.
func (s *services) startProducers(on *side) (stops []func()) {
	plain := on.client()
	stops = append(stops, repeat(on, plain, func(ctx context.Context) error {
		records, err := s.send(ctx, plain, "clicks")
		s.owe(records)
		return err
	}))
	for _, id := range []string{"till-1", "till-2"} {
		c, n := on.client(kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute)), 0
		stops = append(stops, repeat(on, c, func(ctx context.Context) error {
			n++
			return s.transact(ctx, c, n%3 != 0)
		}))
	}
	return stops
}

func (s *services) transact(ctx context.Context, c *kgo.Client, commit bool) error {
	if err := c.BeginTransaction(); err != nil {
		return err
	}
	for _, topic := range []string{"payments", "stock"} {
		records, err := s.send(ctx, c, topic)
		if err != nil {
			return err
		}
		if commit && topic == "payments" { // Kafka compacts the other all the time, so only migrate verify can check it
			s.owe(records)
		}
	}
	return c.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

func (s *services) startGroups(on *side, reset kgo.Offset) (stops []func()) {
	for group, got := range s.got {
		c := on.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("clicks", "payments"), kgo.DisableAutoCommit(),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(reset))
		stops = append(stops, repeat(on, c, func(ctx context.Context) error {
			briefly, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			records := c.PollFetches(briefly).Records()
			s.Lock()
			for _, r := range records {
				if got[placeOf(r)] != "" {
					s.again++
				}
				got[placeOf(r)] = string(r.Value)
				if s.values != nil {
					s.values[group][string(r.Value)]++
				}
			}
			s.Unlock()
			return c.CommitUncommittedOffsets(ctx)
		}))
	}
	return stops
}

func stopAll(stops []func()) {
	for _, stop := range stops {
		stop()
	}
}
