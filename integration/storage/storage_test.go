package storage

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
)

// TestCatchUp takes a bookie away while much more is written than the others keep in their logs. It comes back by
// snapshots, fetches the entries that it missed, and is ready when it has them, while writers go on.
func TestCatchUp(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 4*time.Minute+time.Duration(*testkit.StorageMB)*time.Second/4)
	c := testkit.StartCluster(t, harness.Options{
		Bookies: 3, Brokers: 1, BrokerSets: []string{"brokerDeduplicationEnabled=true"},
		BookieSets: []string{"ledgerGroupSnapshotLogSizeMB=1", "ledgerGroupTrailingLogSizeMB=1", "journalMaxSizeMB=8"},
	})
	client := testkit.NewClient(t, c.URLs[0])
	topic := testkit.TopicName(t)
	s := testkit.StartStream(ctx, t, client, topic, false)
	p := startProbe(ctx, t, client, topic+"-probe")
	t.Logf("500 receipts take %v", s.Progress(ctx, t, 500, "before anything"))
	t.Logf("latency of a message at a time: %s", p.summary(ctx, t, 100))

	leader := testkit.Must[*harness.Proc](t)(c.LeaderOf(ctx, topic))
	away := c.Bookies[slices.IndexFunc(c.Bookies, func(p *harness.Proc) bool { return p != leader })]
	away.Kill()
	begun := time.Now()
	write(ctx, t, client, topic+"-bulk", *testkit.StorageMB)
	t.Logf("%s is away; %d MiB written in %v; latency meanwhile: %s", away.Name, *testkit.StorageMB, time.Since(begun),
		p.summary(ctx, t, 1))
	others := slices.DeleteFunc(slices.Clone(c.Bookies), func(p *harness.Proc) bool { return p == away })
	compactLogs(ctx, t, c, client, topic+"-bulk", others)
	t.Logf("latency afterwards: %s", p.summary(ctx, t, 100))

	before := usage(t, others)
	begun = time.Now()
	if err := away.Start(); err != nil {
		t.Fatal(err)
	}
	s.Progress(ctx, t, 500, "catching up")
	if err := away.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	took := time.Since(begun)
	moved := testkit.Must[map[string]float64](t)(torture.Watch{HTTP: away.HTTP}.Metrics(ctx))["geminga_bookie_backfill_bytes_total"]
	t.Logf("ready after %v; %.0f MiB fetched, %.1f MiB/s; latency meanwhile: %s; all bookies used %v CPU",
		took, moved/(1<<20), moved/(1<<20)/took.Seconds(), p.summary(ctx, t, 1), usage(t, c.Bookies)-before)
	if moved == 0 {
		t.Error("it has fetched nothing: the logs of the others had it all")
	}
	p.stop()
	s.Stop()
	testkit.Verify(ctx, t, client, s.Log)
}

// compactLogs writes to a topic until each of the bookies has taken two more snapshots of its group. A log is compacted
// only up to the older snapshot, and a quick disk takes all of a test's messages between two of them.
func compactLogs(
	ctx context.Context, t *testing.T, c *harness.Cluster, client pulsar.Client, topic string, bookies []*harness.Proc,
) {
	t.Helper()
	line := regexp.MustCompile(fmt.Sprintf(`"took a snapshot".* group=%d `, testkit.Must[uint32](t)(c.GroupOf(ctx, topic))))
	snapshots := func(p *harness.Proc) int { return len(line.FindAllString(p.Tail(math.MaxInt), -1)) }
	before := map[*harness.Proc]int{}
	for _, p := range bookies {
		before[p] = snapshots(p)
	}
	for slices.ContainsFunc(bookies, func(p *harness.Proc) bool { return snapshots(p) < before[p]+2 }) {
		write(ctx, t, client, topic, 1)
		testkit.Wait(ctx, 250*time.Millisecond)
	}
}

// usage is the CPU time of processes since they started.
func usage(t *testing.T, procs []*harness.Proc) time.Duration {
	t.Helper()
	total := time.Duration(0)
	for _, p := range procs {
		total += testkit.Must[harness.Usage](t)(harness.UsageOf(p.PID())).CPU
	}
	return total
}

// probe publishes one message after the other and measures how long each takes.
type probe struct {
	cancel context.CancelFunc
	done   chan struct{}
	mu     sync.Mutex
	took   []time.Duration // since the last summary
}

func startProbe(ctx context.Context, t *testing.T, client pulsar.Client, topic string) *probe {
	t.Helper()
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic, DisableBatching: true, SendTimeout: -1,
	}))
	p := &probe{done: make(chan struct{})}
	ctx, p.cancel = context.WithCancel(ctx)
	go func() {
		defer close(p.done)
		defer producer.Close()
		for pace := time.NewTicker(10 * time.Millisecond); ctx.Err() == nil; <-pace.C {
			begun := time.Now()
			if _, err := producer.Send(ctx, &pulsar.ProducerMessage{Payload: make([]byte, 128)}); err != nil {
				if ctx.Err() == nil {
					t.Errorf("a message of %s: %v", topic, err)
				}
				return
			}
			p.mu.Lock()
			p.took = append(p.took, time.Since(begun))
			p.mu.Unlock()
		}
	}()
	t.Cleanup(p.stop)
	return p
}

func (p *probe) stop() {
	p.cancel()
	<-p.done
}

// summary says how long the messages took since the last summary. It waits until there are some.
func (p *probe) summary(ctx context.Context, t *testing.T, least int) string {
	t.Helper()
	for tick := time.NewTicker(10 * time.Millisecond); ; {
		p.mu.Lock()
		took := p.took
		if len(took) >= least {
			p.took = nil
		}
		p.mu.Unlock()
		if len(took) >= least {
			slices.Sort(took)
			return fmt.Sprintf("p50 %v, p99 %v of %d messages", took[len(took)/2], took[len(took)*99/100], len(took))
		}
		select {
		case <-tick.C:
		case <-p.done:
			t.Fatal("the probe ended")
		case <-ctx.Done():
			t.Fatal("the probe hangs")
		}
	}
}

// write publishes mb MiB in messages of 64 KiB, and waits for their receipts.
func write(ctx context.Context, t *testing.T, client pulsar.Client, topic string, mb int) {
	t.Helper()
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic, DisableBatching: true, SendTimeout: -1, MaxPendingMessages: 64,
	}))
	defer producer.Close()
	for range mb * 16 {
		producer.SendAsync(ctx, &pulsar.ProducerMessage{Payload: make([]byte, 64<<10)},
			func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
				if err != nil && ctx.Err() == nil {
					t.Errorf("a message of %s: %v", topic, err)
				}
			})
	}
	if err := producer.FlushWithCtx(ctx); err != nil {
		t.Fatal(err)
	}
}
