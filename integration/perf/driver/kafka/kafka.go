// Package kafka drives Kafka with franz-go. Each consumer has one partition of each topic, and each key one partition.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/perf/driver"
	"geminga/integration/perf/scenario"
)

const (
	maxBatchBytes = 5 << 20
	commitEvery   = 5 * time.Second // the default of Kafka's clients
)

// Driver implements driver.Driver.
type Driver struct {
	Unsynced bool // leave writes to the page cache, as Kafka does by default
}

// Fit implements driver.Driver.
func (d Driver) Fit(s *scenario.Scenario) (string, error) {
	switch {
	case s.Schema:
		return "", errors.New("a Kafka broker has no schemas")
	case s.Type != "Key_Shared" && s.Consumers > 1:
		return "", fmt.Errorf("partitions stand in for Key_Shared only, not for %s", s.Type)
	}
	note := "A fixed partition for each consumer, acks=all, flush.messages=1: it syncs every write, which costs far more " +
		"than Kafka's default."
	if d.Unsynced {
		note = "A fixed partition for each consumer, acks=all. It confirms what is only in the page cache, which is Kafka's default."
	}
	if !s.Batching {
		note += " The client does not linger, but always batches what is waiting."
	}
	return note, nil
}

// Session implements driver.Driver.
func (d Driver) Session(a driver.Address, s *scenario.Scenario) driver.Session {
	return &session{
		seeds: kgo.SeedBrokers(strings.Split(strings.TrimPrefix(a.URL, "kafka://"), ",")...), load: s, unsynced: d.Unsynced,
	}
}

type session struct {
	seeds    kgo.Opt
	load     *scenario.Scenario
	unsynced bool
	admin    *kadm.Client
	topics   []string
	groups   []string
	clients  []*kgo.Client
	entries  atomic.Int64
}

func (s *session) connect(options ...kgo.Opt) (*kgo.Client, error) {
	// A new partition has no leader at first, and by default the client asks again only after 5 s.
	return kgo.NewClient(append(options, s.seeds, kgo.MetadataMinAge(100*time.Millisecond), kgo.DisableClientMetrics())...)
}

func (s *session) Open(ctx context.Context) (string, error) {
	c, err := s.connect()
	if err != nil {
		return "", err
	}
	s.admin, s.groups = kadm.NewClient(c), driver.TopicNames(s.load.Subscriptions+len(s.load.Join))
	copies := s.load.Cluster.Copies()
	settings := map[string]*string{
		"max.message.bytes": new(fmt.Sprint(maxBatchBytes)), "min.insync.replicas": new(fmt.Sprint(copies/2 + 1)),
	}
	if !s.unsynced {
		settings["flush.messages"] = new("1")
	}
	made, err := s.admin.CreateTopics(ctx, int32(s.load.Consumers), int16(copies), settings, driver.TopicNames(s.load.Topics)...)
	for _, t := range made.Sorted() {
		if t.Err == nil {
			s.topics = append(s.topics, t.Topic)
		}
	}
	if err := errors.Join(err, made.Error()); err != nil {
		return "", err
	}
	var linger time.Duration
	if s.load.Batching {
		linger = 10 * time.Millisecond // as Pulsar's client
	}
	for range s.load.Clients() {
		c, err := s.connect(kgo.ProducerLinger(linger), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithHooks(s),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(maxBatchBytes),
			kgo.MaxBufferedRecords(s.load.Window+1))
		if err != nil {
			return "", err
		}
		s.clients = append(s.clients, c)
	}
	versions, err := s.admin.ApiVersions(ctx)
	for _, v := range versions {
		if v.Err == nil {
			return "protocol " + v.VersionGuess(), nil
		}
	}
	return "", err
}

// OnProduceBatchWritten is a hook of the client.
func (s *session) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	s.entries.Add(1)
}

func (s *session) Entries() int64 { return s.entries.Load() }

func (s *session) Producer(i int) (driver.Producer, error) {
	c, topic := s.clients[i%len(s.clients)], s.topics[i%len(s.topics)]
	return func(m *driver.Message) {
		record := &kgo.Record{Topic: topic, Partition: int32(m.Partition), Key: []byte(m.Key), Value: m.Payload}
		c.Produce(context.Background(), record, func(_ *kgo.Record, err error) { m.Done(err) })
	}, nil
}

func (s *session) Consumer(ctx context.Context, subscription, i int, receive driver.Receiver) (func(), error) {
	group, partition := s.groups[subscription], int32(i)
	committed, err := s.admin.FetchOffsets(ctx, group)
	for kerr.IsRetriable(err) && ctx.Err() == nil { // a new cluster first makes its topic of offsets
		time.Sleep(100 * time.Millisecond)
		committed, err = s.admin.FetchOffsets(ctx, group)
	}
	if err != nil {
		return nil, err
	}
	from := map[string]map[int32]kgo.Offset{}
	for _, topic := range s.topics {
		o, _ := committed.Lookup(topic, partition)
		from[topic] = map[int32]kgo.Offset{partition: kgo.NewOffset().At(max(o.At, 0))}
	}
	c, err := s.connect(kgo.ConsumePartitions(from))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { s.consume(ctx, c, group, receive) })
	return func() {
		cancel()
		wg.Wait()
		c.Close()
	}, nil
}

func (s *session) consume(ctx context.Context, c *kgo.Client, group string, receive driver.Receiver) {
	var offsets kadm.Offsets
	var commits sync.WaitGroup
	defer commits.Wait()
	for last, more := time.Now(), true; more; {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			receive(r.Value, uint64(r.Offset))
			offsets.AddOffset(r.Topic, r.Partition, r.Offset+1, -1)
		})
		if more = ctx.Err() == nil; len(offsets) > 0 && (!more || time.Since(last) > commitEvery) {
			commits.Wait()
			due := offsets
			offsets, last = nil, time.Now()
			commits.Go(func() {
				ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.load.Timeout)
				defer cancel()
				_ = kadm.NewClient(c).CommitAllOffsets(ctx, group, due) // if it is lost the messages come again, which the check sees
			})
		}
	}
}

func (s *session) Close(ctx context.Context) error {
	for _, c := range s.clients {
		c.Close()
	}
	if s.admin != nil {
		defer s.admin.Close()
	}
	if len(s.topics) == 0 {
		return nil
	}
	_, _ = s.admin.DeleteGroups(ctx, s.groups...) // an empty group expires anyway
	deleted, err := s.admin.DeleteTopics(ctx, s.topics...)
	return errors.Join(err, deleted.Error())
}
