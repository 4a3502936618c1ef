package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// side is a cluster as its clients see it.
type side struct {
	t        *testing.T
	brokers  string
	registry string // its URL, if it has one
	replicas int16
	*kadm.Client
}

func newSide(t *testing.T, brokers string) *side {
	s := &side{t: t, brokers: brokers, replicas: 1}
	s.Client = kadm.NewClient(s.client())
	return s
}

func freeAddr(t *testing.T) string { return testkit.Must[string](t)(harness.FreeAddr()) }

// gemingaSets authorize, so that ACLs act. A client without credentials is a superuser.
func gemingaSets(t *testing.T, listener string) []string {
	passwords := save(t, t.TempDir(), "htpasswd", "ann:$apr1$JpVZ7ut7$3T47gavsoNX1omvypZw2J1")
	return []string{
		"kafkaListeners=PLAINTEXT://" + listener, "kafkaGroupInitialRebalanceDelayMs=0", "transactionCoordinatorEnabled=true",
		"authenticationEnabled=true", "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderBasic",
		"basicAuthConf=" + passwords, "authorizationEnabled=true", "anonymousUserRole=admin", "superUserRoles=admin",
	}
}

func startGeminga(t *testing.T) (*side, *harness.Proc) {
	s, registry := newSide(t, freeAddr(t)), freeAddr(t)
	_, port, _ := strings.Cut(registry, ":")
	p, _ := testkit.StartStandalone(t, append(gemingaSets(t, s.brokers), "schemaRegistryPort="+port)...)
	s.registry = "http://" + registry
	return s, p
}

func save(t *testing.T, dir, name string, lines ...string) string {
	path := filepath.Join(dir, name)
	testkit.AllSucceed(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}

func (s *side) ctx() context.Context { return testkit.Deadline(s.t, 5*time.Minute) }

func (s *side) client(options ...kgo.Opt) *kgo.Client {
	c := testkit.Must[*kgo.Client](s.t)(kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(s.brokers, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics(),
		kgo.FetchMaxWait(200 * time.Millisecond), kgo.MetadataMinAge(100 * time.Millisecond), kgo.UnknownTopicRetries(-1),
	}, options...)...))
	s.t.Cleanup(c.Close)
	return c
}

// create takes configs such as retention.ms=1.
func (s *side) create(topic string, partitions int32, configs ...string) {
	values := map[string]*string{}
	for _, pair := range configs {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = &value
	}
	testkit.AwaitTrue(s.t, "the topic is created", func() bool { // ZooKeeper deletes an earlier one in the background
		_, err := s.CreateTopic(s.ctx(), partitions, s.replicas, values, topic)
		if !errors.Is(err, kerr.TopicAlreadyExists) {
			testkit.AllSucceed(s.t, err)
		}
		return err == nil
	})
}

func (s *side) configure(topic, name, value string) {
	answers, err := s.AlterTopicConfigs(s.ctx(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	testkit.AllSucceed(s.t, err)
	testkit.AllSucceed(s.t, answers[0].Err)
}

func (s *side) hasConfig(topic, name, want string) {
	s.t.Helper()
	testkit.AwaitTrue(s.t, fmt.Sprintf("%s has %s=%s", topic, name, want), func() bool {
		for _, c := range testkit.Must[kadm.ResourceConfigs](s.t)(s.DescribeTopicConfigs(s.ctx(), topic))[0].Configs {
			if c.Key == name {
				return c.MaybeValue() == want
			}
		}
		return want == ""
	})
}

func numbered(topic string, partition int32, n int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)})
	}
	return records
}

func (s *side) write(records ...*kgo.Record) {
	s.t.Helper()
	c := s.client()
	defer c.Close()
	testkit.AllSucceed(s.t, c.ProduceSync(s.ctx(), records...).FirstErr())
}

// begin writes records in a transaction, and returns what ends that.
func (s *side) begin(id string, records ...*kgo.Record) (end func(kgo.TransactionEndTry)) {
	c := s.client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	testkit.AllSucceed(s.t, c.BeginTransaction(), c.ProduceSync(s.ctx(), records...).FirstErr())
	return func(outcome kgo.TransactionEndTry) { testkit.AllSucceed(s.t, c.EndTransaction(s.ctx(), outcome)) }
}

