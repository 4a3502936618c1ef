package kafka

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/maven"
	"geminga/integration/internal/netns"
	"geminga/integration/internal/realkafka"
	"geminga/integration/internal/testkit"
)

var (
	version     = flag.String("kafka.version", "", "the version of Kafka that TestRealKafka moves; empty skips it")
	topics      = flag.Int("kafka.topics", 200, "the topics of its bulk; every tenth has three partitions")
	records     = flag.Int("kafka.records", 10_000_000, "their records, of about 100 bytes")
	mirrorTasks = flag.Int("kafka.mirror", 2, "the tasks of MirrorMaker 2; 0 leaves the rates out")

	//go:embed flink.xml
	flinkPOM []byte

	kafkaJars, flinkJars string
)

// TestMain fetches the Java programs, and then runs them in a network of their own.
func TestMain(m *testing.M) {
	flag.Parse()
	if *version == "" && *sources == "" {
		os.Exit(m.Run())
	}
	ctx := context.Background()
	var kafkaErr, flinkErr error
	if *version != "" {
		kafkaJars, kafkaErr = realkafka.Classpath(ctx, *testkit.BinDir, *version)
		flinkJars, flinkErr = maven.Classpath(ctx, filepath.Join(*testkit.BinDir, "flink"), flinkPOM)
	}
	sourcesErr := fetchSources(ctx)
	if netns.Enter() {
		os.Exit(m.Run())
	}
	err := cmp.Or(kafkaErr, flinkErr, sourcesErr)
	if err == nil {
		err = netns.Rerun(ctx, os.Args[1:])
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// move is one from a real Kafka to a cluster.
type move struct {
	t          *testing.T
	dir        string
	began      time.Time
	old, fresh *side
	kafka      *harness.Proc
	cluster    *harness.Cluster
	following  *exec.Cmd
}

func TestRealKafka(t *testing.T) {
	if *version == "" {
		t.Skip("make campaign WHAT=kafka-migration runs it")
	}
	m := &move{t: t, dir: testkit.WorkDir(t), began: time.Now()}
	m.tool("javac", "-proc:none", "-cp", flinkJars, "-d", m.dir, "Tally.java")
	m.startKafka()
	bulk := m.fillBulk()
	if *mirrorTasks > 0 {
		m.compareRates()
	}
	others := m.fillOthers()
	m.old.setRules()
	m.startCluster()
	s := &services{sent: map[place]string{}, got: map[string]map[place]string{"billing": {}, "audit": {}}}
	producers, groups := s.startProducers(m.old), s.startGroups(m.old, kgo.NewOffset().AtStart())
	flink := m.startFlink(m.old, "flink-before")
	endLong := m.old.begin("long", numbered("stamped", 0, 5)...)

	m.interruptCopy()
	m.follow("Plan and copy")
	endLong(kgo.TryAbort)
	testkit.Must[kadm.DeleteTopicResponse](t)(m.fresh.DeleteTopic(m.fresh.ctx(), "prices")) // as after a gap
	m.old.create("newer", 2)
	m.old.write(numbered("newer", 1, 100)...)
	m.old.configure("clicks", "retention.ms", "86400000")
	m.fresh.hasConfig("clicks", "retention.ms", "86400000")
	status := m.follow("Move the consumers")
	stopAll(groups)
	m.run(status)
	s.startGroups(m.fresh, kgo.NewOffset().AtEnd()) // a group that lacked an offset would skip records
	flink.Kill()
	flink = m.startFlink(m.fresh, "flink-after", m.lastCheckpoint("flink-before"))

	stopAll(producers)
	producers = s.startProducers(m.fresh)
	m.follow("Move the producers")
	m.follow("Finish")
	if err := m.following.Wait(); err != nil {
		t.Fatalf("copy --follow: %v\n%s", err, m.following.Stderr)
	}
	hasAll := m.old.remember(kgo.ReadUncommitted(), append(append(bulk, others...), "newer")...)
	hasCommitted, rules := m.old.remember(kgo.ReadCommitted(), others...), m.old.rules()
	m.kafka.Kill()

	m.say("Kafka is off; a consumer finds %d records at their offsets", hasAll(m.fresh))
	hasCommitted(m.fresh)
	m.fresh.hasRules(rules)
	m.fresh.hasCommitted("nightly", "prices", 1)
	m.fresh.hasConfig("bulk-0", "retention.ms", "2592000000")
	stopAll(producers)
	m.checkServices(s, flink)
}

func (m *move) checkServices(s *services, flink *harness.Proc) {
	m.await("each group has got exactly what was committed", func() bool {
		s.Lock()
		defer s.Unlock()
		return maps.Equal(s.got["billing"], s.sent) && maps.Equal(s.got["audit"], s.sent)
	})
	m.say("each group has got all %d live records; producers have waited at most %v", len(s.sent), testkit.Round(s.longest))
	if s.again > 0 {
		m.t.Errorf("%d records came twice", s.again)
	}
	tally := fmt.Sprintf("tally count=%d sum=%d.", s.payments.count, s.payments.sum)
	testkit.AllSucceed(m.t, flink.WaitLogged(testkit.Deadline(m.t, time.Minute), tally))
	resumed := regexp.MustCompile(`resumed with count=[1-9]\d*`).FindString(flink.Tail(10_000))
	if resumed == "" {
		m.t.Error("Flink has not resumed from its checkpoint")
	}
	m.say("Flink has %s, and ends with the exact %s", resumed, tally)
}

func (m *move) say(format string, args ...any) {
	m.t.Helper()
	m.t.Logf("%v %s", time.Since(m.began).Round(time.Second), fmt.Sprintf(format, args...))
}

func (m *move) await(what string, ok func() bool) {
	m.t.Helper()
	for ctx := m.old.ctx(); !ok(); testkit.Wait(ctx, 500*time.Millisecond) {
		if ctx.Err() != nil || m.t.Failed() {
			m.t.Fatal("waited in vain: " + what)
		}
	}
}

func (m *move) startCluster() {
	c, listeners := testkit.StartCluster(m.t, harness.Options{Bookies: 3}), []string{freeAddr(m.t), freeAddr(m.t)}
	for _, listener := range listeners {
		p := testkit.Must[*harness.Proc](m.t)(c.NewBroker(gemingaSets(m.t, listener)...))
		c.Brokers = append(c.Brokers, p)
		testkit.Restart(m.old.ctx(), m.t, p)
	}
	testkit.AwaitBrokers(m.t, c)
	m.cluster, m.fresh = c, newSide(m.t, strings.Join(listeners, ","))
	save(m.t, m.dir, "geminga.properties", "bootstrap.servers="+m.fresh.brokers)
}

// fillBulk writes batches of Java's default size, in LZ4.
func (m *move) fillBulk() (names []string) {
	partitionsOf := func(i int) int { return map[bool]int{true: 3, false: 1}[i%10 == 0] }
	for i := range *topics {
		names = append(names, fmt.Sprint("bulk-", i))
	}
	testkit.InParallel(m.t, *topics, func(i int) error {
		_, err := m.old.CreateTopic(m.t.Context(), int32(partitionsOf(i)), 1, nil, names[i])
		return err
	})
	c := m.old.client(kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerBatchMaxBytes(16<<10),
		kgo.MaxBufferedRecords(200_000), kgo.ProducerLinger(time.Second))
	defer c.Close()
	rnd, results := rand.New(rand.NewPCG(1, 0)), kgo.AbortingFirstErrPromise(c)
	for n := range *records {
		i := n / 500 % *topics
		value := fmt.Appendf(nil, `{"order":%d,"customer":"%016x","amount":%d,"currency":"EUR","state":"accepted"}`,
			n, rnd.Uint64(), rnd.IntN(100_000))
		c.Produce(m.t.Context(), &kgo.Record{Topic: names[i], Partition: int32(n % partitionsOf(i)), Key: value[9:16], Value: value},
			results.Promise())
	}
	testkit.AllSucceed(m.t, c.Flush(m.old.ctx()), results.Err())
	m.say("Kafka %s has %d records in %d topics", *version, *records, *topics)
	return names
}

// fillOthers makes the topics of the services, and those with gaps. It returns all that Kafka does not compact any more.
func (m *move) fillOthers() []string {
	old := m.old
	old.create("clicks", livePartitions)
	old.create("payments", livePartitions)
	old.create("stock", livePartitions, "cleanup.policy=compact", "segment.ms=3000", "min.cleanable.dirty.ratio=0.01")
	old.create("stamped", 1, "message.timestamp.type=LogAppendTime", "compression.type=gzip", "max.message.bytes=9000000")
	old.write(&kgo.Record{Topic: "stamped", Value: make([]byte, 900_000), Headers: []kgo.RecordHeader{{Key: "a"}, {Key: "a"}}})
	old.create("trimmed", 3)
	old.write(append(numbered("trimmed", 0, 100), numbered("trimmed", 1, 100)...)...)
	old.deleteBefore("trimmed", 0, 33)
	old.deleteBefore("trimmed", 1, 100)

	const keys = 2000
	old.create("prices", 1, "cleanup.policy=compact", "segment.ms=3600000", "min.cleanable.dirty.ratio=0", "compression.type=zstd")
	old.write(numbered("prices", 0, keys)...)
	old.begin("prices", numbered("prices", 0, keys)...)(kgo.TryCommit)
	old.begin("prices", numbered("prices", 0, 10)...)(kgo.TryAbort)
	var tombstones []*kgo.Record
	for i := 0; i < keys; i += 1 + i/20 {
		tombstones = append(tombstones, &kgo.Record{Topic: "prices", Key: fmt.Append(nil, i)})
	}
	old.write(tombstones...)
	old.configure("prices", "message.timestamp.after.max.ms", "86400000")
	old.hasConfig("prices", "message.timestamp.after.max.ms", "86400000")
	old.write(&kgo.Record{Topic: "prices", Key: []byte("begins a segment"), Timestamp: time.Now().Add(2 * time.Hour)})
	m.await("Kafka has compacted", func() bool {
		return old.read(old.listed(old.ListEndOffsets, "prices"), kgo.ReadUncommitted())[partition{"prices", 0}].records == keys+1
	})
	old.commit("nightly", "prices", 1)
	return []string{"clicks", "payments", "stamped", "trimmed", "prices"}
}

// interruptCopy kills a copy, and a broker under the next one.
func (m *move) interruptCopy() {
	copyUntil := func(n int) *exec.Cmd {
		cmd := m.background("geminga migrate copy --from kafka.properties --to geminga.properties --streams 1")
		for ctx := testkit.Deadline(m.t, 2*time.Minute); bulkOn(m.fresh) < n; testkit.Wait(ctx, 100*time.Millisecond) {
			if ctx.Err() != nil {
				_ = cmd.Process.Kill()
				m.t.Fatalf("the copy makes no progress: %v\n%s", cmd.Wait(), cmd.Stderr)
			}
		}
		return cmd
	}
	first := copyUntil(*records / 10)
	_ = first.Process.Kill()
	m.say("the copy has ended with %v, at %d records", first.Wait(), bulkOn(m.fresh))
	second := copyUntil(*records / 2)
	m.say("a broker is killed at %d records", bulkOn(m.fresh))
	m.cluster.Brokers[0].Kill()
	if err := second.Wait(); err != nil {
		m.t.Fatalf("%v\n%s", err, second.Stderr)
	}
	testkit.Restart(m.old.ctx(), m.t, m.cluster.Brokers[0])
}

func (m *move) background(line string) *exec.Cmd {
	cmd := shell(m.t, m.dir, line)
	cmd.Stderr = new(bytes.Buffer)
	testkit.AllSucceed(m.t, cmd.Start())
	return cmd
}

// follow runs the commands of a section of the guide as they stand there, and returns the last.
func (m *move) follow(title string) (last string) {
	m.t.Helper()
	page := string(testkit.Must[[]byte](m.t)(os.ReadFile("../../../docs/operating/migrating-from-kafka.md")))
	_, section, _ := strings.Cut(page, "\n### "+title+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, command := range regexp.MustCompile(`(?m)^\$ (.*)`).FindAllStringSubmatch(section, -1) {
		last = command[1]
		if line, ok := strings.CutSuffix(last, " &"); ok {
			m.following = m.background(line)
		} else {
			m.run(last)
		}
	}
	if last == "" {
		m.t.Fatalf("the guide has no commands under %q", title)
	}
	return last
}

func (m *move) run(line string) {
	m.t.Helper()
	began := time.Now()
	out, err := shell(m.t, m.dir, line).CombinedOutput()
	m.say("$ %s (took %v)\n%s", line, testkit.Round(time.Since(began)),
		regexp.MustCompile(`(?m)^bulk-[1-9].*\n`).ReplaceAll(out, nil))
	testkit.AllSucceed(m.t, err)
}
