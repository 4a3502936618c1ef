package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

const groupPartitions = 6

// groupSite is a standalone or a cluster, with its Kafka addresses.
type groupSite struct {
	t       *testing.T
	brokers []*harness.Proc
	seeds   []string
	options []kgo.Opt
	service string // the URL for Pulsar's clients
}

func (s *groupSite) brokerSets(more ...string) []string {
	addr := testkit.Must[string](s.t)(harness.FreeAddr())
	s.seeds = append(s.seeds, addr)
	return append([]string{
		"kafkaListeners=PLAINTEXT://" + addr, "kafkaGroupInitialRebalanceDelayMs=0", "kafkaGroupConsumerHeartbeatIntervalMs=100",
	}, more...)
}

func standaloneForGroups(t *testing.T, sets ...string) *groupSite {
	if readsNearby(t) {
		return siteWithANearbyBroker(t, sets)
	}
	s := &groupSite{t: t}
	p, service := testkit.StartStandalone(t, s.brokerSets(sets...)...)
	s.brokers, s.service = append(s.brokers, p), service
	return s
}

func clusterForGroups(t *testing.T, brokers int, sets ...string) *groupSite {
	s, c := &groupSite{t: t}, testkit.StartCluster(t, harness.Options{Bookies: 1})
	for range brokers {
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(s.brokerSets(sets...)...))
		c.Brokers = append(c.Brokers, p)
		testkit.Restart(testkit.Deadline(t, time.Minute), t, p)
	}
	s.brokers, s.service = c.Brokers, c.URLs[0]
	testkit.AwaitBrokers(t, c)
	return s
}

// in returns the site for a subtest.
func (s *groupSite) in(t *testing.T) *groupSite {
	t.Parallel()
	return &groupSite{t, s.brokers, s.seeds, s.options, s.service}
}

func (s *groupSite) ctx() context.Context { return testkit.Deadline(s.t, 45*time.Second) }

func (s *groupSite) client(options ...kgo.Opt) *kgo.Client {
	cl := testkit.Must[*kgo.Client](s.t)(kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(s.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, s.options, options)...))
	s.t.Cleanup(cl.Close)
	return cl
}

func (s *groupSite) admin() *kadm.Client { return kadm.NewClient(s.client()) }

func (s *groupSite) createTopic(topic string) {
	testkit.MustAdmin(s.t, s.brokers[0], "PUT", "persistent/public/default/"+topic+"/partitions", fmt.Sprint(groupPartitions))
}

// fill writes so many records to each partition.
func (s *groupSite) fill(topic string, each int) {
	s.t.Helper()
	var records []*kgo.Record
	for i := range each * groupPartitions {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % groupPartitions), Value: fmt.Append(nil, i)})
	}
	testkit.AllSucceed(s.t, s.client().ProduceSync(s.ctx(), records...).FirstErr())
}

func (s *groupSite) commit(groupID, topic string, partition int32, offset int64) error {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: -1})
	return s.admin().CommitAllOffsets(s.ctx(), groupID, offsets)
}

// committed returns the sum of a group's offsets.
func (s *groupSite) committed(groupID string) (sum int64) {
	s.t.Helper()
	offsets := testkit.Must[kadm.OffsetResponses](s.t)(s.admin().FetchOffsets(s.ctx(), groupID))
	testkit.AllSucceed(s.t, offsets.Error())
	offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
	return sum
}

// groupMember is a consumer that commits what it polls, and lets no rebalance come between the two.
type groupMember struct {
	*kgo.Client
	stop func()

	mu       sync.Mutex
	held     map[string]bool
	taken    int // partitions that it has had to give up
	read     []string
	failures []error
}

func (s *groupSite) member(groupID, topic string, options ...kgo.Opt) *groupMember {
	m := &groupMember{held: map[string]bool{}}
	note := func(held bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			m.mu.Lock()
			defer m.mu.Unlock()
			for topic, indexes := range partitions {
				for _, i := range indexes {
					m.held[fmt.Sprint(topic, "/", i)] = held
					if !held {
						m.taken++
					}
				}
			}
			maps.DeleteFunc(m.held, func(_ string, held bool) bool { return !held })
		}
	}
	m.Client = s.client(append([]kgo.Opt{
		kgo.ConsumerGroup(groupID), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.HeartbeatInterval(100 * time.Millisecond),
		kgo.OnPartitionsAssigned(note(true)), kgo.OnPartitionsRevoked(note(false)), kgo.OnPartitionsLost(note(false)),
	}, options...)...)
	ctx, cancel := context.WithCancel(context.Background())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			m.poll(ctx)
		}
	})
	m.stop = sync.OnceFunc(func() {
		cancel()
		polling.Wait()
		m.Close()
	})
	s.t.Cleanup(m.stop)
	return m
}

func (m *groupMember) poll(ctx context.Context) {
	defer m.AllowRebalance()
	fetches := m.PollFetches(ctx)
	err := fetches.Err()
	if fetches.NumRecords() > 0 {
		err = m.CommitUncommittedOffsets(ctx)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil && ctx.Err() == nil {
		m.failures = append(m.failures, err)
	}
	fetches.EachRecord(func(r *kgo.Record) { m.read = append(m.read, fmt.Sprint(r.Topic, "/", r.Partition, "@", r.Offset)) })
}

func (m *groupMember) partitionsTaken() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.taken
}

// awaitShares waits until each member holds so many partitions, and no two hold the same.
func (s *groupSite) awaitShares(each int, members ...*groupMember) {
	s.t.Helper()
	testkit.AwaitTrue(s.t, fmt.Sprintf("%d members with %d partitions each", len(members), each), func() bool {
		all, even := map[string]bool{}, true
		for _, m := range members {
			m.mu.Lock()
			maps.Copy(all, m.held)
			even = even && len(m.held) == each
			m.mu.Unlock()
		}
		return even && len(all) == each*len(members)
	})
}

// awaitRead waits until the members together have read and committed so many records, and checks that none came twice.
func (s *groupSite) awaitRead(total int, members ...*groupMember) {
	s.t.Helper()
	var read []string
	testkit.AwaitTrue(s.t, fmt.Sprint(total, " records"), func() bool {
		read = nil
		for _, m := range members {
			m.mu.Lock()
			read = append(read, m.read...)
			m.mu.Unlock()
		}
		return len(read) >= total
	})
	slices.Sort(read)
	if len(read) != total || len(slices.Compact(slices.Clone(read))) != total {
		s.t.Fatalf("want %d different records, got %v", total, read)
	}
}

func (s *groupSite) wantNoFailures(members ...*groupMember) {
	s.t.Helper()
	for _, m := range members {
		m.mu.Lock()
		failures := slices.Clone(m.failures)
		m.mu.Unlock()
		testkit.AllSucceed(s.t, failures...)
	}
}