func (s *side) deleteBefore(topic string, partition int32, offset int64) {
	answers, err := s.DeleteRecords(s.ctx(), kadm.OffsetsList{{Topic: topic, Partition: partition, At: offset}}.Offsets())
	testkit.AllSucceed(s.t, err, answers.Error())
}

func (s *side) commit(group, topic string, offset int64) {
	offsets := kadm.OffsetsList{{Topic: topic, At: offset, LeaderEpoch: -1, Metadata: "note"}}.Offsets()
	testkit.AllSucceed(s.t, s.CommitAllOffsets(s.ctx(), group, offsets))
}

func (s *side) hasCommitted(group, topic string, want int64) {
	s.t.Helper()
	got, _ := testkit.Must[kadm.OffsetResponses](s.t)(s.FetchOffsets(s.ctx(), group)).Lookup(topic, 0)
	if got.At != want || got.Metadata != "note" {
		s.t.Errorf("%s has %+v, want offset %d", group, got, want)
	}
}

func (s *side) listed(
	list func(context.Context, ...string) (kadm.ListedOffsets, error), topics ...string,
) (all kadm.ListedOffsets) {
	testkit.AwaitTrue(s.t, "offsets are listed", func() bool {
		var err error
		all, err = list(s.ctx(), topics...)
		return cmp.Or(err, all.Error()) == nil
	})
	return all
}

type partition struct {
	topic string
	index int32
}

// content stands for what a consumer gets of a partition.
type content struct {
	start, records int64
	checksum       uint32
}

// read uses franz-go's consumer, and so shares nothing with migrate's own comparison.
func (s *side) read(ends kadm.ListedOffsets, level kgo.IsolationLevel) map[partition]*content {
	all, left, from := map[partition]*content{}, map[partition]int64{}, kadm.Offsets{}
	s.listed(s.ListStartOffsets, ends.Offsets().TopicsSet().Topics()...).Each(func(start kadm.ListedOffset) {
		p := partition{start.Topic, start.Partition}
		all[p] = &content{start: start.Offset}
		if end := ends[p.topic][p.index].Offset; start.Offset < end {
			left[p] = end
			from.AddOffset(p.topic, p.index, start.Offset, -1)
		}
	})
	c := s.client(kgo.ConsumePartitions(from.KOffsets()), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(),
		kgo.FetchMaxBytes(4<<20))
	defer c.Close()
	var fields []byte
	for ctx := s.ctx(); len(left) > 0; {
		fetches := c.PollFetches(ctx)
		testkit.AllSucceed(s.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			p := partition{r.Topic, r.Partition}
			if r.Offset < left[p] && !r.Attrs.IsControl() {
				fields = binary.AppendVarint(binary.AppendVarint(fields[:0], r.Offset), r.Timestamp.UnixMilli())
				fields = append(append(append(fields, r.Key...), byte(r.Attrs.TimestampType())), r.Value...)
				for _, h := range r.Headers {
					fields = append(append(fields, h.Key...), h.Value...)
				}
				got := all[p]
				got.records, got.checksum = got.records+1, crc32.Update(got.checksum, crc32.IEEETable, fields)
			}
			if r.Offset+1 >= left[p] {
				delete(left, p)
			}
		})
	}
	return all
}

// remember reads some topics, and returns what checks that another cluster has the same. That returns the number of records.
func (s *side) remember(level kgo.IsolationLevel, topics ...string) func(*side) int64 {
	ends := s.listed(s.ListEndOffsets, topics...)
	want := s.read(ends, level)
	return func(other *side) (records int64) {
		s.t.Helper()
		got := other.read(ends, level)
		for p, c := range want {
			records += c.records
			if got[p] == nil || *got[p] != *c {
				s.t.Errorf("%v has %+v, want %+v", p, got[p], c)
			}
		}
		return records
	}
}

// shell returns a command line with geminga on its path.
func shell(t *testing.T, dir, line string) *exec.Cmd {
	cmd := exec.CommandContext(testkit.Deadline(t, 30*time.Minute), "sh", "-c", "exec "+line)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PATH=" + testkit.Must[string](t)(filepath.Abs(*testkit.BinDir))}
	return cmd
}
