package kafka

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/realkafka"
	"geminga/integration/internal/testkit"
)

var (
	sources   = flag.String("kafka.sources", "", "a regular expression for the Kafkas that TestSources moves; empty skips it")
	writeTime = flag.Duration("kafka.write", time.Minute, "how long its services run on Geminga before the rollback")
)

// source is a kind of Kafka that companies run.
type source struct {
	name, version string
	realkafka.ClusterOptions
}

var allSources = []*source{
	{"2.5.1", "2.5.1", realkafka.ClusterOptions{Brokers: 1, ZooKeeper: true}},
	{"3.5.2-protocol-2.7", "3.5.2", realkafka.ClusterOptions{
		Brokers: 1, ZooKeeper: true, Settings: []string{"inter.broker.protocol.version=2.7"},
	}},
	{"three-brokers", "4.3.1", realkafka.ClusterOptions{Brokers: 3, Settings: []string{"min.insync.replicas=2"}}},
}

func chosenSources() []*source {
	return slices.DeleteFunc(slices.Clone(allSources), func(s *source) bool {
		return *sources == "" || !regexp.MustCompile(*sources).MatchString(s.name)
	})
}

func fetchSources(ctx context.Context) (err error) {
	for _, s := range chosenSources() {
		fetch := realkafka.Classpath
		if s.ZooKeeper {
			fetch = realkafka.ZooKeeperClasspath
		}
		s.Classpath, err = fetch(ctx, *testkit.BinDir, s.version)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *source) start(t *testing.T) (*side, *realkafka.Cluster) {
	o := s.ClusterOptions
	authorizer := "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	if s.ZooKeeper {
		authorizer = "kafka.security.authorizer.AclAuthorizer"
	}
	o.Dir = testkit.WorkDir(t)
	o.Settings = append(o.Settings, "authorizer.class.name="+authorizer, "super.users=User:ANONYMOUS", "log.cleaner.backoff.ms=500",
		"auto.create.topics.enable=false")
	cluster, err := realkafka.StartCluster(testkit.Deadline(t, 5*time.Minute), o)
	t.Cleanup(cluster.Kill)
	testkit.AllSucceed(t, err)
	old := newSide(t, strings.Join(cluster.Addresses, ","))
	old.replicas = int16(s.Brokers)
	return old, cluster
}

func TestSources(t *testing.T) {
	if *sources == "" {
		t.Skip("make campaign WHAT=kafka-sources runs it")
	}
	for _, s := range chosenSources() {
		t.Run(s.name, func(t *testing.T) {
			old, cluster := s.start(t)
			fresh, _ := startGeminga(t)
			p := newPair(t, old, fresh)
			p.cutOver()
			p.aLongerTopicTakesThePlace()
			p.thereAndBackUnderLoad(cluster)
		})
	}
}

// aLongerTopicTakesThePlace creates topics again, with more records than were copied: between two commands, and while a copy runs
// that does not survey the clusters meanwhile.
func (p pair) aLongerTopicTakesThePlace() {
	replace := func(topic string) {
		testkit.Must[kadm.DeleteTopicResponse](p.t)(p.old.DeleteTopic(p.old.ctx(), topic))
		p.old.create(topic, 1)
		p.old.write(numbered(topic, 0, 20)...)
	}
	p.begin("replaced")
	replace("replaced")
	p.migrate("copy replaced", 6, "an earlier one")
	p.migrate("switch --yes replaced", 6, "an earlier one")

	p.begin("spliced")
	following := p.command("copy --follow --pause 1h spliced")
	testkit.AllSucceed(p.t, following.Start())
	p.old.write(numbered("spliced", 0, 1)...)
	copied := func() int64 { return p.fresh.listed(p.fresh.ListEndOffsets, "spliced")["spliced"][0].Offset }
	testkit.AwaitTrue(p.t, "the copy runs", func() bool { return copied() == 6 })
	replace("spliced")
	testkit.Wait(p.t.Context(), 3*time.Second) // nothing shows that the copy has looked
	_ = following.Process.Kill()
	_ = following.Wait()
	if n := copied(); n != 6 {
		p.t.Errorf("the copy has %d records", n)
	}
}

// flood writes numbered records until it is stopped, and does not stop by itself when it is refused. stop returns how many were
// acknowledged.
func (s *side) flood(topic string) (stop func() int) {
	c := s.client(kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	running, cancel := context.WithCancel(s.t.Context())
	var ended sync.WaitGroup
	acknowledged := 0
	ended.Go(func() {
		for ; running.Err() == nil; testkit.Wait(running, 100*time.Millisecond) {
			var records []*kgo.Record
			for i := range 1000 {
				records = append(records, &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%0200d", acknowledged+i)})
			}
			for _, result := range c.ProduceSync(running, records...) {
				if result.Err == nil {
					acknowledged++
				}
			}
		}
	})
	return func() int {
		cancel()
		c.Close()
		ended.Wait()
		return acknowledged
	}
}

// thereAndBackUnderLoad moves running services to Geminga and back. It kills the rollback, and in a cluster a broker of Kafka.
func (p pair) thereAndBackUnderLoad(kafka *realkafka.Cluster) {
	const topics = " clicks payments stock flood --pause 1s"
	t, old, fresh := p.t, p.old, p.fresh
	old.create("clicks", livePartitions, "message.timestamp.type=LogAppendTime")
	old.create("payments", livePartitions)
	old.create("stock", livePartitions, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01")
	old.create("flood", 1, "max.message.bytes=20000")
	s := &services{
		sent: map[place]string{}, got: map[string]map[place]string{"billing": {}, "audit": {}},
		values: map[string]map[string]int{"billing": {}, "audit": {}},
	}
	producers, groups := s.startProducers(old), s.startGroups(old, kgo.NewOffset().AtStart())
	testkit.Wait(t.Context(), 10*time.Second)
	p.migrate("copy"+topics, 0)
	following := p.command("copy --follow" + topics)
	following.Stderr = new(bytes.Buffer)
	testkit.AllSucceed(t, following.Start())
	stopAll(groups)
	p.migrate("status --wait-for consumers"+topics, 0)
	groups = s.startGroups(fresh, kgo.NewOffset().AtEnd()) // a group that lacked an offset would skip records
	stopAll(producers)
	producers = s.startProducers(fresh)
	p.migrate("switch --yes"+topics, 0)

	fresh.configure("flood", "max.message.bytes", "1000000")
	fresh.hasConfig("flood", "max.message.bytes", "1000000")
	stopFlood := fresh.flood("flood")
	testkit.Wait(t.Context(), *writeTime)
	stopAll(groups)
	testkit.Wait(t.Context(), 2*time.Second) // so that the groups have a backlog
	stopAll(producers)

	onKafka := func() int64 { return old.listed(old.ListEndOffsets, "flood")["flood"][0].Offset }
	first := p.command("rollback --yes" + topics)
	testkit.AllSucceed(t, first.Start())
	testkit.AwaitTrue(t, "the rollback writes", func() bool { return onKafka() > 0 })
	_ = first.Process.Kill()
	t.Logf("the rollback has ended with %v, at %d records", first.Wait(), onKafka())
	if len(kafka.Brokers) > 1 {
		time.AfterFunc(2*time.Second, kafka.Brokers[0].Kill)
	}
	beside, began := p.command("rollback --yes"+topics), time.Now()
	testkit.AllSucceed(t, beside.Start())
	p.migrate("rollback --yes"+topics, 0)
	t.Logf("two rollbacks at once took %v; the other has ended with %v", testkit.Round(time.Since(began)), beside.Wait())
	if err := following.Wait(); err != nil {
		t.Errorf("copy --follow: %v\n%s", err, following.Stderr)
	}

	acknowledged, flood := stopFlood(), old.committedFrom("flood", 0, 0)
	for i, r := range flood {
		if string(r.Value) != fmt.Sprintf("%0200d", i) {
			t.Fatalf("offset %d has %s", i, bytes.TrimLeft(r.Value, "0"))
		}
	}
	if len(flood) < acknowledged {
		t.Errorf("Kafka has %d of %d acknowledged records", len(flood), acknowledged)
	}
	producers, groups = s.startProducers(old), s.startGroups(old, kgo.NewOffset().AtEnd())
	testkit.Wait(t.Context(), 5*time.Second)
	stopAll(producers)
	testkit.AwaitTrue(t, "each group has got every committed record", func() bool {
		s.Lock()
		defer s.Unlock()
		return !slices.ContainsFunc(s.owed, func(v string) bool { return s.values["billing"][v] == 0 || s.values["audit"][v] == 0 })
	})
	stopAll(groups)
	for group, values := range s.values {
		total := 0
		for _, n := range values {
			total += n
		}
		if total != len(s.owed) {
			t.Errorf("%s has got %d records, and %d were committed", group, total, len(s.owed))
		}
	}
	t.Logf("Kafka has all %d records of the flood once, and each group has got each of %d records once", len(flood), len(s.owed))
}
